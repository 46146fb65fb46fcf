//! The global flags, and those that several commands share.

use tenet_cli::flag;
use tenet_cli::flag::{Flag, Kind};

use crate::display::Format;

flag!(
    ENDPOINTS,
    "endpoints",
    List,
    "127.0.0.1:2379",
    "Client URLs of the members, separated by commas."
);
flag!(
    DEBUG,
    "debug",
    Bool,
    "false",
    "Print all settings before the command runs."
);
pub(crate) static WRITE_OUT: Flag = Flag::new(
    "write-out",
    Kind::Text,
    "simple",
    "Output format: fields, json, protobuf, simple or table.",
)
.short('w');
flag!(
    HEX,
    "hex",
    Bool,
    "false",
    "Print bytes and ids in hexadecimal."
);
flag!(
    DIAL_TIMEOUT,
    "dial-timeout",
    Duration,
    "2s",
    "Timeout for the authentication of the user."
);
flag!(
    COMMAND_TIMEOUT,
    "command-timeout",
    Duration,
    "5s",
    "Timeout for short commands."
);
flag!(
    KEEPALIVE_TIME,
    "keepalive-time",
    Duration,
    "2s",
    "Silence before a keepalive ping."
);
flag!(
    KEEPALIVE_TIMEOUT,
    "keepalive-timeout",
    Duration,
    "6s",
    "Timeout for the reply to a keepalive ping."
);
flag!(
    MAX_REQUEST_BYTES,
    "max-request-bytes",
    Int,
    "0",
    "Maximum size of a request; 0 means 2 MiB."
);
flag!(
    MAX_RECV_BYTES,
    "max-recv-bytes",
    Int,
    "0",
    "Maximum size of a response; 0 means 2 GiB."
);
flag!(
    INSECURE_TRANSPORT,
    "insecure-transport",
    Bool,
    "true",
    "Connect without TLS."
);
flag!(
    INSECURE_DISCOVERY,
    "insecure-discovery",
    Bool,
    "true",
    "Accept SRV records of endpoints without TLS."
);
flag!(
    INSECURE_SKIP_TLS_VERIFY,
    "insecure-skip-tls-verify",
    Bool,
    "false",
    "Do not verify the server's certificate. For tests only."
);
flag!(
    CERT,
    "cert",
    Text,
    "",
    "File with the client's certificate."
);
flag!(KEY, "key", Text, "", "File with the client's private key.");
flag!(
    CACERT,
    "cacert",
    Text,
    "",
    "File with the certificate authorities for the server's certificate."
);
flag!(
    AUTH_JWT_TOKEN,
    "auth-jwt-token",
    Text,
    "",
    "JWT token to use instead of a user and password."
);
flag!(
    USER,
    "user",
    Text,
    "",
    "Name of the user, or name:password."
);
flag!(PASSWORD, "password", Text, "", "Password of the user.");
pub(crate) static DISCOVERY_SRV: Flag = Flag::new(
    "discovery-srv",
    Kind::Text,
    "",
    "Domain whose SRV records list the endpoints.",
)
.short('d');
flag!(
    DISCOVERY_SRV_NAME,
    "discovery-srv-name",
    Text,
    "",
    "Service name to query in that domain."
);

/// The global flags.
pub(crate) static GLOBAL: &[&Flag] = &[
    &ENDPOINTS,
    &DEBUG,
    &WRITE_OUT,
    &HEX,
    &DIAL_TIMEOUT,
    &COMMAND_TIMEOUT,
    &KEEPALIVE_TIME,
    &KEEPALIVE_TIMEOUT,
    &MAX_REQUEST_BYTES,
    &MAX_RECV_BYTES,
    &INSECURE_TRANSPORT,
    &INSECURE_DISCOVERY,
    &INSECURE_SKIP_TLS_VERIFY,
    &CERT,
    &KEY,
    &CACERT,
    &AUTH_JWT_TOKEN,
    &USER,
    &PASSWORD,
    &DISCOVERY_SRV,
    &DISCOVERY_SRV_NAME,
];

flag!(
    CLUSTER,
    "cluster",
    Bool,
    "false",
    "Use the endpoints of all members of the cluster."
);
flag!(
    CONSISTENCY,
    "consistency",
    Text,
    "l",
    "Linearizable (l) or serializable (s) read."
);

/// The completions for a flag's value, if it has a few fixed ones. The commands check values,
/// because their errors have etcdctl's texts.
pub(crate) fn completions(flag: &Flag) -> &'static [&'static str] {
    match flag.name {
        "write-out" => Format::NAMES,
        "consistency" => &["l", "s"],
        "load" => &["small", "medium", "large", "xLarge"],
        "order" => &["ASCEND", "DESCEND"],
        "sort-by" => &["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
        _ => &[],
    }
}
