//! The flags of the programs in front of a cluster.

use tenet_cli::flag;
use tenet_cli::flag::{Flag, Group, Kind};

flag!(
    LISTEN_ADDR,
    "listen-addr",
    Text,
    "127.0.0.1:23790",
    "Address to listen on."
);
flag!(
    ENDPOINTS,
    "endpoints",
    List,
    "127.0.0.1:2379",
    "Client URLs of the members, separated by commas."
);
pub(super) static METRICS_ADDR: Flag = Flag::new(
    "metrics-addr",
    Kind::Text,
    "",
    "URL of another listener, for metrics and health only.",
);
flag!(
    DIAL_KEEPALIVE_TIME,
    "dial-keepalive-time",
    Duration,
    "0s",
    "Silence before a member is pinged; 0 disables pings."
);
flag!(
    DIAL_KEEPALIVE_TIMEOUT,
    "dial-keepalive-timeout",
    Duration,
    "20s",
    "Time for a member to respond to a ping."
);
static PERMIT_WITHOUT_STREAM: Flag = Flag::new(
    "permit-without-stream",
    Kind::Bool,
    "false",
    "Ping members also while no call runs.",
)
.no_effect("a stream to the cluster is always open");
flag!(
    ADVERTISE_CLIENT_URL,
    "advertise-client-url",
    Text,
    "127.0.0.1:23790",
    "Address of this proxy in the member list; empty to list the real members."
);
flag!(
    RESOLVER_PREFIX,
    "resolver-prefix",
    Text,
    "",
    "Prefix below which the proxies of a cluster register themselves."
);
flag!(
    RESOLVER_TTL,
    "resolver-ttl",
    Int,
    "0",
    "Time to live of that registration, in seconds."
);
flag!(
    NAMESPACE,
    "namespace",
    Text,
    "",
    "Prefix of all keys, which clients do not see."
);
flag!(
    DATA_DIR,
    "data-dir",
    Text,
    "default.proxy",
    "Directory for the certificate of --auto-tls."
);
flag!(
    MAX_SEND_BYTES,
    "max-send-bytes",
    Int,
    "1572864",
    "Maximum size of a request to the cluster."
);
flag!(
    MAX_RECV_BYTES,
    "max-recv-bytes",
    Int,
    "2147483647",
    "Maximum size of a response of the cluster."
);
flag!(
    GRPC_KEEPALIVE_MIN_TIME,
    "grpc-keepalive-min-time",
    Duration,
    "5s",
    "Minimum time between two pings of a client."
);
flag!(
    GRPC_KEEPALIVE_INTERVAL,
    "grpc-keepalive-interval",
    Duration,
    "2h0m0s",
    "Silence before a client is pinged; 0 disables pings."
);
flag!(
    GRPC_KEEPALIVE_TIMEOUT,
    "grpc-keepalive-timeout",
    Duration,
    "20s",
    "Time for a client to respond to a ping."
);
flag!(
    MAX_CONCURRENT_STREAMS,
    "max-concurrent-streams",
    Uint32,
    "4294967295",
    "Maximum number of concurrent calls on a connection."
);
flag!(
    SERIALIZABLE_ORDERING,
    "experimental-serializable-ordering",
    Bool,
    "false",
    "Never respond to a read with an older revision than to an earlier one."
);
flag!(DEBUG, "debug", Bool, "false", "Log details for developers.");
static LEASING_PREFIX: Flag = Flag::new(
    "experimental-leasing-prefix",
    Kind::Text,
    "",
    "Prefix of the leases with which proxies share a cache.",
)
.refused("nothing is cached");
static ENABLE_PPROF: Flag = Flag::new(
    "enable-pprof",
    Kind::Bool,
    "false",
    "Serve profiles of the Go runtime.",
)
.no_effect("there is no Go runtime");
static GRPC_LOGGING: Flag = Flag::new(
    "experimental-enable-grpc-logging",
    Kind::Bool,
    "false",
    "Log every call.",
)
.no_effect("metrics count the calls");

flag!(
    CERT,
    "cert",
    Text,
    "",
    "Certificate for connections to the cluster. It must have no common name."
);
flag!(KEY, "key", Text, "", "Private key of --cert.");
flag!(
    CACERT,
    "cacert",
    Text,
    "",
    "Trusted CA certificates for the members."
);
flag!(
    INSECURE_SKIP_TLS_VERIFY,
    "insecure-skip-tls-verify",
    Bool,
    "false",
    "Do not verify the certificates of members. For tests only."
);
flag!(
    CERT_FILE,
    "cert-file",
    Text,
    "",
    "Server certificate for client connections."
);
flag!(
    KEY_FILE,
    "key-file",
    Text,
    "",
    "Private key of --cert-file."
);
flag!(
    TRUSTED_CA_FILE,
    "trusted-ca-file",
    Text,
    "",
    "Trusted CA certificates for client certificates."
);
flag!(
    CLIENT_CRL_FILE,
    "client-crl-file",
    Text,
    "",
    "Certificate revocation list for client certificates."
);
flag!(
    LISTEN_CIPHER_SUITES,
    "listen-cipher-suites",
    List,
    "",
    "Cipher suites of TLS 1.2, by Go's names."
);
flag!(
    AUTO_TLS,
    "auto-tls",
    Bool,
    "false",
    "Create and use a self-signed certificate."
);
flag!(
    SELF_SIGNED_CERT_VALIDITY,
    "self-signed-cert-validity",
    Uint,
    "1",
    "Validity of that certificate, in years."
);
flag!(
    TLS_MIN_VERSION,
    "tls-min-version",
    Text,
    "TLS1.2",
    "Minimum TLS version: TLS1.2 or TLS1.3."
);
flag!(
    TLS_MAX_VERSION,
    "tls-max-version",
    Text,
    "",
    "Maximum TLS version; empty for the newest."
);

flag!(
    RETRY_DELAY,
    "retry-delay",
    Duration,
    "1m0s",
    "How long a member rests that did not accept a connection."
);

flag!(
    DISCOVERY_SRV,
    "discovery-srv",
    Text,
    "",
    "Domain whose SRV records list the members."
);
flag!(
    DISCOVERY_SRV_NAME,
    "discovery-srv-name",
    Text,
    "",
    "Suffix of the service names for --discovery-srv."
);
flag!(
    INSECURE_DISCOVERY,
    "insecure-discovery",
    Bool,
    "false",
    "Accept SRV records of members without TLS."
);
flag!(
    GATEWAY_CA,
    "trusted-ca-file",
    Text,
    "",
    "Trusted CA certificates for members from SRV records."
);
flag!(
    ENDPOINTS_AUTO_SYNC_INTERVAL,
    "endpoints-auto-sync-interval",
    Duration,
    "0s",
    "Time between two updates of the endpoints from the member list; 0 disables them."
);

/// The flags of `gateway start`.
pub(super) static GATEWAY: &[Group] = &[Group {
    title: "Gateway",
    flags: &[
        &LISTEN_ADDR,
        &ENDPOINTS,
        &RETRY_DELAY,
        &DISCOVERY_SRV,
        &DISCOVERY_SRV_NAME,
        &INSECURE_DISCOVERY,
        &GATEWAY_CA,
    ],
}];

/// The flags of `grpc-proxy start`.
pub(super) static GRPC_PROXY: &[Group] = &[
    Group {
        title: "Proxy",
        flags: &[
            &LISTEN_ADDR,
            &METRICS_ADDR,
            &ENDPOINTS,
            &ENDPOINTS_AUTO_SYNC_INTERVAL,
            &DISCOVERY_SRV,
            &DISCOVERY_SRV_NAME,
            &INSECURE_DISCOVERY,
            &DIAL_KEEPALIVE_TIME,
            &DIAL_KEEPALIVE_TIMEOUT,
            &PERMIT_WITHOUT_STREAM,
            &ADVERTISE_CLIENT_URL,
            &RESOLVER_PREFIX,
            &RESOLVER_TTL,
            &NAMESPACE,
            &MAX_SEND_BYTES,
            &MAX_RECV_BYTES,
            &GRPC_KEEPALIVE_MIN_TIME,
            &GRPC_KEEPALIVE_INTERVAL,
            &GRPC_KEEPALIVE_TIMEOUT,
            &MAX_CONCURRENT_STREAMS,
            &SERIALIZABLE_ORDERING,
            &LEASING_PREFIX,
            &ENABLE_PPROF,
            &GRPC_LOGGING,
            &DEBUG,
        ],
    },
    Group {
        title: "TLS towards the cluster",
        flags: &[&CERT, &KEY, &CACERT, &INSECURE_SKIP_TLS_VERIFY],
    },
    Group {
        title: "TLS towards clients",
        flags: &[
            &CERT_FILE,
            &KEY_FILE,
            &TRUSTED_CA_FILE,
            &CLIENT_CRL_FILE,
            &LISTEN_CIPHER_SUITES,
            &AUTO_TLS,
            &DATA_DIR,
            &SELF_SIGNED_CERT_VALIDITY,
            &TLS_MIN_VERSION,
            &TLS_MAX_VERSION,
        ],
    },
];
