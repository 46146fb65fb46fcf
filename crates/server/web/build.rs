//! Builds the pages with npm and embeds them in the binary.
//!
//! The server can be built without npm. If npm is missing or fails, cargo prints a warning, and
//! `/lab/` explains how to get the page. `TENET_CONSOLE` changes this: `build` makes a failure an
//! error, `skip` omits the pages, and the path of a folder embeds pages that are already built.
//!
//! The build runs in a copy of the sources, so that the source tree stays clean. Packages are
//! installed without running their scripts, and only if `package-lock.json` has changed.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const SOURCES: &str = "../../../console";
/// Files and folders that the build does not need.
const APART: [&str; 5] = ["node_modules", "dist", "e2e", "test-results", ".svelte-kit"];
/// The timeout for a run of npm. Cargo builds other crates at the same time.
const PATIENCE: Duration = Duration::from_secs(180);

/// Writes `page.rs`, which lists the files of the page.
fn main() -> io::Result<()> {
    println!("cargo:rerun-if-env-changed=TENET_CONSOLE");
    println!("cargo:rerun-if-changed=build.rs");
    let out = std::env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?;
    let out = Path::new(&out);
    let mode = std::env::var("TENET_CONSOLE").unwrap_or_default();
    let page = match mode.as_str() {
        "skip" => None,
        "" if !Path::new(SOURCES).exists() => None,
        "" | "build" => match build(out) {
            Ok(page) => Some(page),
            Err(error) if mode == "build" => return Err(error),
            Err(error) => {
                println!("cargo:warning=built without the console and the lab: {error}");
                None
            }
        },
        folder => {
            println!("cargo:rerun-if-changed={folder}");
            Some(PathBuf::from(folder))
        }
    };
    let mut list = String::from("&[\n");
    if let Some(page) = page {
        if !page.join("index.html").is_file() {
            let error = format!("{} has no index.html", page.display());
            return Err(io::Error::other(error));
        }
        let packed = out.join("page");
        let _ = std::fs::remove_dir_all(&packed);
        std::fs::create_dir_all(&packed)?;
        let mut files = Vec::new();
        find(&page, &page, &mut files)?;
        files.sort();
        for (number, name) in files.iter().enumerate() {
            let plain = std::fs::canonicalize(page.join(name))?;
            let gzip = packed.join(number.to_string());
            pack(&plain, &gzip)?;
            let _ = writeln!(
                list,
                "    File {{ name: {name:?}, plain: include_bytes!({plain:?}), \
                 gzip: include_bytes!({gzip:?}) }},"
            );
        }
    }
    list += "]\n";
    std::fs::write(out.join("page.rs"), list)
}

/// Collects the names of all files in a folder, relative to `root`.
fn find(root: &Path, folder: &Path, files: &mut Vec<String>) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            find(root, &path, files)?;
        } else if let Ok(name) = path.strip_prefix(root) {
            files.push(name.to_string_lossy().into_owned());
        }
    }
    Ok(())
}

fn pack(from: &Path, to: &Path) -> io::Result<()> {
    let file = std::fs::File::create(to)?;
    let mut writer = flate2::write::GzEncoder::new(file, flate2::Compression::best());
    writer.write_all(&std::fs::read(from)?)?;
    writer.finish().map(drop)
}

/// Builds the page from a copy of its sources. Returns the folder with the result.
fn build(out: &Path) -> io::Result<PathBuf> {
    let copy = out.join("console");
    std::fs::create_dir_all(&copy)?;
    for entry in std::fs::read_dir(&copy)? {
        let path = entry?.path();
        match path.file_name().is_some_and(|name| name == "node_modules") {
            true => {}
            false if path.is_dir() => std::fs::remove_dir_all(path)?,
            false => std::fs::remove_file(path)?,
        }
    }
    for entry in std::fs::read_dir(SOURCES)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default();
        if !APART.iter().any(|excluded| name == *excluded) {
            println!("cargo:rerun-if-changed={}", path.display());
            copy_all(&path, &copy.join(name))?;
        }
    }
    let lock = std::fs::read(copy.join("package-lock.json"))?;
    let installed = copy.join("node_modules/.installed");
    if std::fs::read(&installed).ok().as_ref() != Some(&lock) {
        let quiet = "--no-audit --no-fund --loglevel=error --prefer-offline";
        let careful = "--omit=dev --ignore-scripts --fetch-retries=1 --fetch-timeout=20000";
        npm(&copy, &format!("ci {quiet} {careful}"))?;
        std::fs::write(&installed, lock)?;
    }
    npm(&copy, "run build")?;
    Ok(copy.join("dist"))
}

fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        return std::fs::copy(from, to).map(drop);
    }
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        copy_all(&entry.path(), &to.join(entry.file_name()))?;
    }
    Ok(())
}

fn npm(folder: &Path, arguments: &str) -> io::Result<()> {
    let log = folder.join(".log");
    let output = std::fs::File::create(&log)?;
    let mut child = Command::new("npm")
        .args(arguments.split(' '))
        .current_dir(folder)
        .env("CI", "1")
        .env("npm_config_update_notifier", "false")
        .stdin(Stdio::null())
        .stdout(output.try_clone()?)
        .stderr(output)
        .spawn()
        .map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => {
                io::Error::other("npm not found; install Node.js 26 or later")
            }
            _ => error,
        })?;
    let deadline = Instant::now() + PATIENCE;
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(20)),
            None => {
                child.kill()?;
                child.wait()?;
                return Err(io::Error::other(format!("npm {arguments} timed out")));
            }
        }
    };
    if status.success() {
        return Ok(());
    }
    let log = std::fs::read_to_string(&log).unwrap_or_default();
    let reason = log
        .lines()
        .find(|line| line.to_lowercase().contains("error"));
    let reason = reason.or(log.lines().last()).unwrap_or("no output");
    let command = arguments.split(" --").next().unwrap_or_default();
    Err(io::Error::other(format!("npm {command} failed: {reason}")))
}
