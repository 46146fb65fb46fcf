//! Parses `--initial-cluster`, and checks a member's own URLs against it.

use std::collections::{BTreeMap, BTreeSet};

use crate::go::{Url, quote};
use crate::resolved::Resolver;
use crate::value::parse_urls;

/// The peer URLs of members by name, sorted.
pub type Members = BTreeMap<String, Vec<Url>>;

/// Parses `name=URL,name=URL`. A name may repeat.
///
/// # Errors
/// If a URL is invalid. A name without a URL has an empty one, which is invalid.
pub fn parse(text: &str) -> Result<Members, String> {
    let mut texts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for pair in text.split(',').filter(|pair| !pair.is_empty()) {
        let (name, url) = pair.split_once('=').unwrap_or((pair, ""));
        // A space after a comma is common.
        texts.entry(name.trim()).or_default().push(url);
    }
    let members = texts.into_iter();
    members
        .map(|(name, urls)| Ok((name.to_owned(), parse_urls(&urls.join(","))?)))
        .collect()
}

/// The members as `name=URL,name=URL`, sorted.
#[must_use]
pub fn text(members: &Members) -> String {
    let pairs = members
        .iter()
        .flat_map(|(name, urls)| urls.iter().map(move |url| format!("{name}={url}")));
    BTreeSet::from_iter(pairs)
        .into_iter()
        .collect::<Vec<_>>()
        .join(",")
}

/// The URLs of the member with this name.
///
/// # Errors
/// If there is no such member, with etcd's text.
pub fn find_own<'a>(members: &'a Members, name: &str) -> Result<&'a [Url], String> {
    members.get(name).map(Vec::as_slice).ok_or_else(|| {
        let name = quote(name);
        format!("couldn't find local name {name} in the initial cluster configuration")
    })
}

/// Checks that no URL occurs twice.
///
/// # Errors
/// If one does, with etcd's text.
pub fn check_duplicates(members: &Members) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    let mut urls = members.values().flatten();
    if urls.all(|url| seen.insert(url.to_string())) {
        return Ok(());
    }
    Err(format!(
        "initial cluster {} has duplicate url",
        text(members)
    ))
}

/// Checks that the peer URLs that this member advertises are those in `--initial-cluster`. They may
/// differ in text if they resolve to the same addresses.
///
/// # Errors
/// If they differ, with etcd's text.
pub fn check_advertised(
    name: &str,
    advertised: &[Url],
    own: &[Url],
    resolver: &Resolver<'_>,
) -> Result<(), String> {
    let Err(reason) = resolver.compare(advertised, own) else {
        return Ok(());
    };
    let (here, there) = (text_set(advertised), text_set(own));
    let named = BTreeMap::from([(name.to_owned(), advertised.to_vec())]);
    let only_there: Vec<_> = there
        .difference(&here)
        .map(|url| format!("{name}={url}"))
        .collect();
    if !only_there.is_empty() {
        return Err(format!(
            "--initial-cluster has {} but missing from --initial-advertise-peer-urls={} ({reason})",
            only_there.join(","),
            sorted_texts(advertised).join(",")
        ));
    }
    let only_here: Vec<_> = here.difference(&there).map(String::as_str).collect();
    Err(if only_here.is_empty() {
        format!(
            "failed to resolve {} to match --initial-cluster={} ({reason})",
            sorted_texts(advertised).join(","),
            text(&named)
        )
    } else {
        format!(
            "--initial-advertise-peer-urls has {} but missing from --initial-cluster={}",
            only_here.join(","),
            text(&named)
        )
    })
}

fn text_set(urls: &[Url]) -> BTreeSet<String> {
    urls.iter().map(ToString::to_string).collect()
}

/// The texts of URLs, sorted.
#[must_use]
pub fn sorted_texts(urls: &[Url]) -> Vec<String> {
    let mut texts: Vec<_> = urls.iter().map(ToString::to_string).collect();
    texts.sort();
    texts
}
