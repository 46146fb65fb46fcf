//! Flags for authentication.

use tenet_cli::flag::{Flag, Kind};

/// `--auth-token`.
pub static AUTH_TOKEN: Flag = Flag::new(
    "auth-token",
    Kind::Text,
    "simple",
    "Type of token: simple, or jwt with options.",
)
.in_file();
/// `--bcrypt-cost`.
pub static BCRYPT_COST: Flag = Flag::new(
    "bcrypt-cost",
    Kind::Uint,
    "10",
    "Cost of a password hash, from 4 to 31.",
)
.in_file();
/// `--auth-token-ttl`.
pub static AUTH_TOKEN_TTL: Flag = Flag::new(
    "auth-token-ttl",
    Kind::Uint,
    "300",
    "Time after which an unused token expires, in seconds.",
)
.in_file();
/// `--initial-auth`.
pub static INITIAL_AUTH: Flag = Flag::new(
    "initial-auth",
    Kind::Bool,
    "false",
    "Create the user root without a password and enable authentication, unless the cluster has ever \
     had it enabled. Needs --client-cert-auth: root logs in by certificate.",
)
.in_file();

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[&AUTH_TOKEN, &BCRYPT_COST, &AUTH_TOKEN_TTL, &INITIAL_AUTH];
