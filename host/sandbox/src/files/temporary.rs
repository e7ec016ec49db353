//! The temporary folder of one instance.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;

use super::tree::{self, Entry, MAX_PATH_BYTES, Tree};
use super::{ErrorCode, File, Result};
use crate::memory::MemoryBudget;

/// Renaming a folder moves all its entries, and a tick can't interrupt that.
const MAX_ENTRIES: usize = 1_000;

const PAGE_BYTES: u64 = 4_096;
/// What a file or folder counts without its content. It covers the longest path.
const ENTRY_BYTES: u64 = PAGE_BYTES;
/// Only limits the holes of a file. Its content is limited by the instance's memory.
const MAX_FILE_BYTES: u64 = 1 << 32;

/// All paths must be inside the folder.
#[derive(Debug)]
pub(crate) struct TemporaryFolder {
    pub(super) tree: Tree,
    memory: Arc<MemoryBudget>,
    created_files: u64,
}

impl TemporaryFolder {
    pub(super) fn new(memory: Arc<MemoryBudget>) -> Self {
        Self { tree: Tree::new(), memory, created_files: 0 }
    }

    /// Whether less than an eighth of the entries is left.
    pub(super) fn is_nearly_full(&self) -> bool {
        MAX_ENTRIES - self.tree.len() < MAX_ENTRIES / 8
    }

    pub(crate) fn create_folder(&mut self, path: &str) -> Result<()> {
        self.create(path, Entry::Folder)
    }

    pub(crate) fn create_file(&mut self, path: &str) -> Result<File> {
        self.created_files += 1;
        let content = Content { pages: BTreeMap::new(), size: 0, modified: SystemTime::now() };
        let file = File::Temporary(Arc::new(TemporaryFile {
            number: self.created_files,
            memory: self.memory.clone(),
            content: Mutex::new(content),
        }));
        self.create(path, Entry::File(file.clone()))?;
        Ok(file)
    }

    fn create(&mut self, path: &str, entry: Entry) -> Result<()> {
        if self.tree.len() >= MAX_ENTRIES || !self.memory.reserve(ENTRY_BYTES) {
            return Err(ErrorCode::InsufficientSpace);
        }
        self.tree.insert(path, entry).inspect_err(|_| self.memory.release(ENTRY_BYTES))
    }

    pub(crate) fn remove_file(&mut self, path: &str) -> Result<()> {
        match self.tree.get(path)? {
            Entry::File(_) => self.remove(path),
            Entry::Folder => Err(ErrorCode::IsDirectory),
        }
    }

    pub(crate) fn remove_folder(&mut self, path: &str) -> Result<()> {
        match self.tree.get(path)? {
            Entry::File(_) => Err(ErrorCode::NotDirectory),
            Entry::Folder => self.remove(path),
        }
    }

    fn remove(&mut self, path: &str) -> Result<()> {
        self.tree.remove(path)?;
        self.memory.release(ENTRY_BYTES);
        Ok(())
    }

    /// Replaces a file or an empty folder at the destination. Changes nothing if it fails.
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
                Entry::Folder => self.remove_folder(to)?,
            }
        }

        for (path, _) in moved.iter().rev() {
            self.tree.remove(path)?;
        }
        for (path, entry) in moved {
            self.tree.insert(&path.replacen(from, to, 1), entry)?;
        }
        Ok(())
    }
}

/// A file in memory. Its pages count towards the instance's memory until it is dropped.
#[derive(Debug)]
pub(crate) struct TemporaryFile {
    pub(super) number: u64,
    memory: Arc<MemoryBudget>,
    content: Mutex<Content>,
}

#[derive(Debug)]
struct Content {
    /// By their number. Missing pages and bytes after `size` are zeros. With pages, a growing file
    /// is never copied.
    pages: BTreeMap<u64, Box<[u8; PAGE_BYTES as usize]>>,
    size: u64,
    modified: SystemTime,
}

impl TemporaryFile {
    pub(crate) fn size(&self) -> u64 {
        self.content.lock().size
    }

    pub(crate) fn modified(&self) -> SystemTime {
        self.content.lock().modified
    }

    pub(crate) fn set_modified(&self, time: SystemTime) {
        self.content.lock().modified = time;
    }

    /// Copies the content into bytes that are all zero.
    pub(super) fn read(&self, offset: u64, mut bytes: &mut [u8]) {
        let content = self.content.lock();
        for (number, range) in pages(offset, bytes.len()) {
            let part = bytes.split_off_mut(..range.len()).unwrap_or_default();
            if let Some(source) = content.pages.get(&number).and_then(|page| page.get(range)) {
                part.copy_from_slice(source);
            }
        }
    }

    /// Writes all bytes or none.
    pub(crate) fn write(&self, offset: u64, mut bytes: &[u8]) -> Result<()> {
        let end = offset.saturating_add(bytes.len() as u64);
        if end > MAX_FILE_BYTES {
            return Err(ErrorCode::FileTooLarge);
        }
        if bytes.is_empty() {
            return Ok(());
        }

        let mut content = self.content.lock();
        let missing = pages(offset, bytes.len()).filter(|(n, _)| !content.pages.contains_key(n));
        if !self.memory.reserve(missing.count() as u64 * PAGE_BYTES) {
            return Err(ErrorCode::InsufficientSpace);
        }

        for (number, range) in pages(offset, bytes.len()) {
            let part = bytes.split_off(..range.len()).unwrap_or_default();
            let page = content.pages.entry(number).or_insert_with(|| Box::new([0; _]));
            if let Some(destination) = page.get_mut(range) {
                destination.copy_from_slice(part);
            }
        }
        content.size = content.size.max(end);
        content.modified = SystemTime::now();
        Ok(())
    }

    pub(crate) fn set_size(&self, size: u64) -> Result<()> {
        if size > MAX_FILE_BYTES {
            return Err(ErrorCode::FileTooLarge);
        }

        let mut content = self.content.lock();
        let removed = content.pages.split_off(&size.div_ceil(PAGE_BYTES));
        self.memory.release(removed.len() as u64 * PAGE_BYTES);
        if let Some(last) = content.pages.get_mut(&(size / PAGE_BYTES)) {
            last.get_mut((size % PAGE_BYTES) as usize..).unwrap_or_default().fill(0);
        }

        content.size = size;
        content.modified = SystemTime::now();
        Ok(())
    }
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        self.memory.release(self.content.get_mut().pages.len() as u64 * PAGE_BYTES);
    }
}

/// Splits a part of a file into the numbers of its pages, each with the range in that page.
fn pages(offset: u64, length: usize) -> impl Iterator<Item = (u64, std::ops::Range<usize>)> {
    let end = offset + length as u64;
    (offset / PAGE_BYTES..end.div_ceil(PAGE_BYTES)).map(move |number| {
        let start = number * PAGE_BYTES;
        (number, offset.saturating_sub(start) as usize..(end - start).min(PAGE_BYTES) as usize)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(max_pages: u64) -> TemporaryFolder {
        TemporaryFolder::new(Arc::new(MemoryBudget::new(max_pages * PAGE_BYTES)))
    }

    fn paths(folder: &TemporaryFolder) -> Vec<String> {
        folder.tree.walk("tmp").unwrap().into_iter().skip(1).map(|(path, _)| path).collect()
    }

    #[test]
    fn a_file_reads_like_a_list_of_bytes() {
        let file = folder(100).create_file("tmp/a").unwrap();
        let mut expected = Vec::new();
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
