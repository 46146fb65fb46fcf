//! The bill of materials: every library in a binary, with its version, license and checksum, in the
//! format CycloneDX, which scanners for known vulnerabilities read.

use crate::Failure;
use crate::repo::Repo;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A package and its version.
type Release<'a> = (&'a str, &'a str);

/// Lists the parts of a binary of the repository.
pub(crate) fn list(repo: &Repo, binary: &str) -> Result<String, Failure> {
    let format = ["--prefix", "none", "--format", "{p}|{l}"];
    let tree = ["tree", "--locked", "--edges", "normal", "--package", binary];
    let tree = repo.output(".", env!("CARGO"), tree.iter().chain(&format))?;
    let lock = repo.read("Cargo.lock")?;
    let list = describe(&tree, &checksums(&lock), binary).map_err(Failure::Text)?;
    Ok(format!("{list:#}\n"))
}

/// Describes the packages of `cargo tree`, one on each line: name, version, and after a bar the
/// license.
fn describe(
    tree: &str,
    checksums: &BTreeMap<Release<'_>, &str>,
    binary: &str,
) -> Result<Value, String> {
    let mut packages = BTreeSet::new();
    for line in tree.lines().filter(|line| !line.is_empty()) {
        let parsed = line.split_once('|').and_then(|(package, license)| {
            let mut words = package.split(' ');
            let release = (words.next()?, words.next()?.strip_prefix('v')?);
            // A star marks a package that was listed before.
            Some((release, license.trim_end_matches(" (*)")))
        });
        packages.insert(parsed.ok_or_else(|| format!("cargo tree has an unknown line: {line}"))?);
    }
    let own = packages.iter().find(|((name, _), _)| *name == binary);
    let ((name, version), license) = own.ok_or_else(|| format!("there is no {binary}"))?;
    let libraries = packages.iter().filter(|((name, _), _)| *name != binary);
    let libraries = libraries.map(|(release, license)| {
        let mut library = component("library", *release, license);
        if let Some(checksum) = checksums.get(release) {
            library["hashes"] = json!([{ "alg": "SHA-256", "content": checksum }]);
        }
        library
    });
    Ok(json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": { "component": component("application", (name, version), license) },
        "components": libraries.collect::<Vec<_>>(),
    }))
}

fn component(kind: &str, (name, version): Release<'_>, license: &str) -> Value {
    let link = format!("pkg:cargo/{name}@{version}");
    let license = match (name, license) {
        // Its manifest names only the file that has the text.
        ("libyaml-safer", "") => "MIT",
        _ => license,
    };
    // An old form of "or".
    let license = license.replace('/', " OR ");
    json!({
        "type": kind,
        "bom-ref": link,
        "name": name,
        "version": version,
        "licenses": [{ "expression": license }],
        "purl": link,
    })
}

/// The checksums of the packages in `Cargo.lock`. Those of the repository have none.
fn checksums(lock: &str) -> BTreeMap<Release<'_>, &str> {
    let packages = lock.split("[[package]]").filter_map(|package| {
        let field = |name: &str| {
            let mut lines = package.lines();
            let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(" = \""));
            value?.strip_suffix('"')
        };
        Some(((field("name")?, field("version")?), field("checksum")?))
    });
    packages.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_library_is_listed_once_with_its_license_and_checksum() {
        let tree = "tenet v0.1.0 (/src)|Apache-2.0\nfnv v1.0.7|Apache-2.0/MIT\n\
                    tenet-base v0.1.0 (/src/base)|Apache-2.0\nfnv v1.0.7|Apache-2.0/MIT (*)\n";
        let lock = "version = 4\n\n[[package]]\nname = \"fnv\"\nversion = \"1.0.7\"\n\
                    checksum = \"3f9e\"\n\n[[package]]\nname = \"tenet-base\"\nversion = \"0.1.0\"\n";
        let list = describe(tree, &checksums(lock), "tenet").expect("a list");
        assert_eq!(list["metadata"]["component"]["name"], "tenet");
        let libraries = list["components"].as_array().expect("a list");
        assert_eq!(libraries.len(), 2);
        let fnv = &libraries[0];
        assert_eq!(fnv["purl"], "pkg:cargo/fnv@1.0.7");
        assert_eq!(fnv["licenses"][0]["expression"], "Apache-2.0 OR MIT");
        assert_eq!(fnv["hashes"][0]["content"], "3f9e");
        assert!(libraries[1].get("hashes").is_none());
        assert!(describe("what is this", &BTreeMap::new(), "tenet").is_err());
    }

    #[test]
    fn everything_in_the_binary_has_a_license_and_what_is_not_ours_a_checksum() {
        let list = list(&Repo::own(), "tenet").expect("a list");
        let list: Value = serde_json::from_str(&list).expect("JSON");
        let libraries = list["components"].as_array().expect("a list");
        assert!(libraries.len() > 100, "{} libraries", libraries.len());
        for library in libraries {
            let name = library["name"].as_str().expect("a name");
            assert_ne!(library["licenses"][0]["expression"], "", "{name}");
            let is_own = name.starts_with("tenet-");
            assert_eq!(library.get("hashes").is_none(), is_own, "{name}");
        }
    }
}
