//! The flags that programs have for TLS towards a server.

use crate::{ClientTls, TlsError, TlsFiles};

/// The values of the flags. Paths may be empty.
#[derive(Clone, Debug, Default)]
pub struct ClientFlags {
    /// Whether TLS is used even if nothing else is given.
    pub required: bool,
    /// The client certificate.
    pub certificate: String,
    /// Its private key.
    pub key: String,
    /// The trusted authorities.
    pub trusted_ca: String,
    /// Whether any certificate of the server is accepted.
    pub skip_server_verification: bool,
    /// The name that the server's certificate must be for, instead of the host.
    pub server_name: Option<String>,
}

impl ClientFlags {
    /// The settings; `None` without TLS.
    ///
    /// # Errors
    /// If a file is unusable, or only one of certificate and key is given.
    pub fn tls(&self) -> Result<Option<ClientTls>, TlsError> {
        let paths = [&self.certificate, &self.key, &self.trusted_ca];
        let is_wanted =
            self.required || self.skip_server_verification || self.server_name.is_some();
        if !is_wanted && paths.iter().all(|path| path.is_empty()) {
            return Ok(None);
        }
        let files = TlsFiles::from_flags(&self.certificate, &self.key, "", "")?;
        ClientTls::new(&TlsFiles {
            trusted_ca: (!self.trusted_ca.is_empty()).then(|| (&self.trusted_ca).into()),
            skip_server_verification: self.skip_server_verification,
            server_name: self.server_name.clone(),
            ..files
        })
        .map(Some)
    }
}
