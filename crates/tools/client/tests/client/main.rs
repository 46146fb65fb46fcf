//! Tests of the client with scripted servers, and with a real one:
//!
//! ```text
//! cargo test -p tenet-client --test client
//! ETCD=<server> cargo test -p tenet-client --test client -- --ignored
//! ```

mod calls;
mod leases;
mod real;
mod scripted;
mod tokens;
mod watches;
