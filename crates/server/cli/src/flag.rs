//! Declarations of flags, as constant data.
//!
//! A program declares its flags as statics, lists them in [`Group`]s, and reads the values with the
//! same statics: `settings.uint(&MAX_TXN_OPS)`. So a name is spelled only once.

pub use crate::value::Kind;

/// One flag of a program.
#[derive(Debug)]
pub struct Flag {
    /// The name, without dashes.
    pub name: &'static str,
    /// The one-letter form, in programs with the syntax of etcdctl.
    pub short: Option<char>,
    /// The type of the value.
    pub kind: Kind,
    /// The value if none is given, as on the command line.
    pub default: &'static str,
    /// The default that help shows, where the real one would mislead.
    pub shown_default: Option<&'static str>,
    /// What it does, in one or two sentences.
    pub help: &'static str,
    /// Its place in the configuration file.
    pub file: Option<FileKey>,
    /// Whether the program supports it.
    pub effect: Effect,
    /// Whether help and completion leave it out.
    pub hidden: bool,
    /// Whether the value is a path, for completion.
    pub is_path: bool,
}

/// Declares a flag without attributes, for the whole crate: its static, name, type, default and help.
#[macro_export]
macro_rules! flag {
    ($static:ident, $name:literal, $kind:ident, $default:literal, $help:literal) => {
        pub(crate) static $static: $crate::flag::Flag =
            $crate::flag::Flag::new($name, $crate::flag::Kind::$kind, $default, $help);
    };
}

/// Flags under one heading in help and documentation.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// The heading.
    pub title: &'static str,
    /// The flags, in the order of help.
    pub flags: &'static [&'static Flag],
}

/// The place of a flag in the configuration file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileKey {
    /// Keys from the top, joined by dots.
    pub path: &'static str,
    /// Whether the file has a list where the command line has commas.
    pub list: bool,
}

/// Whether the program supports a flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Supported. The text names exceptions, such as values that are refused.
    Effective(&'static str),
    /// Accepted with a warning, but without effect here, for this reason.
    NoEffect(&'static str),
    /// Refused with any value but the default, because of what this text says.
    Refused(&'static str),
}

impl Flag {
    /// A supported flag without a short form or configuration key.
    #[must_use]
    pub const fn new(
        name: &'static str,
        kind: Kind,
        default: &'static str,
        help: &'static str,
    ) -> Self {
        Self {
            name,
            short: None,
            kind,
            default,
            shown_default: None,
            help,
            file: None,
            effect: Effect::Effective(""),
            hidden: false,
            is_path: false,
        }
    }

    /// Sets the one-letter form.
    #[must_use]
    pub const fn short(mut self, short: char) -> Self {
        self.short = Some(short);
        self
    }

    /// Sets the configuration key to the flag's name.
    #[must_use]
    pub const fn in_file(self) -> Self {
        let name = self.name;
        self.file_key(name)
    }

    /// Sets the path of the configuration key, joined by dots.
    #[must_use]
    pub const fn file_key(mut self, path: &'static str) -> Self {
        self.file = Some(FileKey { path, list: false });
        self
    }

    /// Sets the path of the configuration key, whose value is a list.
    #[must_use]
    pub const fn file_list(mut self, path: &'static str) -> Self {
        self.file = Some(FileKey { path, list: true });
        self
    }

    /// Sets the default that help shows.
    #[must_use]
    pub const fn shown_default(mut self, text: &'static str) -> Self {
        self.shown_default = Some(text);
        self
    }

    /// Names exceptions for the documentation.
    #[must_use]
    pub const fn except(mut self, exceptions: &'static str) -> Self {
        self.effect = Effect::Effective(exceptions);
        self
    }

    /// Marks the flag as accepted without effect.
    #[must_use]
    pub const fn no_effect(mut self, reason: &'static str) -> Self {
        self.effect = Effect::NoEffect(reason);
        self
    }

    /// Marks the flag as refused unless the value is the default.
    #[must_use]
    pub const fn refused(mut self, reason: &'static str) -> Self {
        self.effect = Effect::Refused(reason);
        self
    }

    /// Hides the flag from help and completion.
    #[must_use]
    pub const fn hidden(mut self) -> Self {
        self.hidden = true;
        self
    }

    /// Marks the value as a path.
    #[must_use]
    pub const fn path(mut self) -> Self {
        self.is_path = true;
        self
    }

    /// The name of the environment variable: the prefix, then the flag's name in capitals with
    /// underscores.
    #[must_use]
    pub fn env_name(&self, prefix: &str) -> String {
        format!(
            "{prefix}_{}",
            self.name.to_ascii_uppercase().replace('-', "_")
        )
    }
}
