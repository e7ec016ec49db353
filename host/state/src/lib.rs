//! Remembers which messages were handled, for deduplication (S-5).
//!
//! [`SqliteState`] survives a restart, [`MemoryState`] doesn't. Both implement
//! [`State`](pumphouse_contract::ports::State), and report a message as handled only after its mark was stored.

mod database;
mod memory;
mod sqlite;
mod store;
mod writer;

pub use database::{DATABASE_FILE, StateOpenError};
pub use memory::MemoryState;
pub use sqlite::SqliteState;
