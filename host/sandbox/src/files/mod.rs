//! The files that a guest sees. None of them is a file of the host's machine.
//!
//! `/` holds the read-only files that were bundled with the component. `/tmp` belongs to one
//! instance, lives in memory, and counts towards the instance's memory limit. There are no links.
//!
//! A path here has no slash at either end, and the root's path is empty.

mod bundle;
mod temporary;
mod tree;

use std::sync::Arc;

use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;

use crate::memory::MemoryBudget;
use bundle::BundledFile;
use temporary::TemporaryFolder;

pub(crate) use bundle::{Bundle, split};
pub use bundle::{BundleIndex, FILES_SECTION};
pub(crate) use temporary::TemporaryFile;
pub(crate) use tree::{Entry, resolve};

const TEMPORARY: &str = "tmp";

/// The most that one read returns, because a tick can't interrupt it.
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

    /// Differs from that of every other file that the instance can reach.
    pub(crate) fn id(&self) -> u64 {
        match self {
            Self::Bundled(file) => file.offset,
            // Offsets in a bundle never reach the highest bit.
            Self::Temporary(file) => file.number | 1 << 63,
        }
    }

    /// May return fewer bytes than requested. Returns none at the end of the file.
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

/// All files of one instance.
#[derive(Debug)]
pub(crate) struct FileSystem {
    bundle: Arc<Bundle>,
    temporary: TemporaryFolder,
}

impl FileSystem {
    pub(crate) fn new(bundle: Arc<Bundle>, memory: Arc<MemoryBudget>) -> Self {
        Self { bundle, temporary: TemporaryFolder::new(memory) }
    }

    pub(crate) fn get(&self, path: &str) -> Result<&Entry> {
        self.tree(path).get(path)
    }

    /// Returns the entry of a folder that follows `previous` in the order of names.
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

    /// Whether the temporary folder will soon refuse more files.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.temporary.is_nearly_full()
    }

    fn tree(&self, path: &str) -> &tree::Tree {
        if is_temporary(path) { &self.temporary.tree } else { &self.bundle.tree }
    }
}

/// Whether this is the temporary folder, or something in it.
pub(crate) fn is_temporary(path: &str) -> bool {
    path.split('/').next() == Some(TEMPORARY)
}
