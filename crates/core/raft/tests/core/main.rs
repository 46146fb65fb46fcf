//! Compares the consensus core with etcd's: transcripts, simple models, invalid messages, random
//! scripts.

#![allow(clippy::print_stdout, reason = "tests print what they have covered")]
#![allow(clippy::disallowed_methods, reason = "transcripts are files")]

mod confchange;
mod datafile;
mod hostile;
mod interaction;
mod native;
mod quorum;
mod scripts;
mod short_reads;
mod slow_disks;
mod storing;
mod transcripts;
mod twins;
