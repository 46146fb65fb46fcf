//! `tenet init`: writes the certificates and configuration files of a cluster, and renews them.
//!
//! ```text
//! authority.json     the members, the users, and the authorities with their keys; never copied
//! m1/tenet.yaml      the configuration of a member
//! m1/tls/            its certificates, and the authorities that it trusts
//! admin/             the certificate of root, and `env` for a shell
//! users/ann/         the same for another user
//! ```
//!
//! Invariants:
//! - Clients and peers have separate authorities, so no client certificate admits to the cluster.
//! - `authority.json` is written first, and everything else follows from it. So `--renew` completes
//!   a run that was interrupted.
//! - A configuration file is never overwritten, and no file is deleted.
//!
//! This crate talks to no cluster.

mod address;
mod authority;
mod cluster;
mod error;
mod folder;
mod instructions;
mod options;
mod texts;

use cluster::Cluster;
use error::InitError;
use folder::Folder;
use options::{Action, Options, Refusal, Step};
use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;
use time::OffsetDateTime;

/// Runs `tenet init` with `args`, which do not include the program's name.
pub fn main(args: Vec<OsString>) -> ExitCode {
    let (text, code) = match options::parse(args).map(|options| run(&options)) {
        Ok(Ok(text)) | Err(Refusal::Help(text)) => {
            let _ = write!(std::io::stdout(), "{text}");
            return ExitCode::SUCCESS;
        }
        Ok(Err(error)) => (error.to_string(), 1),
        Err(Refusal::Usage(text)) => (format!("{text}; see `tenet init --help`"), 2),
    };
    let _ = writeln!(std::io::stderr(), "Error: {text}");
    ExitCode::from(code)
}

/// Changes the folder. Returns what the operator has to do next.
fn run(options: &Options) -> Result<String, InitError> {
    let now = OffsetDateTime::now_utc();
    let (folder, cluster) = match &options.action {
        Action::Create { members, data_dir } => {
            let cluster = Cluster::new(members, data_dir.clone(), now)?;
            (Folder::create(&options.dir)?, cluster)
        }
        action => {
            let folder = Folder::open(&options.dir)?;
            let mut cluster = folder.read_cluster()?;
            change(&mut cluster, action, &folder, now)?;
            (folder, cluster)
        }
    };
    let validity = cluster.current.validity(now, options.days);
    let (members, users) = recipients(&cluster, &options.action);
    let mut files = Vec::new();
    // Everything that can fail without I/O comes before the first write.
    for member in members {
        files.extend(texts::of_member(
            &cluster,
            member,
            &validity.ok_or(InitError::Ended)?,
        )?);
    }
    for user in users {
        files.extend(texts::of_user(
            &cluster,
            user,
            &validity.ok_or(InitError::Ended)?,
        )?);
    }
    files.extend(texts::shared(&cluster, folder.absolute()));
    folder.write_cluster(&cluster)?;
    files.iter().try_for_each(|file| folder.write(file))?;
    Ok(instructions::after(options, &cluster, validity))
}

fn change(
    cluster: &mut Cluster,
    action: &Action,
    folder: &Folder,
    now: OffsetDateTime,
) -> Result<(), InitError> {
    match action {
        Action::Create { .. } | Action::Renew => Ok(()),
        Action::Add(member) => {
            cluster.add(member.clone())?;
            folder.check_free(&member.name)
        }
        Action::Remove(name) => cluster.remove(name),
        Action::AddUser(name) => {
            cluster.add_user(name)?;
            folder.check_free(&texts::user_folder(name))
        }
        Action::RemoveUser(name) => cluster.remove_user(name),
        Action::RenewAuthority(step) => cluster.renew_authority(*step, now),
    }
}

/// The members and users that get new certificates.
fn recipients<'a>(
    cluster: &'a Cluster,
    action: &'a Action,
) -> (&'a [cluster::Member], &'a [String]) {
    match action {
        Action::Create { .. } | Action::Renew | Action::RenewAuthority(Step::Use) => {
            (&cluster.members, &cluster.users)
        }
        Action::Add(member) => (std::slice::from_ref(member), &[]),
        Action::AddUser(name) => (&[], std::slice::from_ref(name)),
        Action::Remove(_) | Action::RemoveUser(_) | Action::RenewAuthority(_) => (&[], &[]),
    }
}
