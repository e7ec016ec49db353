//! Remembers where a consumer group was, in case its broker loses it.

use std::future::ready;

use parking_lot::Mutex;
use pumphouse_contract::ports::BoxFuture;

use crate::ProvisionError;

/// The position that a group with `start = "latest"` had when a host last opened it, as a text that
/// only its broker's code understands.
///
/// A broker can't tell a lost group from a new one. Without a bookmark, the lost group would start
/// at the end again, and skip the messages that waited for it.
pub trait Bookmark: Send + Sync {
    /// `None` if no host has opened the group yet. Call this only if the broker has no position, so
    /// that other starts don't depend on the host's store.
    ///
    /// # Errors
    /// The store is unavailable.
    fn read(&self) -> BoxFuture<'_, Result<Option<String>, ProvisionError>>;

    /// Replaces the position. A failure doesn't stop the start, and the next start tries again.
    fn save(&self, position: String) -> BoxFuture<'_, ()>;
}

/// A bookmark that isn't stored, for opening a source without a host.
#[derive(Debug, Default)]
pub struct MemoryBookmark(Mutex<Option<String>>);

impl Bookmark for MemoryBookmark {
    fn read(&self) -> BoxFuture<'_, Result<Option<String>, ProvisionError>> {
        Box::pin(ready(Ok(self.0.lock().clone())))
    }

    fn save(&self, position: String) -> BoxFuture<'_, ()> {
        *self.0.lock() = Some(position);
        Box::pin(ready(()))
    }
}
