//! The temporary folder of one instance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use pumphouse_protocol::bundle::MAX_PATH_BYTES;

use super::content::{PAGE_BYTES, TemporaryFile};
use super::tree::{self, Entry, FIRST_TEMPORARY_INODE, TMP_INODE, Tree};
use super::{ErrorCode, FILE_MODE, FOLDER_MODE, File, Result};
use crate::memory::InstanceMemory;

/// Maximum number of files and folders. It is low, because renaming a folder moves all its entries,
/// and a call's deadline can't interrupt that.
const MAX_ENTRIES: usize = 1_000;

/// The memory that each file or folder counts as, without its content. It covers the longest path.
const ENTRY_BYTES: u64 = PAGE_BYTES;

/// An instance's `/tmp`. The paths that are passed to its methods must be inside that folder, so
/// they start with `tmp/`.
#[derive(Debug)]
pub(crate) struct TemporaryFolder {
    pub(super) tree: Tree,
    memory: Arc<InstanceMemory>,
    /// The mode of each entry in `tree`, by its inode number.
    pub(super) modes: BTreeMap<u64, u32>,
    /// When each folder's list of entries last changed, by its inode number.
    pub(super) folder_times: BTreeMap<u64, SystemTime>,
    next_inode: u64,
}

impl TemporaryFolder {
    pub(super) fn new(memory: Arc<InstanceMemory>) -> Self {
        Self {
            tree: Tree::new(),
            memory,
            modes: BTreeMap::from([(TMP_INODE, 0o1777)]),
            folder_times: BTreeMap::from([(TMP_INODE, SystemTime::now())]),
            next_inode: FIRST_TEMPORARY_INODE,
        }
    }

    /// Whether less than an eighth of the entries is left.
    pub(super) fn is_nearly_full(&self) -> bool {
        MAX_ENTRIES - self.tree.len() < MAX_ENTRIES / 8
    }

    pub(crate) fn create_folder(&mut self, path: &str) -> Result<()> {
        let inode = self.next_inode;
        self.create(path, Entry::Folder(inode), FOLDER_MODE)?;
        self.folder_times.insert(inode, SystemTime::now());
        Ok(())
    }

    pub(crate) fn create_file(&mut self, path: &str) -> Result<File> {
        let file = TemporaryFile::new(self.next_inode, self.memory.clone());
        let file = File::Temporary(Arc::new(file));
        self.create(path, Entry::File(file.clone()), FILE_MODE)?;
        Ok(file)
    }

    fn create(&mut self, path: &str, entry: Entry, mode: u32) -> Result<()> {
        if self.tree.len() >= MAX_ENTRIES || !self.memory.reserve(ENTRY_BYTES) {
            return Err(ErrorCode::InsufficientSpace);
        }
        self.tree.insert(path, entry).inspect_err(|_| self.memory.release(ENTRY_BYTES))?;
        self.modes.insert(self.next_inode, mode);
        self.next_inode += 1;
        self.touch_folder_of(path)
    }

    fn touch_folder_of(&mut self, path: &str) -> Result<()> {
        let folder = self.tree.get(tree::split(path).0)?;
        self.folder_times.insert(folder.inode(), SystemTime::now());
        Ok(())
    }

    pub(crate) fn remove_file(&mut self, path: &str) -> Result<()> {
        match self.tree.get(path)? {
            Entry::File(_) => self.remove(path),
            Entry::Folder(_) => Err(ErrorCode::IsDirectory),
        }
    }

    pub(crate) fn remove_folder(&mut self, path: &str) -> Result<()> {
        match self.tree.get(path)? {
            Entry::File(_) => Err(ErrorCode::NotDirectory),
            Entry::Folder(_) => self.remove(path),
        }
    }

    fn remove(&mut self, path: &str) -> Result<()> {
        let inode = self.tree.remove(path)?.inode();
        self.modes.remove(&inode);
        self.folder_times.remove(&inode);
        self.memory.release(ENTRY_BYTES);
        self.touch_folder_of(path)
    }

    /// Moves a file or folder. Replaces a file or an empty folder at the destination. Changes
    /// nothing if it fails.
    pub(crate) fn rename(&mut self, from: &str, to: &str) -> Result<()> {
        let moved = self.tree.walk(from)?;
        if from == to {
            return Ok(());
        }
        if to.strip_prefix(from).is_some_and(|rest| rest.starts_with('/')) {
            return Err(ErrorCode::Invalid);
        }
        if moved.iter().any(|(path, _)| path.len() - from.len() + to.len() > MAX_PATH_BYTES) {
            return Err(ErrorCode::NameTooLong);
        }

        let (folder, name) = tree::split(to);
        if self.tree.entries(folder)?.contains_key(name) {
            match self.tree.get(from)? {
                Entry::File(_) => self.remove_file(to)?,
                Entry::Folder(_) => self.remove_folder(to)?,
            }
        }

        for (path, _) in moved.iter().rev() {
            self.tree.remove(path)?;
        }
        for (path, entry) in moved {
            self.tree.insert(&path.replacen(from, to, 1), entry)?;
        }
        self.touch_folder_of(from)?;
        self.touch_folder_of(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(max_pages: u64) -> TemporaryFolder {
        TemporaryFolder::new(Arc::new(InstanceMemory::new(max_pages * PAGE_BYTES)))
    }

    fn paths(folder: &TemporaryFolder) -> Vec<String> {
        folder.tree.walk("tmp").unwrap().into_iter().skip(1).map(|(path, _)| path).collect()
    }

    #[test]
    fn a_file_reads_like_a_list_of_bytes() {
        let file = folder(100).create_file("tmp/a").unwrap();
        let mut expected = Vec::new();
        // Each step writes `length` bytes at `offset`, and then sets the file's size.
        let steps = [(0, 10, 5), (4_090, 9_000, 20_000), (30_000, 1, 4_096), (5_000, 3, 4_095)];
        for (offset, length, size) in steps {
            file.writable().unwrap().write(offset as u64, &vec![7; length]).unwrap();
            expected.resize(expected.len().max(offset + length), 0);
            expected[offset..offset + length].fill(7);
            assert_eq!(file.read(0, u64::MAX).unwrap(), expected);

            file.writable().unwrap().set_size(size as u64).unwrap();
            expected.resize(size, 0);
            assert_eq!(file.read(3, u64::MAX).unwrap(), expected[3..]);
        }
    }

    #[test]
    fn a_removed_file_counts_until_it_is_closed() {
        let mut folder = folder(4);
        let write = |file: &File, pages: usize| file.writable()?.write(0, &vec![1; pages * 4_096]);

        let first = folder.create_file("tmp/first").unwrap();
        assert_eq!(write(&first, 4), Err(ErrorCode::InsufficientSpace));
        assert_eq!((first.size(), write(&first, 3)), (0, Ok(())));
        assert_eq!(folder.create_folder("tmp/more"), Err(ErrorCode::InsufficientSpace));

        folder.remove_file("tmp/first").unwrap();
        let second = folder.create_file("tmp/second").unwrap();
        assert_eq!(write(&second, 1), Err(ErrorCode::InsufficientSpace));
        drop(first);
        assert_eq!(write(&second, 3), Ok(()));
    }

    #[test]
    fn the_number_of_entries_is_limited() {
        let mut folder = folder(10_000);
        let results = (0..).map(|n| folder.create_folder(&format!("tmp/{n}")));
        assert_eq!(results.take_while(Result::is_ok).count(), MAX_ENTRIES);
        assert!(folder.is_nearly_full());
    }

    #[test]
    fn a_rename_moves_everything_or_nothing() {
        let mut folder = folder(100);
        for path in ["tmp/a", "tmp/a/b", "tmp/empty"] {
            folder.create_folder(path).unwrap();
        }
        folder.create_file("tmp/a/b/c").unwrap();
        folder.create_file("tmp/file").unwrap();

        let before = paths(&folder);
        let long = format!("tmp/{}", "x".repeat(MAX_PATH_BYTES - 5));
        for (from, to, error) in [
            ("tmp/a", "tmp/a/b/inside", ErrorCode::Invalid),
            ("tmp/a/b", "tmp/a", ErrorCode::NotEmpty),
            ("tmp/a", "tmp/file", ErrorCode::NotDirectory),
            ("tmp/file", "tmp/empty", ErrorCode::IsDirectory),
            ("tmp/file", "tmp/missing/file", ErrorCode::NoEntry),
            ("tmp/a", &long, ErrorCode::NameTooLong),
        ] {
            assert_eq!(folder.rename(from, to), Err(error), "{from} to {to}");
            assert_eq!(paths(&folder), before);
        }

        folder.rename("tmp/a", "tmp/empty").unwrap();
        folder.rename("tmp/file", "tmp/empty/b/c").unwrap();
        assert_eq!(paths(&folder), ["tmp/empty", "tmp/empty/b", "tmp/empty/b/c"]);
    }
}
