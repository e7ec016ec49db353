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

use pumphouse_protocol::bundle::TEMPORARY;
use wasmtime_wasi::p2::bindings::filesystem::types::ErrorCode;

use crate::memory::InstanceMemory;
use temporary::TemporaryFolder;

pub(crate) use bundle::Bundle;
pub(crate) use content::{File, Result, TemporaryFile};
pub(crate) use pumphouse_protocol::bundle::is_temporary;
pub(crate) use tree::{Entry, resolve};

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

    /// Whether the temporary folder will soon refuse more files.
    pub(crate) fn is_nearly_full(&self) -> bool {
        self.temporary.is_nearly_full()
    }

    fn tree(&self, path: &str) -> &tree::Tree {
        if is_temporary(path) { &self.temporary.tree } else { &self.bundle.tree }
    }
}
