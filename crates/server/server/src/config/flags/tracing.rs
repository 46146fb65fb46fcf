//! Flags for distributed tracing.

use tenet_cli::flag::{Flag, Kind};

/// Enable distributed tracing.
pub static ENABLE_DISTRIBUTED_TRACING: Flag = Flag::new(
    "enable-distributed-tracing",
    Kind::Bool,
    "false",
    "Send spans of requests to an OpenTelemetry collector.",
)
.in_file();

/// The collector.
pub static ADDRESS: Flag = Flag::new(
    "distributed-tracing-address",
    Kind::Text,
    "localhost:4317",
    "Address of the collector.",
)
.in_file();
/// The name of the service.
pub static SERVICE_NAME: Flag = Flag::new(
    "distributed-tracing-service-name",
    Kind::Text,
    "etcd",
    "Name of the service in spans.",
)
.in_file();
/// The ID of the instance.
pub static INSTANCE_ID: Flag = Flag::new(
    "distributed-tracing-instance-id",
    Kind::Text,
    "",
    "ID of this instance in spans.",
)
.in_file();

/// Sampling rate.
pub static SAMPLING_RATE: Flag = Flag::new(
    "distributed-tracing-sampling-rate",
    Kind::Int,
    "0",
    "Number of traced requests in a million. 0 follows the decision of the client.",
)
.in_file();

/// The flags of this group.
pub static FLAGS: &[&Flag] = &[
    &ENABLE_DISTRIBUTED_TRACING,
    &ADDRESS,
    &SERVICE_NAME,
    &INSTANCE_ID,
    &SAMPLING_RATE,
];
