//! Helpers for SQLite files, which both the store and the embedded broker use. Every call blocks.

mod files;
mod schema;
mod space;

pub use files::{OpenFiles, file_size, wal_path};
pub use schema::{Migration, Schema, SchemaMismatch};
pub use space::{Reserve, free_bytes};
