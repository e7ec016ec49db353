//! `wasi:filesystem`, on the files of [`crate::files`] instead of the machine's.
//!
//! This replaces the engine's implementation, but uses its bindings. So a handle's Rust type is the
//! engine's, such as `Descriptor`, while the resource table holds our own type, such as `Opened`.
//! `cast` converts between the two.

mod descriptor;
mod streams;

use std::time::UNIX_EPOCH;

use pumphouse_protocol::common::truncate_to_millis;
use wasmtime::component::{HasSelf, Linker, Resource};
use wasmtime_wasi::p2::bindings::clocks::wall_clock::Datetime;
use wasmtime_wasi::p2::bindings::filesystem::preopens;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    self, Descriptor, DescriptorFlags, DescriptorStat, DescriptorType, DirectoryEntry,
    DirectoryEntryStream, ErrorCode, MetadataHashValue,
};
use wasmtime_wasi::p2::{FsError, FsResult};

use super::{Capability, Versions};
use crate::files::{self, Entry, File, FileSystem};
use crate::guest::Guest;

pub(super) const CAPABILITY: Capability =
    Capability { names: &["wasi:filesystem"], versions: Versions::Wasi, grant: None, link };

fn link(linker: &mut Linker<Guest>) -> wasmtime::Result<()> {
    linker.allow_shadowing(true);
    types::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call)?;
    preopens::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call)?;
    linker.allow_shadowing(false);
    Ok(())
}

/// The open file or folder that a descriptor refers to.
struct Opened {
    /// The path when it was opened.
    path: String,
    entry: Entry,
    flags: DescriptorFlags,
}

impl Opened {
    /// Returns the file, if it was opened with this access.
    fn file(&self, access: DescriptorFlags) -> files::Result<&File> {
        match &self.entry {
            Entry::Folder(_) => Err(ErrorCode::IsDirectory),
            Entry::File(file) if self.flags.contains(access) => Ok(file),
            Entry::File(_) => Err(ErrorCode::BadDescriptor),
        }
    }

    /// Applies a relative path, if this is a folder.
    fn resolve(&self, relative: &str) -> files::Result<String> {
        match self.entry {
            Entry::Folder(_) => files::resolve(&self.path, relative),
            Entry::File(_) => Err(ErrorCode::NotDirectory),
        }
    }
}

/// A position in a folder's entries.
struct Listing {
    folder: String,
    previous: String,
}

/// Changes the type of a handle. The table checks the real type at each access.
fn cast<From: 'static, To: 'static>(handle: &Resource<From>) -> Resource<To> {
    if handle.owned() {
        Resource::new_own(handle.rep())
    } else {
        Resource::new_borrow(handle.rep())
    }
}

impl Guest {
    pub(super) fn files(&mut self) -> &mut FileSystem {
        let (services, memory) = (&self.log.services, &self.limiter.memory);
        let create = || Box::new(FileSystem::new(services.bundle.clone(), memory.clone()));
        self.files.get_or_insert_with(create)
    }

    fn opened(&self, descriptor: &Resource<Descriptor>) -> FsResult<&Opened> {
        Ok(self.table.get(&cast::<_, Opened>(descriptor))?)
    }
}

impl preopens::Host for Guest {
    fn get_directories(&mut self) -> wasmtime::Result<Vec<(Resource<Descriptor>, String)>> {
        let flags = DescriptorFlags::READ | DescriptorFlags::MUTATE_DIRECTORY;
        let root = self.table.push(Opened { path: String::new(), entry: Entry::ROOT, flags })?;
        Ok(vec![(cast(&root), "/".to_owned())])
    }
}

impl types::Host for Guest {
    fn convert_error_code(&mut self, error: FsError) -> wasmtime::Result<ErrorCode> {
        error.downcast()
    }

    fn filesystem_error_code(
        &mut self,
        error: Resource<wasmtime::Error>,
    ) -> wasmtime::Result<Option<ErrorCode>> {
        Ok(self.table.get(&error)?.downcast_ref::<ErrorCode>().copied())
    }
}

impl types::HostDirectoryEntryStream for Guest {
    async fn read_directory_entry(
        &mut self,
        stream: Resource<DirectoryEntryStream>,
    ) -> FsResult<Option<DirectoryEntry>> {
        let listing: &mut Listing = self.table.get_mut(&cast(&stream))?;
        let files = self.files.as_ref();
        let next = files.and_then(|files| files.next_entry(&listing.folder, &listing.previous));
        let Some((name, entry)) = next else { return Ok(None) };

        name.clone_into(&mut listing.previous);
        Ok(Some(DirectoryEntry { type_: descriptor_type(entry), name: name.to_owned() }))
    }

    fn drop(&mut self, stream: Resource<DirectoryEntryStream>) -> wasmtime::Result<()> {
        self.table.delete::<Listing>(cast(&stream))?;
        Ok(())
    }
}

fn descriptor_type(entry: &Entry) -> DescriptorType {
    match entry {
        Entry::Folder(_) => DescriptorType::Directory,
        Entry::File(_) => DescriptorType::RegularFile,
    }
}

fn stat(files: &FileSystem, entry: &Entry) -> DescriptorStat {
    let size = match entry {
        Entry::Folder(_) => 0,
        Entry::File(file) => file.size(),
    };
    let modified = files.modified(entry).duration_since(UNIX_EPOCH).unwrap_or_default();

    // The guest's clocks have whole milliseconds, so that it can't time the processor's caches. A
    // file's time must not give it a finer clock.
    let modified = truncate_to_millis(modified);
    let time = Some(Datetime { seconds: modified.as_secs(), nanoseconds: modified.subsec_nanos() });
    DescriptorStat {
        type_: descriptor_type(entry),
        link_count: 1,
        size,
        data_access_timestamp: time,
        data_modification_timestamp: time,
        status_change_timestamp: time,
    }
}

/// Guests use the lower part as the inode number.
fn identity(entry: &Entry) -> MetadataHashValue {
    MetadataHashValue { lower: entry.inode(), upper: 0 }
}
