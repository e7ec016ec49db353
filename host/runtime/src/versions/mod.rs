//! Runs the versions that tenants upload.
//!
//! `deployer.rs` checks a version, and then makes it active in the store. Every host reads the store
//! once a second (`followers.rs`), and each handler has a task that loads what it says
//! (`follower.rs`). `folder.rs` keeps the components on the host's disk. `judge.rs` ends canaries.

mod deployer;
mod folder;
mod follower;
mod followers;
mod judge;
mod limiter;

pub(crate) use deployer::Deployer;
pub(crate) use followers::{Followers, follow_store};
pub(crate) use judge::judge_canaries;
