//! The versions that a member reports, to clients and to its peers.

/// See the module.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    /// The version of etcd whose API is served.
    pub server: String,
    /// The cluster version, once it is decided.
    pub cluster: Option<String>,
    /// The storage version, or `unknown`.
    pub storage: String,
}
