//! The members that have registered themselves at the discovery service, and the names of their
//! keys.

/// The keys of a new cluster at the discovery service.
#[derive(Clone, Debug)]
pub(super) struct Keys {
    prefix: String,
}

impl Keys {
    pub(super) fn new(token: &str) -> Keys {
        Keys {
            prefix: format!("/_etcd/registry/{token}"),
        }
    }

    /// The key with the size of the cluster.
    pub(super) fn size(&self) -> String {
        format!("{}/_config/size", self.prefix)
    }

    /// The prefix of the members' keys.
    pub(super) fn members(&self) -> String {
        format!("{}/members", self.prefix)
    }

    /// The key of a member.
    pub(super) fn member(&self, id: impl std::fmt::Display) -> String {
        format!("{}/{id}", self.members())
    }
}

/// A registered member.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Registered {
    key: String,
    /// Its name with its peer URLs, in the form of `--initial-cluster`.
    urls: String,
    revision: i64,
}

/// The registered members, in the order of their registration: if there are too many, the first
/// ones form the cluster.
#[derive(Clone, Debug, Default)]
pub(super) struct Registry(Vec<Registered>);

impl Registry {
    /// Adds a member, which was registered at this revision.
    ///
    /// # Errors
    /// If it has another form or is there already, in etcd's words.
    pub(super) fn add(&mut self, key: &str, urls: &str, revision: i64) -> Result<(), &'static str> {
        if !urls.contains('=') {
            return Err("invalid peer info returned from discovery service");
        }
        if self.0.iter().any(|member| member.key == key) {
            return Err("found duplicate peer from discovery service");
        }
        let at = self.0.partition_point(|member| member.revision <= revision);
        let member = Registered {
            key: key.to_owned(),
            urls: urls.to_owned(),
            revision,
        };
        self.0.insert(at, member);
        Ok(())
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether `size` other members were registered before the one with this key.
    pub(super) fn is_full_without(&self, key: &str, size: usize) -> bool {
        self.0.len() >= size && self.0[..size].iter().all(|member| member.key != key)
    }

    /// The first `size` members, in the form of `--initial-cluster`.
    pub(super) fn initial_cluster(&self, size: usize) -> String {
        let urls: Vec<&str> = self
            .0
            .iter()
            .take(size)
            .map(|member| &*member.urls)
            .collect();
        urls.join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_members_form_the_cluster() {
        let keys = Keys::new("t");
        assert_eq!(keys.size(), "/_etcd/registry/t/_config/size");
        let key = |id: &str| keys.member(id);
        assert_eq!(key("a"), "/_etcd/registry/t/members/a");
        let mut registry = Registry::default();
        for (id, urls, revision) in [("c", "c=3", 30), ("a", "a=1", 10), ("b", "b=2", 20)] {
            assert_eq!(registry.add(&key(id), urls, revision), Ok(()));
        }
        assert!(registry.add(&key("a"), "a=1", 10).is_err());
        assert!(registry.add(&key("d"), "nonsense", 40).is_err());
        assert_eq!(registry.len(), 3);
        assert_eq!(registry.initial_cluster(2), "a=1,b=2");
        assert!(registry.is_full_without(&key("c"), 2));
        assert!(!registry.is_full_without(&key("b"), 2));
        assert!(!registry.is_full_without(&key("d"), 4));
    }
}
