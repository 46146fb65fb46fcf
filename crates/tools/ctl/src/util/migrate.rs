//! `migrate`: changes the version of etcd's stored data, or turns a data directory of Tenet into
//! one of etcd.

use tenet_cli::go::quote;
use tenet_cli::log::{Entry, Level};
use tenet_datadir::{MigrateTarget, migrate_to_etcd};
use tenet_state::Version;

use super::database::{Database, Entries, is_ours};
use super::flags::{FORCE, MIGRATE, MIGRATE_DATA_DIR, MIGRATE_WAL_DIR, TARGET_VERSION, TO};
use super::log;
use crate::failure::{Exit, Failure};
use crate::invocation::Invocation;
use crate::tree::{Command, Run};

const STORAGE_VERSION: &[u8] = b"storageVersion";
const TERM: &[u8] = b"term";
/// The oldest version whose data is supported.
const OLDEST: Version = Version::new(3, 5, 0);

pub(super) static COMMAND: Command = Command {
    long: "With --to etcd-X.Y, a data directory of Tenet becomes one on which etcd X.Y starts, with all\n\
           keys, their history, leases, users and members. The way back needs no command: tenet starts\n\
           on a data directory of etcd.\n\n\
           With --target-version X.Y, it prepares a data directory of etcd for another version of etcd.",
    flags: MIGRATE,
    run: Run::Now(migrate),
    ..Command::below(
        "migrate",
        "",
        "Migrates a data directory to etcd, or to another version of it",
    )
};

fn migrate(invocation: &mut Invocation) -> Result<(), Failure> {
    let to = invocation.settings.text(&TO).to_owned();
    if !to.is_empty() {
        return leave(invocation, &to);
    }
    let data_dir = invocation.required(&MIGRATE_DATA_DIR)?;
    let target = invocation.required(&TARGET_VERSION)?;
    let target = parse(&target).map_err(|text| Failure::new(Exit::BadArgs, text))?;
    let failed = |text: String| Failure::new(Exit::Error, text);
    if is_ours(&data_dir) {
        let text = format!(
            "{data_dir} is a data directory of Tenet, which has no storage version: to use it with etcd, \
             run this with --to etcd-{}.{}",
            target.major, target.minor
        );
        return Err(failed(text));
    }
    let database = Database::open(&data_dir, &invocation.settings).map_err(failed)?;
    let force = invocation.settings.bool(&FORCE);
    change_version(&database, target, force).map_err(failed)
}

/// Turns a data directory of Tenet into one of etcd.
fn leave(invocation: &Invocation, to: &str) -> Result<(), Failure> {
    let data_dir = invocation.required(&MIGRATE_DATA_DIR)?;
    let version = to.strip_prefix("etcd-").map(parse);
    let Some(Ok(version)) = version.filter(|parsed| {
        parsed
            .as_ref()
            .is_ok_and(|version| *version <= Version::CLUSTER_MAX)
    }) else {
        let text = format!(
            "--to must be etcd-3.7, etcd-3.6 or etcd-3.5, not {}",
            quote(to)
        );
        return Err(Failure::new(Exit::BadArgs, text));
    };
    let wal_dir = invocation.settings.text(&MIGRATE_WAL_DIR);
    let target = MigrateTarget {
        data_dir: data_dir.clone().into(),
        wal_dir: (!wal_dir.is_empty()).then(|| wal_dir.into()),
        version,
    };
    let done = migrate_to_etcd(&target);
    let done = done.map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    log(
        Entry::new(Level::Info, "this is a data directory of etcd now")
            .with("data-dir", data_dir)
            .with("etcd-version", to.to_owned())
            .with("revision", done.revision.get())
            .with("applied-index", done.applied.get()),
    );
    Ok(())
}

/// Parses `X.Y`, with etcdutl's errors.
fn parse(text: &str) -> Result<Version, String> {
    let parts: Vec<&str> = text.split('.').collect();
    let [major, minor] = parts[..] else {
        return Err(format!(
            "wrong target version format, expected \"X.Y\", got {}",
            quote(text)
        ));
    };
    let number = |part: &str| {
        part.parse::<u32>().map_err(|_| {
            let part = quote(part);
            format!(
                "failed to parse target version: strconv.ParseInt: parsing {part}: invalid syntax"
            )
        })
    };
    let version = Version::new(number(major)?, number(minor)?, 0);
    if version < OLDEST {
        return Err(format!(
            "target version {} not supported. Minimal \"3.5\"",
            quote(text)
        ));
    }
    Ok(version)
}

fn change_version(database: &Database, target: Version, force: bool) -> Result<(), String> {
    let mut meta = database.meta()?;
    let stored = stored_version(&meta);
    let short = format!("{}.{}", target.major, target.minor);
    if stored == Some(target) {
        log(Entry::new(Level::Info, "storage version up-to-date").with("storage-version", short));
        return Ok(());
    }
    let steps = plan(stored, target);
    let steps = match steps {
        Err(error) if force => {
            log(
                Entry::new(Level::Info, "normal migrate failed, trying with force")
                    .with("error", error),
            );
            Vec::new()
        }
        steps => steps?,
    };
    meta.retain(|(key, _)| key != STORAGE_VERSION);
    if target > OLDEST {
        meta.push((STORAGE_VERSION.to_vec(), target.to_string().into()));
    }
    database.rewrite(meta)?;
    if steps.is_empty() {
        let text = match target > OLDEST {
            true => "forcefully set storage version",
            false => "forcefully cleared storage version",
        };
        log(Entry::new(Level::Warn, text).with("storage-version", short));
    }
    for step in steps {
        log(Entry::new(Level::Info, "updated storage version")
            .with("new-storage-version", step.to_string()));
    }
    Ok(())
}

/// The version that the database has; etcd before 3.6 stores none, but a term.
fn stored_version(meta: &Entries) -> Option<Version> {
    let value = |name: &[u8]| meta.iter().find(|(key, _)| key == name);
    match value(STORAGE_VERSION) {
        Some((_, text)) => Version::parse(&String::from_utf8_lossy(text)),
        None => value(TERM).map(|_| OLDEST),
    }
}

/// The versions on the way, one minor version at a time.
fn plan(stored: Option<Version>, target: Version) -> Result<Vec<Version>, String> {
    let Some(mut at) = stored else {
        return Err(
            "failed to detect storage version: it was written by etcd 3.4 or earlier".to_owned(),
        );
    };
    for version in [at, target] {
        if version > Version::CLUSTER_MAX || version.major != OLDEST.major {
            return Err(format!(
                "cannot create migration plan: version \"{version}\" is not supported"
            ));
        }
    }
    let mut steps = Vec::new();
    while at != target {
        at.minor = if at < target {
            at.minor + 1
        } else {
            at.minor - 1
        };
        steps.push(at);
    }
    Ok(steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_parsed_with_etcdutls_errors() {
        assert_eq!(parse("3.6"), Ok(Version::new(3, 6, 0)));
        for (text, error) in [
            (
                "3",
                "wrong target version format, expected \"X.Y\", got \"3\"",
            ),
            (
                "3.4",
                "target version \"3.4\" not supported. Minimal \"3.5\"",
            ),
            (
                "a.b",
                "failed to parse target version: strconv.ParseInt: parsing \"a\": invalid syntax",
            ),
        ] {
            assert_eq!(parse(text), Err(error.to_owned()));
        }
    }

    #[test]
    fn a_plan_goes_through_each_minor_version() {
        let version = |minor| Version::new(3, minor, 0);
        assert_eq!(
            plan(Some(version(5)), version(7)),
            Ok(vec![version(6), version(7)])
        );
        assert_eq!(plan(Some(version(7)), version(6)), Ok(vec![version(6)]));
        assert!(plan(Some(version(7)), version(8)).is_err());
        assert!(plan(None, version(7)).is_err());
    }
}
