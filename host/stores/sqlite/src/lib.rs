//! The store of a single host, in its state directory. Hosts that share a store use
//! `pumphouse-postgres` instead.
//!
//! Four modules have a SQLite file each, so that they don't delay each other. `keys` records which
//! messages were handled, and by which handlers. `queues` has the host's own queues, `dead_letters`
//! has the index of dead letters, and `tenants` has what tenants store, and the backlogs of those
//! on plans. `pauses` uses plain files. Locks are in memory, because no other process uses the
//! directory.
//!
//! These modules don't use each other. `transfer` reads all of them, to move their data into a
//! shared store. Below them are `connection`, `error`, `lazy`, `space` and `time`. The traits, and
//! the words that they use, are in `pumphouse-store` and `pumphouse-contract`.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//!
//! use pumphouse_contract::store::{Change, CommitResult, Key, KeyKind, LockResult};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let directory = tempfile::tempdir()?;
//! let keys = pumphouse_sqlite::open(directory.path())?.keys;
//! let scope = "acme/orders/acme/orders".into();
//! let key = Key { kind: KeyKind::Deduplication, scope, name: "order-17".into() };
//!
//! if let LockResult::Granted(lock) = keys.lock(&key).await? {
//!     // Handle the message here.
//!     let mark = Change::Mark(Duration::from_secs(3600));
//!     assert_eq!(keys.commit(&lock, mark).await?, CommitResult::Stored);
//! }
//! assert!(matches!(keys.lock(&key).await?, LockResult::Handled));
//! # Ok(())
//! # }
//! ```

mod connection;
mod dead_letters;
mod error;
mod keys;
mod lazy;
mod pauses;
mod queues;
mod space;
mod tenants;
mod time;
mod transfer;

use std::path::Path;
use std::sync::Arc;

pub use dead_letters::SqliteIndex;
pub use error::StoreOpenError;
pub use keys::SqliteKeyStore;
pub use keys::database::DATABASE_FILE;
use pumphouse_store::Store;
pub use transfer::move_to;

use crate::pauses::PauseFiles;
use crate::queues::SqliteQueues;
use crate::tenants::TenantDatabase;

/// Checks all files of the store in `directory`, and changes nothing. Blocks.
///
/// # Errors
/// This program would misread one of them.
pub fn check_files(directory: &Path) -> Result<(), StoreOpenError> {
    for (file, schema) in [
        (DATABASE_FILE, keys::database::SCHEMA),
        (dead_letters::FILE, dead_letters::SCHEMA),
        (queues::FILE, queues::SCHEMA),
        (tenants::FILE, tenants::SCHEMA),
    ] {
        let path = directory.join(file);
        schema.check_file(&path).map_err(|mismatch| StoreOpenError::Schema { path, mismatch })?;
    }
    Ok(())
}

/// Opens the store in `directory`, which is created if it doesn't exist. Blocks, so call it during
/// startup. If a file is locked or damaged, or the disk is full, requests fail until the problem is
/// solved.
///
/// # Errors
/// Fails if the directory can't be created, or if a file can't be opened, belongs to another
/// program or has a version that this program can't convert.
pub fn open(directory: &Path) -> Result<Store, StoreOpenError> {
    open_with(directory, Some(directory))
}

/// Like [`open`], for a host whose messages are all in memory. The records of handled messages and
/// the dead letters are temporary too. Tenants' data and pauses still go to `directory`.
///
/// # Errors
/// A thread can't be started.
pub fn open_temporary(directory: &Path) -> Result<Store, StoreOpenError> {
    open_with(directory, None)
}

fn open_with(directory: &Path, for_messages: Option<&Path>) -> Result<Store, StoreOpenError> {
    let tenants = Arc::new(TenantDatabase::new(directory));
    let keys = Arc::new(SqliteKeyStore::open(for_messages)?);
    Ok(Store {
        keys: keys.clone(),
        binding_states: keys,
        dead_letters: Arc::new(SqliteIndex::open(for_messages)?),
        queues: Arc::new(SqliteQueues::new(for_messages)),
        pauses: Arc::new(PauseFiles::new(directory)),
        tenants: tenants.clone(),
        signups: tenants.clone(),
        backlogs: tenants.clone(),
        scopes: tenants.clone(),
        bookmarks: tenants.clone(),
        secrets: tenants.clone(),
        logs: tenants.clone(),
        timeline: tenants.clone(),
        usage: tenants.clone(),
        versions: tenants.clone(),
        tokens: tenants,
        cluster: None,
    })
}
