//! Flags for TLS and for the access to HTTP.

use tenet_cli::flag::{Flag, Kind};

static CERT_FILE: Flag = Flag::new(
    "cert-file",
    Kind::Text,
    "",
    "Server certificate for client connections.",
)
.file_key("client-transport-security.cert-file")
.path();
static KEY_FILE: Flag = Flag::new("key-file", Kind::Text, "", "Private key of --cert-file.")
    .file_key("client-transport-security.key-file")
    .path();
static CLIENT_CERT_AUTH: Flag = Flag::new(
    "client-cert-auth",
    Kind::Bool,
    "false",
    "Require a valid certificate from clients.",
)
.file_key("client-transport-security.client-cert-auth");
static CLIENT_CERT_FILE: Flag = Flag::new(
    "client-cert-file",
    Kind::Text,
    "",
    "Certificate for connections in which the server is the client.",
)
.file_key("client-transport-security.client-cert-file")
.path();
static CLIENT_KEY_FILE: Flag = Flag::new(
    "client-key-file",
    Kind::Text,
    "",
    "Private key of --client-cert-file.",
)
.file_key("client-transport-security.client-key-file")
.path();
static CLIENT_CRL_FILE: Flag = Flag::new(
    "client-crl-file",
    Kind::Text,
    "",
    "Certificate revocation list for client certificates.",
)
.path();
static CLIENT_CERT_ALLOWED_HOSTNAME: Flag = Flag::new(
    "client-cert-allowed-hostname",
    Kind::List,
    "",
    "Allowed host names. A client certificate must contain one of them.",
)
.file_list("client-transport-security.allowed-hostname");
static TRUSTED_CA_FILE: Flag = Flag::new(
    "trusted-ca-file",
    Kind::Text,
    "",
    "Trusted CA certificates for client certificates.",
)
.file_key("client-transport-security.trusted-ca-file")
.path();
static AUTO_TLS: Flag = Flag::new(
    "auto-tls",
    Kind::Bool,
    "false",
    "Create and use a self-signed certificate for client connections.",
)
.file_key("client-transport-security.auto-tls");
static PEER_CERT_FILE: Flag = Flag::new(
    "peer-cert-file",
    Kind::Text,
    "",
    "Server certificate for peer connections.",
)
.file_key("peer-transport-security.cert-file")
.path();
static PEER_KEY_FILE: Flag = Flag::new(
    "peer-key-file",
    Kind::Text,
    "",
    "Private key of --peer-cert-file.",
)
.file_key("peer-transport-security.key-file")
.path();
static PEER_CLIENT_CERT_AUTH: Flag = Flag::new(
    "peer-client-cert-auth",
    Kind::Bool,
    "false",
    "Require a valid certificate from peers.",
)
.file_key("peer-transport-security.client-cert-auth");
static PEER_CLIENT_CERT_FILE: Flag = Flag::new(
    "peer-client-cert-file",
    Kind::Text,
    "",
    "Certificate for connections that this member opens to peers.",
)
.file_key("peer-transport-security.client-cert-file")
.path();
static PEER_CLIENT_KEY_FILE: Flag = Flag::new(
    "peer-client-key-file",
    Kind::Text,
    "",
    "Private key of --peer-client-cert-file.",
)
.file_key("peer-transport-security.client-key-file")
.path();
static PEER_TRUSTED_CA_FILE: Flag = Flag::new(
    "peer-trusted-ca-file",
    Kind::Text,
    "",
    "Trusted CA certificates for peer certificates.",
)
.file_key("peer-transport-security.trusted-ca-file")
.path();
static PEER_CERT_ALLOWED_CN: Flag = Flag::new(
    "peer-cert-allowed-cn",
    Kind::List,
    "",
    "Allowed common names. A peer certificate must have one of them.",
)
.file_list("peer-transport-security.allowed-cn");
static PEER_CERT_ALLOWED_HOSTNAME: Flag = Flag::new(
    "peer-cert-allowed-hostname",
    Kind::List,
    "",
    "Allowed host names. A peer certificate must contain one of them.",
)
.file_list("peer-transport-security.allowed-hostname");
static PEER_AUTO_TLS: Flag = Flag::new(
    "peer-auto-tls",
    Kind::Bool,
    "false",
    "Create and use a self-signed certificate for peer connections.",
)
.file_key("peer-transport-security.auto-tls");
pub(in crate::config) static SELF_SIGNED_CERT_VALIDITY: Flag = Flag::new(
    "self-signed-cert-validity",
    Kind::Uint,
    "1",
    "Validity of self-signed certificates in years.",
)
.in_file();
static PEER_CRL_FILE: Flag = Flag::new(
    "peer-crl-file",
    Kind::Text,
    "",
    "Certificate revocation list for peer certificates.",
)
.path();
pub(super) static PEER_SKIP_CLIENT_SAN_VERIFICATION: Flag = Flag::new(
    "peer-skip-client-san-verification",
    Kind::Bool,
    "false",
    "Do not check that a peer certificate contains the address of the peer.",
)
.file_key("peer-transport-security.skip-client-san-verification");

/// Cipher suites.
pub static CIPHER_SUITES: Flag = Flag::new(
    "cipher-suites",
    Kind::List,
    "",
    "Cipher suites for TLS 1.2, with their names in Go.",
)
.file_list("cipher-suites")
.except("suites without forward secrecy or authenticated encryption are left out, with a warning");

/// Allowed origins of HTTP requests.
pub static CORS: Flag = Flag::new(
    "cors",
    Kind::Urls { also: &["*"] },
    "",
    "Origins whose pages may call the server from a browser, beside its own. `*` allows all.",
)
.in_file()
.except("other origins are refused, and none is listed by default; `*` is etcd's default");

/// Allowed Host headers of HTTP requests.
pub static HOST_WHITELIST: Flag = Flag::new(
    "host-whitelist",
    Kind::Set,
    "*",
    "Allowed names in the Host header of HTTP requests without TLS. `*` allows all.",
)
.in_file();

/// Minimum TLS version.
pub static TLS_MIN_VERSION: Flag = Flag::new(
    "tls-min-version",
    Kind::Text,
    "TLS1.2",
    "Minimum TLS version: TLS1.2 or TLS1.3.",
)
.in_file();

/// Maximum TLS version.
pub static TLS_MAX_VERSION: Flag = Flag::new(
    "tls-max-version",
    Kind::Text,
    "",
    "Maximum TLS version: TLS1.2 or TLS1.3. Empty means the newest supported version.",
)
.in_file();

/// The TLS flags for one kind of connection, those of clients or those of peers.
#[derive(Debug)]
pub(in crate::config) struct Side {
    pub certificate: &'static Flag,
    pub key: &'static Flag,
    pub client_certificate: &'static Flag,
    pub client_key: &'static Flag,
    pub client_cert_auth: &'static Flag,
    pub trusted_ca: &'static Flag,
    pub revoked: &'static Flag,
    pub hosts: &'static Flag,
    pub auto: &'static Flag,
    pub names: Option<&'static Flag>,
    pub skips_address: Option<&'static Flag>,
}

pub(in crate::config) static OF_PEERS: Side = Side {
    certificate: &PEER_CERT_FILE,
    key: &PEER_KEY_FILE,
    client_certificate: &PEER_CLIENT_CERT_FILE,
    client_key: &PEER_CLIENT_KEY_FILE,
    client_cert_auth: &PEER_CLIENT_CERT_AUTH,
    trusted_ca: &PEER_TRUSTED_CA_FILE,
    revoked: &PEER_CRL_FILE,
    hosts: &PEER_CERT_ALLOWED_HOSTNAME,
    auto: &PEER_AUTO_TLS,
    names: Some(&PEER_CERT_ALLOWED_CN),
    skips_address: Some(&PEER_SKIP_CLIENT_SAN_VERIFICATION),
};

pub(in crate::config) static OF_CLIENTS: Side = Side {
    certificate: &CERT_FILE,
    key: &KEY_FILE,
    client_certificate: &CLIENT_CERT_FILE,
    client_key: &CLIENT_KEY_FILE,
    client_cert_auth: &CLIENT_CERT_AUTH,
    trusted_ca: &TRUSTED_CA_FILE,
    revoked: &CLIENT_CRL_FILE,
    hosts: &CLIENT_CERT_ALLOWED_HOSTNAME,
    auto: &AUTO_TLS,
    names: None,
    skips_address: None,
};

/// Who may open the pages for browsers.
pub static CONSOLE: Flag = Flag::new(
    "console",
    Kind::Choice(&["local", "all", "off"]),
    "local",
    "Who may open the pages for browsers (/console/, /lab/): `local` for callers on this machine and \
     those with a client certificate, and the console for all while authentication is enabled; \
     `all`; or `off`.",
)
.in_file();

/// Whether the paths in a configuration file are relative to that file.
pub static CONFIG_RELATIVE_PATHS: Flag = Flag::new(
    "config-relative-paths",
    Kind::Bool,
    "false",
    "In a configuration file: the paths of certificates, keys and data directories are relative to \
     that file, instead of the working directory.",
)
.in_file();

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &CERT_FILE,
    &KEY_FILE,
    &CLIENT_CERT_AUTH,
    &CLIENT_CERT_FILE,
    &CLIENT_KEY_FILE,
    &CLIENT_CRL_FILE,
    &CLIENT_CERT_ALLOWED_HOSTNAME,
    &TRUSTED_CA_FILE,
    &AUTO_TLS,
    &PEER_CERT_FILE,
    &PEER_KEY_FILE,
    &PEER_CLIENT_CERT_AUTH,
    &PEER_CLIENT_CERT_FILE,
    &PEER_CLIENT_KEY_FILE,
    &PEER_TRUSTED_CA_FILE,
    &PEER_CERT_ALLOWED_CN,
    &PEER_CERT_ALLOWED_HOSTNAME,
    &PEER_AUTO_TLS,
    &SELF_SIGNED_CERT_VALIDITY,
    &PEER_CRL_FILE,
    &PEER_SKIP_CLIENT_SAN_VERIFICATION,
    &CONFIG_RELATIVE_PATHS,
    &CIPHER_SUITES,
    &CORS,
    &HOST_WHITELIST,
    &CONSOLE,
    &TLS_MIN_VERSION,
    &TLS_MAX_VERSION,
];
