//! Errors of the broker itself. Errors about a single message are defined with the traits
//! `Source` and `Sink`.

use std::path::PathBuf;
use std::sync::Arc;

use pumphouse_disk::SchemaMismatch;

pub(crate) const NO_SUCH_QUEUE: &str = "no queue has that name";

/// Why the broker couldn't be opened, or a queue couldn't be created.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// Another host uses the directory.
    #[error(
        "state folder {} is in use by another host{}: stop it, or use another folder",
        directory.display(),
        pid.map(|pid| format!(" (process {pid})")).unwrap_or_default()
    )]
    InUse {
        /// The directory.
        directory: PathBuf,
        /// The other host's process id, if known.
        pid: Option<u32>,
    },
    /// The directory can't be created, read or written.
    #[error("state folder {} can't be used", directory.display())]
    Directory {
        /// The directory.
        directory: PathBuf,
        /// The system's error.
        source: std::io::Error,
    },
    /// Another program or another version of Pumphouse wrote the file.
    #[error("broker file {}: {mismatch}", path.display())]
    Schema {
        /// The file.
        path: PathBuf,
        /// How it differs.
        mismatch: SchemaMismatch,
    },
    /// The database can't be opened or read.
    #[error("broker file {} can't be opened", path.display())]
    Open {
        /// The database.
        path: PathBuf,
        /// SQLite's error.
        source: rusqlite::Error,
    },
    /// The broker refused an operation.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The name isn't valid for a queue.
    #[error("invalid queue name {0:?}: {1}")]
    InvalidName(String, &'static str),
}

/// Why the broker refused an operation. No part of the operation was applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StorageError {
    /// The disk is full. Callers can try again when there is space.
    #[error("the disk of broker file {0} is full: free some space; no confirmed message is lost")]
    DiskFull(Arc<str>),
    /// A queue has used its share of the disk, which is a third of the space that the other queues
    /// leave free.
    #[error("the queue and its dead letters have used their share of the broker's disk")]
    DiskShareUsed,
    /// A queue has used its share of the maximum number of messages.
    #[error("the queue and its dead letters have used their share of the broker's {0} messages")]
    MessageShareUsed(usize),
    /// A queue has used its share of the bytes in memory.
    #[error("the queue and its dead letters have used their share of the broker's {0} bytes")]
    MemoryShareUsed(usize),
    /// A write failed, so the state of the disk is unknown. The database must be opened again to read
    /// it.
    #[error("broker file {0} failed and is unavailable until the host is restarted: {1}")]
    Failed(Arc<str>, Arc<str>),
    /// The queue can't be purged at this moment.
    #[error("the queue is in use")]
    QueueInUse,
    /// The broker is closed.
    #[error("the broker is closed")]
    Closed,
}

impl StorageError {
    /// Whether the operation can succeed once there is more space.
    pub(crate) fn is_full(&self) -> bool {
        !matches!(self, Self::Failed(..) | Self::QueueInUse | Self::Closed)
    }
}
