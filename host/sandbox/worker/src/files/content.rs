//! The content of one file that a handler sees. A file that came with the component is a part of a
//! tar archive, and a temporary file consists of pages in memory.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::Mutex;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;

use crate::memory::InstanceMemory;

pub(super) const PAGE_BYTES: u64 = 4_096;

/// Maximum size of a temporary file. This matters only for a file with holes, because the written
/// pages count towards the instance's memory limit.
const MAX_FILE_BYTES: u64 = 1 << 32;

/// The most that one read returns, because a call's deadline can't interrupt a read.
const MAX_READ_BYTES: usize = 64 * 1024;

pub(crate) type Result<T> = std::result::Result<T, ErrorCode>;

/// A file's content. It stays readable after the file is removed.
#[derive(Debug, Clone)]
pub(crate) enum File {
    Bundled(BundledFile),
    Temporary(Arc<TemporaryFile>),
}

impl File {
    pub(crate) fn size(&self) -> u64 {
        match self {
            Self::Bundled(file) => file.size,
            Self::Temporary(file) => file.size(),
        }
    }

    pub(super) fn inode(&self) -> u64 {
        match self {
            Self::Bundled(file) => file.offset,
            Self::Temporary(file) => file.inode,
        }
    }

    /// Reads up to `max_bytes`, and may return fewer. The result is empty at the end of the file.
    pub(crate) fn read(&self, offset: u64, max_bytes: u64) -> Result<Vec<u8>> {
        let length = self.size().saturating_sub(offset).min(max_bytes).min(MAX_READ_BYTES as u64);
        let mut bytes = vec![0; length as usize];
        match self {
            _ if length == 0 => {}
            Self::Bundled(file) => file.read(offset, &mut bytes).map_err(|_| ErrorCode::Io)?,
            Self::Temporary(file) => file.read(offset, &mut bytes),
        }
        Ok(bytes)
    }

    pub(crate) fn writable(&self) -> Result<&Arc<TemporaryFile>> {
        match self {
            Self::Bundled(_) => Err(ErrorCode::ReadOnly),
            Self::Temporary(file) => Ok(file),
        }
    }
}

/// A file's place in its archive.
#[derive(Debug, Clone)]
pub(crate) struct BundledFile {
    pub(super) archive: Arc<std::fs::File>,
    pub(super) offset: u64,
    pub(super) size: u64,
}

impl BundledFile {
    /// Fills `bytes` from this offset. The range must be within the file.
    pub(super) fn read(&self, offset: u64, bytes: &mut [u8]) -> io::Result<()> {
        self.archive.read_exact_at(bytes, self.offset + offset)
    }
}

/// A file in memory. Its pages count towards the instance's memory until it is dropped.
#[derive(Debug)]
pub(crate) struct TemporaryFile {
    inode: u64,
    memory: Arc<InstanceMemory>,
    content: Mutex<Content>,
}

#[derive(Debug)]
struct Content {
    /// The pages that were written, by their number. Missing pages and bytes after `size` are
    /// zeros. Unlike one buffer, pages needn't be copied when the file grows.
    pages: BTreeMap<u64, Box<[u8; PAGE_BYTES as usize]>>,
    size: u64,
    modified: SystemTime,
}

impl TemporaryFile {
    pub(super) fn new(inode: u64, memory: Arc<InstanceMemory>) -> Self {
        let content = Content { pages: BTreeMap::new(), size: 0, modified: SystemTime::now() };
        Self { inode, memory, content: Mutex::new(content) }
    }

    pub(crate) fn size(&self) -> u64 {
        self.content.lock().size
    }

    pub(crate) fn modified(&self) -> SystemTime {
        self.content.lock().modified
    }

    pub(crate) fn set_modified(&self, time: SystemTime) {
        self.content.lock().modified = time;
    }

    /// Copies the content at this offset into `bytes`. They must be all zero, because missing pages
    /// are skipped.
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
