//! Inspects the files of a SQLite database through the file system, without opening the database.

use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// A device and an inode.
type FileId = (u64, u64);

/// The files that a connection has opened. If someone deletes, empties or replaces them, SQLite
/// doesn't notice, and loses everything that it writes afterwards.
#[derive(Debug)]
pub struct OpenFiles {
    path: PathBuf,
    database: Option<FileId>,
    wal: Option<FileId>,
}

impl OpenFiles {
    /// Remembers the database that is at `path` now, and its write-ahead log.
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned(), database: read_id(path), wal: read_id(&wal_path(path)) }
    }

    /// The path of the database.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the path now leads to another file, or to none.
    pub fn is_replaced(&self) -> bool {
        read_id(&self.path) != self.database
    }

    /// Whether the database was neither replaced nor emptied.
    pub fn is_in_place(&self) -> bool {
        fs::metadata(&self.path)
            .is_ok_and(|file| file.len() > 0 && Some(id(&file)) == self.database)
    }

    /// Removes the write-ahead log of a database that was deleted or replaced, because SQLite would
    /// apply the old log to the new database. If the log was replaced too, it stays.
    pub fn remove_wal(&mut self) {
        let wal = wal_path(&self.path);
        if self.wal.take_if(|ours| read_id(&wal) == Some(*ours)).is_some()
            && let Err(error) = fs::remove_file(&wal)
        {
            tracing::warn!(path = %wal.display(), %error, "log of a lost database not removed");
        }
    }
}

/// The size in bytes. 0 if the file is missing.
pub fn file_size(path: &Path) -> usize {
    fs::metadata(path).map_or(0, |file| usize::try_from(file.len()).unwrap_or(usize::MAX))
}

/// The path of a database's write-ahead log.
pub fn wal_path(database: &Path) -> PathBuf {
    let mut path = database.as_os_str().to_owned();
    path.push("-wal");
    path.into()
}

fn id(file: &Metadata) -> FileId {
    (file.dev(), file.ino())
}

fn read_id(path: &Path) -> Option<FileId> {
    fs::metadata(path).ok().as_ref().map(id)
}
