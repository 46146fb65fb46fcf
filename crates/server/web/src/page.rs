//! The files of the page, which the build script has embedded.

/// A file of the page.
#[derive(Debug)]
pub(crate) struct File {
    /// The path relative to the folder of the page.
    pub(crate) name: &'static str,
    pub(crate) plain: &'static [u8],
    pub(crate) gzip: &'static [u8],
}

/// All files; none if the server was built without the page.
pub(crate) static FILES: &[File] = include!(concat!(env!("OUT_DIR"), "/page.rs"));

/// The response if the page is not part of this build.
pub(crate) const MISSING: &str = "\
This server was built without the console and the page of the Raft lab.\n\n\
To get them, install Node.js 26 or later with npm, and build again:\n\n\
    TENET_CONSOLE=build cargo build --release\n\n\
Without the page, `tenet lab --print FILE` runs an input and prints its events.\n";

impl File {
    pub(crate) fn kind(&self) -> &'static str {
        match self.name.rsplit('.').next() {
            Some("html") => "text/html; charset=utf-8",
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            Some("png") => "image/png",
            Some("woff2") => "font/woff2",
            Some("txt") => "text/plain; charset=utf-8",
            Some("json" | "webmanifest" | "map") => "application/json",
            _ => "application/octet-stream",
        }
    }

    /// The entity tag, which depends on the content.
    pub(crate) fn tag(&self) -> String {
        format!(
            "\"{:x}-{:x}\"",
            self.plain.len(),
            tenet_base::crc::crc32c(self.plain)
        )
    }
}
