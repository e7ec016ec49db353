//! The files that a guest sees. None of them is a file of the host's machine.
//!
//! `/` holds the read-only files that were bundled with the component. `/tmp` belongs to one
//! instance, lives in memory, and counts towards the instance's memory limit. There are no links.
//!
//! A path here has no slash at either end, and the root's path is empty.

mod bundle;
mod content;
mod temporary;
mod tree;

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use pumphouse_protocol::bundle::TEMPORARY;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;

use crate::memory::InstanceMemory;
use temporary::TemporaryFolder;

pub(crate) use bundle::Bundle;
pub(crate) use content::{File, Result, TemporaryFile};
pub(crate) use pumphouse_protocol::bundle::is_temporary;
pub(crate) use tree::{Entry, resolve};

/// The modes that entries start with, as under the usual umask of 022.
const FILE_MODE: u32 = 0o644;
const FOLDER_MODE: u32 = 0o755;

/// The time of the bundle's files and folders: the start of 2000. It isn't 1970, because a handler
/// may put them into a zip file, which can't store times before 1980.
const BUNDLE_TIME: Duration = Duration::from_secs(946_684_800);

/// All files of one instance.
#[derive(Debug)]
pub(crate) struct FileSystem {
    bundle: Arc<Bundle>,
    temporary: TemporaryFolder,
}

impl FileSystem {
    pub(crate) fn new(bundle: Arc<Bundle>, memory: Arc<InstanceMemory>) -> Self {
        Self { bundle, temporary: TemporaryFolder::new(memory) }
    }

    pub(crate) fn get(&self, path: &str) -> Result<&Entry> {
        self.tree(path).get(path)
    }

    /// Returns the entry of a folder that follows `previous` in the order of names. An empty
    /// `previous` gives the first entry.
    pub(crate) fn next_entry(&self, folder: &str, previous: &str) -> Option<(&str, &Entry)> {
        self.tree(folder).next_entry(folder, previous)
    }

    /// Returns the temporary folder, if the path is inside it. Nothing else can be changed.
    pub(crate) fn writable(&mut self, path: &str) -> Result<&mut TemporaryFolder> {
        if is_temporary(path) && path != TEMPORARY {
            Ok(&mut self.temporary)
        } else {
            Err(ErrorCode::ReadOnly)
        }
    }

    /// The permission bits of a file or folder. Nothing enforces them, as for root on Linux.
    pub(crate) fn mode(&self, inode: u64) -> u32 {
        match inode {
            _ if let Some(mode) = self.temporary.modes.get(&inode) => *mode,
            tree::ROOT_INODE..tree::FIRST_TEMPORARY_INODE => FOLDER_MODE,
            _ => FILE_MODE,
        }
    }

    /// Returns false for the bundle's files and folders. A removed file keeps no mode.
    pub(crate) fn set_mode(&mut self, inode: u64, mode: u32) -> bool {
        let stored = self.temporary.modes.get_mut(&inode).map(|stored| *stored = mode & 0o7777);
        stored.is_some() || inode >= tree::FIRST_TEMPORARY_INODE
    }

    /// When a file's content, or a folder's list of entries, last changed.
    pub(crate) fn modified(&self, entry: &Entry) -> SystemTime {
        let time = match entry {
            Entry::Folder(inode) => self.temporary.folder_times.get(inode).copied(),
            Entry::File(File::Temporary(file)) => Some(file.modified()),
            Entry::File(File::Bundled(_)) => None,
        };
        time.unwrap_or(UNIX_EPOCH + BUNDLE_TIME)
    }

    pub(crate) fn set_modified(&mut self, entry: &Entry, time: SystemTime) -> Result<()> {
        match entry {
            Entry::File(file) => file.writable()?.set_modified(time),
            Entry::Folder(inode) => {
                *self.temporary.folder_times.get_mut(inode).ok_or(ErrorCode::ReadOnly)? = time;
            }
        }
        Ok(())
    }

    /// Whether the temporary folder will soon refuse more files.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.temporary.is_nearly_full()
    }

    fn tree(&self, path: &str) -> &tree::Tree {
        if is_temporary(path) { &self.temporary.tree } else { &self.bundle.tree }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mode_follows_its_entry_until_that_is_removed() {
        let mut files = FileSystem::new(Bundle::empty(), Arc::new(InstanceMemory::new(1 << 20)));
        let inode = |files: &FileSystem, path| files.get(path).unwrap().inode();
        files.temporary.create_folder("tmp/a").unwrap();
        files.temporary.create_folder("tmp/a/b").unwrap();
        assert!(files.set_mode(inode(&files, "tmp/a/b"), 0o700));

        files.temporary.rename("tmp/a", "tmp/c").unwrap();
        let moved = inode(&files, "tmp/c/b");
        assert_eq!((files.mode(inode(&files, "tmp/c")), files.mode(moved)), (0o755, 0o700));

        files.temporary.remove_folder("tmp/c/b").unwrap();
        assert!(files.set_mode(moved, 0o700) && files.set_mode(inode(&files, "tmp"), 0o700));
        assert!(!files.set_mode(inode(&files, ""), 0o700));
        assert_eq!(files.temporary.modes.len(), 2);
    }
}
