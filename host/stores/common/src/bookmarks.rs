//! The positions of consumer groups, for a broker that loses a group.

use pumphouse_contract::store::StoreResult;

/// Keeps one position for each group. Only its broker's code understands a position's text.
pub trait Bookmarks: Send + Sync {
    /// The position that was saved last. `group` also names the broker and the source.
    fn read(&self, group: String) -> StoreResult<'_, Option<String>>;

    /// Adds or replaces a position.
    fn save(&self, group: String, position: String) -> StoreResult<'_, ()>;
}
