//! TLS for clients and members: loads certificates, reloads changed ones, makes self-signed ones,
//! and verifies the other end.
//!
//! The rules are etcd's. Certificate, key and authorities are checked for changes at every handshake,
//! so replaced files take effect without a restart. The revocation list is read for every
//! connection. One set of files configures both ends, since a member of a cluster is a server and a
//! client.
//!
//! Invariants: every setting is in force, or an error at the start. A file that becomes invalid
//! later only fails the handshakes that need it; a file of authorities fails none. Certificates from
//! clients are parsed as untrusted input. Nothing here knows what runs over a connection.

mod adapted;
mod authorities;
mod certificate;
mod client_flags;
mod ends;
mod error;
mod files;
mod pair;
mod san;
mod self_signed;
mod suites;
mod trust;
mod verify;

pub use authorities::authority_expiry_unix_s;
pub use client_flags::ClientFlags;
pub use ends::{ClientTls, ServerTls, client_name};
pub use error::{TlsError, reason_of};
pub use files::{Allowed, PairFiles, TlsFiles, TlsVersion};
pub use pair::{Stamp, common_name, expiry_unix_s, stamp};
pub use self_signed::{SelfSigned, make_self_signed};
pub use tokio_rustls::{client::TlsStream as ClientStream, server::TlsStream as ServerStream};
