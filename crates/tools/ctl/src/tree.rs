//! The tree of commands, and the search for the command of a command line. A command may be
//! shortened to an unambiguous prefix, and flags may come before and after it.

use tenet_cli::flag::{Flag, Group};

use crate::failure::Failure;
use crate::invocation::Invocation;

/// A command, which may have subcommands.
#[derive(Debug)]
pub(crate) struct Command {
    pub(crate) name: &'static str,
    /// The syntax after the name.
    pub(crate) usage: &'static str,
    /// A line about what it does.
    pub(crate) short: &'static str,
    /// Further help; may be empty.
    pub(crate) long: &'static str,
    /// Its heading in the help of the program; `None` for a subcommand.
    pub(crate) section: Option<Section>,
    /// The flags of this command.
    pub(crate) flags: &'static [&'static Flag],
    /// The flags of this command and its subcommands.
    pub(crate) shared: &'static [&'static Flag],
    /// The environment variables that it reads itself, as they have no flag.
    pub(crate) variables: &'static [&'static str],
    pub(crate) commands: &'static [&'static Command],
    pub(crate) run: Run,
    /// Whether etcdctl lacks it.
    pub(crate) is_own: bool,
}

impl Command {
    /// A command that is not supported yet, unless `run` is set.
    pub(crate) const fn new(
        name: &'static str,
        usage: &'static str,
        short: &'static str,
        section: Option<Section>,
    ) -> Command {
        Command {
            name,
            usage,
            short,
            long: "",
            section,
            flags: &[],
            shared: &[],
            variables: &[],
            commands: &[],
            run: Run::Later,
            is_own: false,
        }
    }

    /// A subcommand that is not supported yet, unless `run` is set.
    pub(crate) const fn below(
        name: &'static str,
        usage: &'static str,
        short: &'static str,
    ) -> Command {
        Command::new(name, usage, short, None)
    }
}

/// What a command does.
#[derive(Clone, Copy)]
pub(crate) enum Run {
    /// Prints its help, since only its subcommands do something.
    Help,
    /// Runs this function.
    Now(fn(&mut Invocation) -> Result<(), Failure>),
    /// Fails, since the command is not supported yet.
    Later,
}

impl std::fmt::Debug for Run {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Run::Help => "Help",
            Run::Now(_) => "Now",
            Run::Later => "Later",
        })
    }
}

/// The headings in the help of the program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    KeyValue,
    Maintenance,
    Concurrency,
    Authentication,
    Utility,
}

impl Section {
    pub(crate) const ALL: [Section; 5] = [
        Section::KeyValue,
        Section::Maintenance,
        Section::Concurrency,
        Section::Authentication,
        Section::Utility,
    ];

    pub(crate) fn title(self) -> &'static str {
        match self {
            Section::KeyValue => "Key-value commands",
            Section::Maintenance => "Cluster maintenance commands",
            Section::Concurrency => "Concurrency commands",
            Section::Authentication => "Authentication commands",
            Section::Utility => "Utility commands",
        }
    }
}

/// A command with its parents, starting at the root.
#[derive(Clone, Debug)]
pub(crate) struct Path(Vec<&'static Command>);

impl Path {
    pub(crate) fn root(root: &'static Command) -> Path {
        Path(vec![root])
    }

    pub(crate) fn command(&self) -> &'static Command {
        self.0[self.0.len() - 1]
    }

    /// The root command.
    pub(crate) fn program(&self) -> &'static Command {
        self.0[0]
    }

    pub(crate) fn is_root(&self) -> bool {
        self.0.len() == 1
    }

    /// The names, without that of the root.
    pub(crate) fn name(&self) -> String {
        let names: Vec<&str> = self.0[1..].iter().map(|command| command.name).collect();
        names.join(" ")
    }

    /// The flags that the command inherits.
    pub(crate) fn inherited(&self) -> Vec<Group> {
        let parents = &self.0[..self.0.len() - 1];
        parents
            .iter()
            .map(|parent| Group {
                title: "",
                flags: parent.shared,
            })
            .collect()
    }

    /// The flags that environment variables can set: those of the connection to a cluster.
    pub(crate) fn of_environment(&self) -> Vec<Group> {
        let (mut groups, flags) = (self.inherited(), self.command().shared);
        // In `tenet backup`, only some commands have them.
        if self.program().shared.is_empty() {
            groups.push(Group { title: "", flags });
        }
        groups
    }

    /// All flags of the command.
    pub(crate) fn flags(&self) -> Vec<Group> {
        let command = self.command();
        let mut groups = self.inherited();
        groups.push(Group {
            title: "",
            flags: command.shared,
        });
        groups.push(Group {
            title: "",
            flags: command.flags,
        });
        groups
    }

    /// Whether the next word is the value of this flag. For an unknown flag it is; the flag parser
    /// reports that later.
    fn takes_next(&self, word: &str) -> bool {
        let groups = self.flags();
        let mut flags = groups.iter().flat_map(|group| group.flags);
        if word.contains('=') {
            return false;
        }
        if let Some(name) = word.strip_prefix("--") {
            let is_help = name == "help" && self.is_root();
            return !is_help
                && !flags
                    .find(|flag| flag.name == name)
                    .is_some_and(|flag| flag.kind.is_switch());
        }
        let mut letters = word.chars().skip(1);
        match (letters.next(), letters.next()) {
            (Some('h'), None) if self.is_root() => false,
            (Some(letter), None) if word.starts_with('-') => !flags
                .find(|flag| flag.short == Some(letter))
                .is_some_and(|flag| flag.kind.is_switch()),
            _ => false,
        }
    }

    /// The positions of the words that are neither flags nor their values.
    fn plain(&self, words: &[String]) -> Vec<usize> {
        let mut places = Vec::new();
        let mut at = 0;
        while at < words.len() && words[at] != "--" {
            if self.takes_next(&words[at]) {
                // A flag at the very end has no value to skip, and ends the loop.
                at += 2;
                continue;
            }
            if !words[at].is_empty() && !words[at].starts_with('-') {
                places.push(at);
            }
            at += 1;
        }
        places
    }

    /// The subcommand with this name, or the only one with this prefix.
    fn below(&self, name: &str) -> Option<&'static Command> {
        let commands = self.command().commands;
        if let Some(command) = commands.iter().find(|command| command.name == name) {
            return Some(command);
        }
        let mut matching = commands
            .iter()
            .filter(|command| command.name.starts_with(name));
        matching
            .next()
            .filter(|_| matching.next().is_none())
            .copied()
    }
}

/// The first word is not a command.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct UnknownCommand {
    pub(crate) name: String,
    pub(crate) suggestions: Vec<&'static str>,
}

/// Finds the command. Returns the positions of the other words, without the command's names.
pub(crate) fn find(
    root: &'static Command,
    words: &[String],
) -> Result<(Path, Vec<usize>), UnknownCommand> {
    let mut path = Path::root(root);
    let mut left: Vec<usize> = (0..words.len()).collect();
    loop {
        let remaining: Vec<String> = left.iter().map(|at| words[*at].clone()).collect();
        let Some(&first) = path.plain(&remaining).first() else {
            return Ok((path, left));
        };
        match path.below(&remaining[first]) {
            Some(command) => {
                path.0.push(command);
                left.remove(first);
            }
            None if path.is_root() => {
                let name = remaining[first].clone();
                let suggestions = suggestions(root, &name);
                return Err(UnknownCommand { name, suggestions });
            }
            None => return Ok((path, left)),
        }
    }
}

/// The commands with this prefix, and those at most two edits away. Our own are only suggested if
/// there are no others, so that the text is that of etcdctl.
fn suggestions(root: &'static Command, name: &str) -> Vec<&'static str> {
    const DISTANCE_MAX: usize = 2;
    let name = name.to_lowercase();
    let is_similar =
        |command: &&str| command.starts_with(&name) || distance(&name, command) <= DISTANCE_MAX;
    let similar = |is_own: bool| -> Vec<&'static str> {
        let commands = root.commands.iter();
        let commands = commands.filter(|command| command.is_own == is_own);
        commands
            .map(|command| command.name)
            .filter(is_similar)
            .collect()
    };
    let known = similar(false);
    if known.is_empty() {
        similar(true)
    } else {
        known
    }
}

/// The Levenshtein distance.
fn distance(a: &str, b: &str) -> usize {
    let mut row: Vec<usize> = (0..=b.len()).collect();
    for (i, x) in a.bytes().enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, y) in b.bytes().enumerate() {
            let replaced = diagonal + usize::from(x != y);
            diagonal = row[j + 1];
            row[j + 1] = replaced.min(row[j] + 1).min(diagonal + 1);
        }
    }
    row[b.len()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::ROOT;

    fn found(line: &str) -> Result<(String, String), UnknownCommand> {
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        let (path, left) = find(&ROOT, &words)?;
        let left: Vec<&str> = left.iter().map(|at| &words[*at][..]).collect();
        Ok((path.name(), left.join(" ")))
    }

    #[test]
    fn a_command_is_found_between_flags() {
        for (line, name, left) in [
            ("get k", "get", "k"),
            ("--endpoints a get k", "get", "--endpoints a k"),
            ("-w json --hex get get", "get", "-w json --hex get"),
            ("--help get", "get", "--help"),
            ("endpoint --cluster health", "endpoint health", "--cluster"),
            ("endpoint bogus", "endpoint", "bogus"),
            ("compac 5", "compaction", "5"),
            ("mem l", "member list", ""),
            ("", "", ""),
            ("-- get", "", "-- get"),
        ] {
            assert_eq!(
                found(line),
                Ok((name.to_owned(), left.to_owned())),
                "{line}"
            );
        }
    }

    #[test]
    fn an_unknown_flag_takes_the_next_word() {
        assert_eq!(found("--bogus get k").unwrap_err().name, "k");
    }

    #[test]
    fn similar_commands_are_suggested() {
        assert_eq!(found("gt").unwrap_err().suggestions, ["get", "put"]);
        assert_eq!(
            found("comp 5").unwrap_err().suggestions,
            ["compaction", "completion"]
        );
        assert_eq!(found("doctr").unwrap_err().suggestions, ["doctor"]);
        assert_eq!(found("bogus").unwrap_err().suggestions, [""; 0]);
    }
}
