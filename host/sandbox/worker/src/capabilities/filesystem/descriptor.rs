//! Implements the `descriptor` of `wasi:filesystem`, which is a guest's open file or folder. A
//! guest has read-only files that came with its component, and temporary files in memory.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use wasmtime::component::Resource;
use wasmtime_wasi::p2::bindings::filesystem::types::{
    Advice, Descriptor, DescriptorFlags, DescriptorStat, DescriptorType, DirectoryEntryStream,
    ErrorCode, HostDescriptor, MetadataHashValue, NewTimestamp, OpenFlags, PathFlags,
};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, FsResult};

use super::streams::{Reader, Writer};
use super::{Listing, Opened, cast, descriptor_type, identity, stat};
use crate::files::{self, Entry, FileSystem};
use crate::guest::Guest;

type Handle = Resource<Descriptor>;

const READ: DescriptorFlags = DescriptorFlags::READ;
const WRITE: DescriptorFlags = DescriptorFlags::WRITE;

impl Guest {
    fn path_at(&self, folder: &Handle, relative: &str) -> FsResult<String> {
        Ok(self.opened(folder)?.resolve(relative)?)
    }

    /// Finds or creates the entry that `open-at` asks for.
    fn open(&mut self, path: &str, how: OpenFlags, flags: DescriptorFlags) -> files::Result<Entry> {
        let entry = match self.files().get(path) {
            Ok(_) if how.contains(OpenFlags::CREATE | OpenFlags::EXCLUSIVE) => {
                return Err(ErrorCode::Exist);
            }
            Err(ErrorCode::NoEntry) if how.contains(OpenFlags::CREATE) => {
                Entry::File(self.files().writable(path)?.create_file(path)?)
            }
            found => found?.clone(),
        };

        match &entry {
            Entry::Folder(_) if flags.contains(WRITE) => return Err(ErrorCode::IsDirectory),
            Entry::File(_) if how.contains(OpenFlags::DIRECTORY) => {
                return Err(ErrorCode::NotDirectory);
            }
            Entry::File(file) if how.contains(OpenFlags::TRUNCATE) => {
                file.writable()?.set_size(0)?
            }
            Entry::File(file) if flags.contains(WRITE) => drop(file.writable()?),
            _ => {}
        }
        Ok(entry)
    }

    fn writer(
        &mut self,
        file: &Handle,
        offset: Option<u64>,
    ) -> FsResult<Resource<DynOutputStream>> {
        let file = self.opened(file)?.file(WRITE)?.writable()?.clone();
        Ok(self.table.push(Box::new(Writer { file, offset }) as DynOutputStream)?)
    }
}

fn set_modified(files: &mut FileSystem, entry: &Entry, time: NewTimestamp) -> files::Result<()> {
    let time = match time {
        NewTimestamp::NoChange => files.modified(entry),
        NewTimestamp::Now => SystemTime::now(),
        NewTimestamp::Timestamp(time) => {
            let seconds = u32::try_from(time.seconds).map_err(|_| ErrorCode::Overflow)?;
            let nanos = Duration::from_nanos(time.nanoseconds.into());
            UNIX_EPOCH + Duration::from_secs(seconds.into()) + nanos
        }
    };
    files.set_modified(entry, time)
}

impl HostDescriptor for Guest {
    async fn open_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
        how: OpenFlags,
        flags: DescriptorFlags,
    ) -> FsResult<Handle> {
        let path = self.path_at(&folder, &path)?;
        let entry = self.open(&path, how, flags)?;
        Ok(cast(&self.table.push(Opened { path, entry, flags })?))
    }

    fn drop(&mut self, descriptor: Handle) -> wasmtime::Result<()> {
        self.table.delete::<Opened>(cast(&descriptor))?;
        Ok(())
    }

    // Contents

    async fn read(&mut self, file: Handle, length: u64, offset: u64) -> FsResult<(Vec<u8>, bool)> {
        let file = self.opened(&file)?.file(READ)?;
        Ok((file.read(offset, length)?, offset >= file.size()))
    }

    fn read_via_stream(&mut self, file: Handle, offset: u64) -> FsResult<Resource<DynInputStream>> {
        let file = self.opened(&file)?.file(READ)?.clone();
        Ok(self.table.push(Box::new(Reader { file, offset }) as DynInputStream)?)
    }

    async fn write(&mut self, file: Handle, bytes: Vec<u8>, offset: u64) -> FsResult<u64> {
        self.opened(&file)?.file(WRITE)?.writable()?.write(offset, &bytes)?;
        Ok(bytes.len() as u64)
    }

    fn write_via_stream(
        &mut self,
        file: Handle,
        offset: u64,
    ) -> FsResult<Resource<DynOutputStream>> {
        self.writer(&file, Some(offset))
    }

    fn append_via_stream(&mut self, file: Handle) -> FsResult<Resource<DynOutputStream>> {
        self.writer(&file, None)
    }

    async fn set_size(&mut self, file: Handle, size: u64) -> FsResult<()> {
        Ok(self.opened(&file)?.file(WRITE)?.writable()?.set_size(size)?)
    }

    // Folders

    async fn read_directory(&mut self, folder: Handle) -> FsResult<Resource<DirectoryEntryStream>> {
        let folder = self.path_at(&folder, "")?;
        self.files().get(&folder)?;
        Ok(cast(&self.table.push(Listing { folder, previous: String::new() })?))
    }

    async fn create_directory_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        // Report an existing folder as such, even if it is read-only. Functions like `mkdir -p` try
        // to create every folder of a path, and ignore only this error.
        if self.files().get(&path).is_ok() {
            return Err(ErrorCode::Exist.into());
        }
        Ok(self.files().writable(&path)?.create_folder(&path)?)
    }

    async fn remove_directory_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        Ok(self.files().writable(&path)?.remove_folder(&path)?)
    }

    async fn unlink_file_at(&mut self, folder: Handle, path: String) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        Ok(self.files().writable(&path)?.remove_file(&path)?)
    }

    async fn rename_at(
        &mut self,
        from_folder: Handle,
        from: String,
        to_folder: Handle,
        to: String,
    ) -> FsResult<()> {
        let from = self.path_at(&from_folder, &from)?;
        let to = self.path_at(&to_folder, &to)?;
        self.files().writable(&from)?;
        Ok(self.files().writable(&to)?.rename(&from, &to)?)
    }

    // Metadata

    async fn get_flags(&mut self, descriptor: Handle) -> FsResult<DescriptorFlags> {
        Ok(self.opened(&descriptor)?.flags)
    }

    async fn get_type(&mut self, descriptor: Handle) -> FsResult<DescriptorType> {
        Ok(descriptor_type(&self.opened(&descriptor)?.entry))
    }

    async fn stat(&mut self, descriptor: Handle) -> FsResult<DescriptorStat> {
        let entry = self.opened(&descriptor)?.entry.clone();
        Ok(stat(self.files(), &entry))
    }

    async fn stat_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
    ) -> FsResult<DescriptorStat> {
        let path = self.path_at(&folder, &path)?;
        let files = self.files();
        Ok(stat(files, files.get(&path)?))
    }

    async fn metadata_hash(&mut self, descriptor: Handle) -> FsResult<MetadataHashValue> {
        Ok(identity(&self.opened(&descriptor)?.entry))
    }

    async fn metadata_hash_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
    ) -> FsResult<MetadataHashValue> {
        let path = self.path_at(&folder, &path)?;
        Ok(identity(self.files().get(&path)?))
    }

    async fn is_same_object(&mut self, one: Handle, other: Handle) -> wasmtime::Result<bool> {
        let one: &Opened = self.table.get(&cast(&one))?;
        let other: &Opened = self.table.get(&cast(&other))?;
        Ok(one.entry.inode() == other.entry.inode())
    }

    async fn set_times(
        &mut self,
        descriptor: Handle,
        _accessed: NewTimestamp,
        modified: NewTimestamp,
    ) -> FsResult<()> {
        let entry = self.opened(&descriptor)?.entry.clone();
        Ok(set_modified(self.files(), &entry, modified)?)
    }

    async fn set_times_at(
        &mut self,
        folder: Handle,
        _: PathFlags,
        path: String,
        _accessed: NewTimestamp,
        modified: NewTimestamp,
    ) -> FsResult<()> {
        let path = self.path_at(&folder, &path)?;
        let entry = self.files().get(&path)?.clone();
        Ok(set_modified(self.files(), &entry, modified)?)
    }

    // There is no disk to wait for.

    async fn sync(&mut self, _: Handle) -> FsResult<()> {
        Ok(())
    }

    async fn sync_data(&mut self, _: Handle) -> FsResult<()> {
        Ok(())
    }

    async fn advise(&mut self, _: Handle, _: u64, _: u64, _: Advice) -> FsResult<()> {
        Ok(())
    }

    // There are no links.

    async fn readlink_at(&mut self, folder: Handle, path: String) -> FsResult<String> {
        let path = self.path_at(&folder, &path)?;
        self.files().get(&path)?;
        Err(ErrorCode::Invalid.into())
    }

    async fn symlink_at(&mut self, _: Handle, _: String, _: String) -> FsResult<()> {
        Err(ErrorCode::Unsupported.into())
    }

    async fn link_at(
        &mut self,
        _: Handle,
        _: PathFlags,
        _: String,
        _: Handle,
        _: String,
    ) -> FsResult<()> {
        Err(ErrorCode::Unsupported.into())
    }
}
