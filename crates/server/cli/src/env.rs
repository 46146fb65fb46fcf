//! Reads flags from environment variables, which are named after them.
//!
//! An empty variable counts as not set. A variable whose flag is also on the command line is a
//! conflict, which ends the program. A variable with the prefix but without a flag is reported.

use crate::flag::Flag;
use crate::go::quote;
use crate::settings::{Settings, Source};

/// The name and the value of an environment variable.
pub type Variable = (String, String);

/// The outcome for a variable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The flag got its value.
    Used(Variable),
    /// It has the prefix, but is empty or has no flag. Its value may be another program's secret.
    Unknown(String),
    /// Its flag was given on the command line, too. Later variables were not checked.
    Conflict(String),
}

/// The outcome for all variables of a program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The findings, in the order in which etcd reports them.
    pub findings: Vec<Finding>,
    /// Why the value of a variable is invalid; the last such variable counts.
    pub error: Option<String>,
}

impl Report {
    /// The variable that conflicts with a flag, if there is one.
    #[must_use]
    pub fn conflict(&self) -> Option<&str> {
        match self.findings.last() {
            Some(Finding::Conflict(name)) => Some(name),
            _ => None,
        }
    }
}

/// Parses a text into a flag. The two styles of command lines differ in this.
pub type Give = fn(&mut Settings, &Flag, &str) -> Result<(), String>;

/// Parses a text like the server's flags.
///
/// # Errors
/// If the text is not valid for the flag's kind.
pub fn give_as_server(settings: &mut Settings, flag: &Flag, text: &str) -> Result<(), String> {
    settings
        .give(flag, text, Source::Environment)
        .map_err(|error| error.in_flag_words())
}

/// Parses a text like etcdctl's flags.
///
/// # Errors
/// If the text is not valid for the flag's kind.
pub fn give_as_ctl(settings: &mut Settings, flag: &Flag, text: &str) -> Result<(), String> {
    crate::posix_flags::give(settings, flag, text, Source::Environment)
}

/// Applies the variables with this prefix to the settings, which hold the command line already.
pub fn apply(settings: &mut Settings, prefix: &str, variables: &[Variable], give: Give) -> Report {
    let mut report = Report::default();
    let (mut used, mut on_command_line) = (Vec::new(), Vec::new());
    let flags: Vec<&'static Flag> = settings.iter().map(|setting| setting.flag).collect();
    for flag in flags {
        let name = flag.env_name(prefix);
        if settings.get(flag).source == Source::CommandLine {
            on_command_line.push(name);
            continue;
        }
        let Some((_, text)) = variables
            .iter()
            .find(|(key, text)| *key == name && !text.is_empty())
        else {
            continue;
        };
        match give(settings, flag, text) {
            Ok(()) => report
                .findings
                .push(Finding::Used((name.clone(), text.clone()))),
            Err(reason) => {
                report.error = Some(format!(
                    "invalid value {} for {name}: {reason}",
                    quote(text)
                ))
            }
        }
        used.push(name);
    }
    for (name, _) in variables {
        if used.contains(name) {
            continue;
        }
        if on_command_line.contains(name) {
            report.findings.push(Finding::Conflict(name.clone()));
            return report;
        }
        if name
            .strip_prefix(prefix)
            .is_some_and(|rest| rest.starts_with('_'))
        {
            report.findings.push(Finding::Unknown(name.clone()));
        }
    }
    report
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flag::{Group, Kind};

    static NAME: Flag = Flag::new("a-name", Kind::Text, "default", "");
    static COUNT: Flag = Flag::new("count", Kind::Uint, "3", "");
    static GROUPS: &[Group] = &[Group {
        title: "All",
        flags: &[&NAME, &COUNT],
    }];

    fn run(line: &[&str], variables: &[(&str, &str)]) -> (Settings, Report) {
        let args: Vec<String> = line.iter().map(|a| (*a).to_owned()).collect();
        let own: Vec<_> = variables
            .iter()
            .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
            .collect();
        let mut settings = Settings::new(GROUPS);
        crate::go_flags::parse(&mut settings, &args).expect("a valid command line");
        let report = apply(&mut settings, "ETCD", &own, give_as_server);
        (settings, report)
    }

    fn variable(name: &str, value: &str) -> Variable {
        (name.to_owned(), value.to_owned())
    }

    #[test]
    fn a_variable_gives_its_flag_the_value() {
        let (settings, report) = run(&[], &[("ETCD_A_NAME", "x"), ("PATH", "/bin")]);
        assert_eq!(settings.text(&NAME), "x");
        assert_eq!(settings.get(&NAME).source, Source::Environment);
        assert_eq!(
            report.findings,
            [Finding::Used(variable("ETCD_A_NAME", "x"))]
        );
    }

    #[test]
    fn an_empty_variable_is_unknown() {
        let (settings, report) = run(&[], &[("ETCD_A_NAME", "")]);
        assert!(!settings.is_given(&NAME));
        assert_eq!(
            report.findings,
            [Finding::Unknown("ETCD_A_NAME".to_owned())]
        );
    }

    #[test]
    fn a_variable_beside_its_flag_is_a_conflict_even_if_empty() {
        for value in ["x", ""] {
            let (settings, report) = run(
                &["--a-name=y"],
                &[("ETCD_X", "1"), ("ETCD_A_NAME", value), ("ETCD_Y", "1")],
            );
            assert_eq!(settings.text(&NAME), "y");
            assert_eq!(report.conflict(), Some("ETCD_A_NAME"));
            assert_eq!(
                report.findings.len(),
                2,
                "what stands after the conflict is not looked at"
            );
        }
    }

    #[test]
    fn a_bad_value_is_named_and_the_other_variables_count() {
        let (settings, report) = run(&[], &[("ETCD_COUNT", "x"), ("ETCD_A_NAME", "y")]);
        assert_eq!(settings.text(&NAME), "y");
        assert_eq!(
            report.error.as_deref(),
            Some("invalid value \"x\" for ETCD_COUNT: parse error")
        );
        assert_eq!(report.conflict(), None);
    }

    #[test]
    fn the_prefix_ends_at_the_underscore() {
        let (_, report) = run(&[], &[("ETCDCTL_API", "3"), ("ETCD_", "1")]);
        assert_eq!(report.findings, [Finding::Unknown("ETCD_".to_owned())]);
    }
}
