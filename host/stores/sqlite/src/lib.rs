//! The store of a single host, in its state directory. Hosts that share a store use
//! `pumphouse-postgres` instead.
//!
//! Handled messages, unfinished calls and binding states are in one SQLite file, and the index of
//! dead letters is in another. A third has what tenants store. Leases are in memory, because no
//! other process uses the directory.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//!
//! use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind, LeaseResult};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let directory = tempfile::tempdir()?;
//! let state = pumphouse_sqlite::open(directory.path())?.state;
//! let scope = "acme/orders/acme/orders".into();
//! let key = Key { kind: KeyKind::Deduplication, scope, name: "order-17".into() };
//!
//! if let LeaseResult::Granted(lease) = state.lease(&key).await? {
//!     // Handle the message here.
//!     let mark = Change::Mark(Duration::from_secs(3600));
//!     assert_eq!(state.commit(&lease, mark).await?, CommitResult::Stored);
//! }
//! assert!(matches!(state.lease(&key).await?, LeaseResult::Handled));
//! # Ok(())
//! # }
//! ```

mod binding_states;
mod database;
mod dead_letters;
mod leases;
mod pauses;
mod space;
mod sqlite;
mod store;
mod tenants;
mod transfer;
mod writer;

use std::path::Path;
use std::sync::Arc;

pub use database::{DATABASE_FILE, StateOpenError};
pub use dead_letters::SqliteIndex;
use pumphouse_contract::store::Store;
pub use sqlite::SqliteState;
pub use transfer::move_to;

use crate::pauses::PauseFiles;
use crate::tenants::TenantDatabase;

/// Opens the store in `directory`, which is created if it doesn't exist. Blocks, so call it during
/// startup. If a file is locked or damaged, or the disk is full, requests fail until the problem is
/// solved.
///
/// # Errors
/// Fails if the directory can't be created, or if a file can't be opened, belongs to another
/// program or was written by a newer version.
pub fn open(directory: &Path) -> Result<Store, StateOpenError> {
    open_with(directory, Some(directory))
}

/// Like [`open`], for a host whose messages are all in memory. What it knows about these messages
/// ends with it.
///
/// # Errors
/// A thread can't be started.
pub fn open_temporary(directory: &Path) -> Result<Store, StateOpenError> {
    open_with(directory, None)
}

fn open_with(directory: &Path, for_messages: Option<&Path>) -> Result<Store, StateOpenError> {
    let tenants = Arc::new(TenantDatabase::new(directory));
    let state = Arc::new(SqliteState::open(for_messages)?);
    Ok(Store {
        state: state.clone(),
        binding_states: state,
        dead_letters: Arc::new(SqliteIndex::open(for_messages)?),
        pauses: Arc::new(PauseFiles::new(directory)),
        values: tenants.clone(),
        logs: tenants.clone(),
        timeline: tenants.clone(),
        versions: tenants.clone(),
        tokens: tenants,
        cluster: None,
    })
}
