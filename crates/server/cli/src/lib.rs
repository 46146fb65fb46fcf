//! The command line parts that Tenet's programs share: flag declarations, Go's text forms, and
//! etcd's log lines. Parser, help, environment variables, configuration keys, completion and
//! documentation all come from one declaration per flag.
//!
//! Invariant: a program's flags are declared once, as data. Nothing here knows what a flag does.

pub mod completion;
pub mod docs;
pub mod env;
pub mod file;
pub mod flag;
pub mod go;
pub mod go_flags;
pub mod help;
pub mod log;
pub mod members;
pub mod posix_flags;
pub mod print;
pub mod resolved;
pub mod settings;
pub mod value;
pub mod yaml;
