//! What the SQLite files of the store and of the embedded broker have in common. Every call blocks.

mod files;
mod schema;
mod space;

pub use files::{OpenFiles, file_size, wal_path};
pub use schema::{Schema, SchemaMismatch};
pub use space::{Reserve, free_bytes};
