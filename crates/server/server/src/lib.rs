//! The server program: configuration, startup and shutdown.
//!
//! It connects the other crates: a member from `tenet-node` runs the calls that the front of
//! `tenet-api` admits, and `tenet-transport` serves them to clients.

mod archives;
mod audit;
mod banner;
pub mod config;
mod discovery;
mod expiry;
mod init;
mod initial_auth;
mod listeners;
mod log;
mod log_level;
mod member;
mod metrics;
mod pages;
mod profile;
mod program;
mod proxies;
pub mod recover;
mod response;
mod running;
mod security;
mod spans;
mod srv;
mod vars;

pub use program::main;
