//! Runs the versions that tenants upload.
//!
//! `api/deployer.rs` checks a version, and then makes it active in the store. Every host reads the
//! store once a second (`followers.rs`), and each handler has a task that loads what it says
//! (`follower.rs`). `folder.rs` keeps the components on the host's disk. `tasks/judge.rs` ends
//! canaries.

mod compression;
mod folder;
mod follower;
mod followers;

use pumphouse_admin::Author;
use pumphouse_store::versions::HistoryEntry;

pub(crate) use folder::Component;
pub(crate) use followers::{Followers, follow_store};

pub(crate) fn log_change(handler: &str, entry: &HistoryEntry, author: &Author) {
    tracing::info!(
        target: "pumphouse::audit",
        handler,
        change = entry.kind.label(),
        number = entry.number,
        version = entry.digest.short(),
        digest = entry.digest.as_str(),
        error = entry.error.as_deref().and_then(|error| error.lines().next()),
        caller = author.description,
        "handler version changed"
    );
}
