//! The `version`, `help`, `options` and `completion` commands.

use std::io::Write as _;

use super::print_line;
use crate::failure::Failure;
use crate::invocation::Invocation;
use crate::tree::{self, Command, Path, Run, Section};
use crate::{completion, help};

pub(super) static VERSION: Command = Command {
    run: Run::Now(version),
    ..Command::new("version", "", "Prints the version", Some(Section::Utility))
};

/// The versions of etcd and of its API that this client is compatible with.
const ETCD_VERSION: &str = "3.7.5";
const API_VERSION: &str = "3.7";

fn version(_: &mut Invocation) -> Result<(), Failure> {
    print_line(&format!(
        "etcdctl version: {ETCD_VERSION}\nAPI version: {API_VERSION}"
    ))
}

pub(super) static HELP: Command = Command {
    run: Run::Now(help),
    ..Command::new(
        "help",
        "[command]",
        "Prints help about a command",
        Some(Section::Utility),
    )
};

pub(crate) fn help(invocation: &mut Invocation) -> Result<(), Failure> {
    let words = invocation.text_args();
    let root = invocation.path.program();
    match tree::find(root, &words) {
        Ok((path, _)) => write(&help::help(&path, invocation.program)),
        Err(_) => {
            let words: Vec<String> = words.iter().map(|word| format!("`{word}`")).collect();
            let usage = help::usage(&Path::root(root), invocation.program);
            let topics = words.join(" ");
            let _ = write!(std::io::stderr(), "Unknown help topic [{topics}]\n{usage}");
            Ok(())
        }
    }
}

pub(super) static OPTIONS: Command = Command {
    run: Run::Now(options),
    ..Command::new(
        "options",
        "",
        "Prints the global flags",
        Some(Section::Utility),
    )
};

fn options(_: &mut Invocation) -> Result<(), Failure> {
    write(&help::options())
}

pub(super) static COMPLETION: Command = Command {
    long: "For bash, in this shell and in all new ones:\n\n  \
           source <(etcdctl completion bash)\n  \
           etcdctl completion bash > /etc/bash_completion.d/@COMMAND@\n\n\
           For zsh:\n\n  \
           etcdctl completion zsh > \"${fpath[1]}/_@COMMAND@\"\n\n\
           For fish:\n\n  \
           etcdctl completion fish > ~/.config/fish/completions/@COMMAND@.fish\n\n\
           For PowerShell:\n\n  \
           etcdctl completion powershell | Out-String | Invoke-Expression",
    run: Run::Now(complete),
    ..Command::new(
        "completion",
        "[bash|zsh|fish|powershell]",
        "Prints a completion script for a shell",
        Some(Section::Utility),
    )
};

pub(crate) fn complete(invocation: &mut Invocation) -> Result<(), Failure> {
    write(&completion::script(
        &invocation.text_args(),
        invocation.program,
    )?)
}

fn write(text: &str) -> Result<(), Failure> {
    std::io::stdout()
        .write_all(text.as_bytes())
        .map_err(Failure::of_output)
}
