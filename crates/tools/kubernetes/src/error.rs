//! Why an object cannot be shown.

/// Why an object cannot be shown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ObjectError {
    /// The kube-apiserver encrypts it.
    #[error("encrypted with the provider {provider}, so only a kube-apiserver can read it")]
    Encrypted {
        /// The provider's name in the encryption configuration.
        provider: String,
    },
    /// It is compressed or the like.
    #[error("stored with the encoding {encoding}, which is not supported")]
    Encoded {
        /// The name of the encoding.
        encoding: String,
    },
    /// The type was added later, or removed long ago.
    #[error("{kind} of {version} is not a type that this version knows")]
    UnknownKind {
        /// Group and version.
        version: String,
        /// The kind.
        kind: String,
    },
    /// The bytes are no message.
    #[error("damaged: {0}")]
    Damaged(&'static str),
    /// Messages are nested deeper than in any real object.
    #[error("its parts are nested too deep")]
    TooDeep,
}
