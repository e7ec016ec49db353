//! The errors of the store's SQLite files, with advice for operators.

use std::path::{Path, PathBuf};

use pumphouse_contract::store::StoreError;
use pumphouse_disk::SchemaMismatch;
use rusqlite::ffi;

/// Why the store couldn't be opened.
#[derive(Debug, thiserror::Error)]
pub enum StoreOpenError {
    /// The directory can't be created or written.
    #[error("state folder {} can't be used", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// The file can't be opened or is damaged.
    #[error("store {} can't be opened{}", path.display(), remedy(source))]
    Database {
        /// The file.
        path: PathBuf,
        /// SQLite's error.
        source: rusqlite::Error,
    },
    /// Another program or another version of Pumphouse wrote the file.
    #[error("store {}: {mismatch}", path.display())]
    Schema {
        /// The file.
        path: PathBuf,
        /// How it differs.
        mismatch: SchemaMismatch,
    },
    /// The writer thread can't be started.
    #[error("the thread of store {} can't be started", path.display())]
    Thread {
        /// The file.
        path: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
}

impl StoreOpenError {
    /// The cause without the path, for errors that already name the file.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Database { source, .. } => describe(source),
            Self::Directory { source, .. } | Self::Thread { source, .. } => source.to_string(),
            Self::Schema { mismatch, .. } => mismatch.to_string(),
        }
    }
}

/// The error with advice on how to fix it.
pub(crate) fn describe(error: &rusqlite::Error) -> String {
    format!("{error}{}", remedy(error))
}

/// Whether the file is damaged. Only replacing or deleting it helps then.
pub(crate) fn is_corruption(error: &rusqlite::Error) -> bool {
    matches!(
        error.sqlite_error_code(),
        Some(ffi::ErrorCode::DatabaseCorrupt | ffi::ErrorCode::NotADatabase)
    )
}

fn remedy(error: &rusqlite::Error) -> &'static str {
    if is_corruption(error) { "; replace the damaged file with a backup, or delete it" } else { "" }
}

pub(crate) fn failure(path: &Path, text: String) -> StoreError {
    StoreError { location: path.display().to_string(), text }
}
