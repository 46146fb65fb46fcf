//! Calls of Linux for which neither `nix` nor `rustix` has a safe form. It knows nothing of Tenet.

mod write_back;

pub use write_back::start_write_back;
