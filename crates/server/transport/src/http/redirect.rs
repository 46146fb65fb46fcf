//! Redirects paths with empty or dotted segments, as Go's router does.
//!
//! Clients make them by adding a path to an endpoint that ends with a slash.

use super::{WholeResponse, plain};
use http::header::LOCATION;
use http::{HeaderValue, StatusCode, Uri};

/// The redirect to the clean path; `None` if the path is clean.
pub(super) fn to_clean_path(uri: &Uri) -> Option<WholeResponse> {
    // Browsers take a backslash for a slash, and two slashes for the start of another host.
    let mut location = cleaned(uri.path())?.replace('\\', "%5C");
    if let Some(query) = uri.query() {
        location = format!("{location}?{query}");
    }
    // This status keeps the method and the body.
    let mut answer = plain(StatusCode::TEMPORARY_REDIRECT, "");
    let location = HeaderValue::try_from(location).ok()?;
    answer.headers_mut().insert(LOCATION, location);
    Some(answer)
}

fn cleaned(path: &str) -> Option<String> {
    if !path.contains("//") && !path.contains("/.") {
        return None;
    }
    let mut segments = Vec::new();
    for segment in path.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    if path.ends_with('/') {
        segments.push("");
    }
    Some(format!("/{}", segments.join("/"))).filter(|clean| clean != path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_cleans_the_path_and_stays_on_this_server() {
        for (path, expected) in [
            ("/health", None),
            ("/.well-known/", None),
            ("//", Some("/")),
            ("//health?exclude=a", Some("/health?exclude=a")),
            ("/a/./b//../c/", Some("/a/c/")),
            ("/../..//example.com", Some("/example.com")),
            ("//\\example.com", Some("/%5Cexample.com")),
        ] {
            let answer = to_clean_path(&path.parse().expect(path));
            let location = answer.as_ref().map(|answer| &answer.headers()[LOCATION]);
            assert_eq!(location.map(|to| to.to_str().expect(path)), expected);
        }
    }
}
