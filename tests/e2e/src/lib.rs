//! Runs the `pumphouse` binary as a process, for end-to-end tests.
//!
//! A [`TestEnv`] is a folder with a configuration, a state directory and a free port. A [`Host`] is
//! a process that runs in it. The process ends when the `Host` is dropped or the test process ends.
//! Every wait has a time limit.
//!
//! Functions panic instead of returning errors. If a wait for a host fails, the panic shows the end
//! of its log.
#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod admin;
mod build;
mod cgroup;
mod cli;
mod disk;
mod host;
mod log;
mod port;
mod project;
pub mod script;
mod suite;
mod test_env;
mod wait;
pub mod wasm;

pub use admin::{
    Metrics, Response, get, get_with_token, post, publish_to, request, sign_in, try_post,
};
pub use build::{binary, digest, guest, guests, remove_binary_link, root, shared_user_cache};
pub use cgroup::Cgroup;
pub use cli::{Output, run, run_within};
pub use disk::{SmallDisk, is_root};
pub use host::{Host, Signal};
pub use log::{Call, Line, Log};
pub use port::Port;
pub use project::{BUILD_TIMEOUT, build_project, copy_folder};
pub use pumphouse_test_support::usage::{
    cpu_seconds, proportional_bytes, resident_bytes, workers_of,
};
pub use suite::{Test, run_all};
pub use test_env::TestEnv;
pub use wait::{TIMEOUT, wait_until};
