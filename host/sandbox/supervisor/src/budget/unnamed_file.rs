//! Files that only the host can change. They hold compiled code and bundled files, which the host
//! passes to worker processes.

use std::fs::{File, Permissions};
use std::io::{self, Seek as _, Write};
use std::os::fd::{AsFd, AsRawFd as _, BorrowedFd};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::{Arc, Once};

use pumphouse_protocol::common::OPEN_FILES;

use super::tenant::TenantBudget;
use crate::os::is_in_memory;

/// `ST_NOEXEC`, the flag of a file system whose files can't be mapped as code.
const LINUX_NOEXEC: u64 = 8;
/// The most that one write accepts. For a file in memory, the tenant's limit is checked only after
/// each write, so a large write could exceed it by far.
const MAX_WRITE_BYTES: usize = 1024 * 1024;

/// A file that has no name, so only its descriptor leads to it.
///
/// If a write fails, the file moves to memory, because a full disk must not stop a deployment. A
/// file in memory counts towards its tenant's memory until it is dropped.
#[derive(Debug)]
pub(crate) struct UnnamedFile {
    file: File,
    budget: Arc<TenantBudget>,
    is_in_memory: bool,
    counted_bytes: u64,
}

impl UnnamedFile {
    pub(crate) fn new(folder: Option<&Path>, budget: &Arc<TenantBudget>) -> io::Result<Self> {
        let file = match folder.map(tempfile::tempfile_in) {
            Some(Ok(file)) => {
                file.set_permissions(Permissions::from_mode(0o600))?;
                file
            }
            Some(Err(_)) | None => memory_file()?,
        };
        Ok(Self {
            is_in_memory: is_in_memory(&file),
            file,
            budget: budget.clone(),
            counted_bytes: 0,
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.file.metadata().map_or(0, |metadata| metadata.len())
    }

    /// Returns the file, ready to be read from its start.
    pub(crate) fn rewound(&mut self) -> io::Result<&File> {
        self.file.rewind()?;
        Ok(&self.file)
    }

    /// Makes sure that a worker can map the file as code. If its disk is mounted with `noexec`,
    /// moves it to memory.
    pub(crate) fn make_executable(&mut self) -> io::Result<()> {
        static WARNED: Once = Once::new();

        if !cfg!(target_os = "linux")
            || rustix::fs::fstatvfs(&self.file)?.f_flag.bits() & LINUX_NOEXEC == 0
        {
            return Ok(());
        }
        WARNED.call_once(|| {
            tracing::warn!("compiled code can't be mapped from the cache (mounted noexec?): handlers need more memory");
        });
        self.move_to_memory()
    }

    /// Opens the file again as read-only, for a worker, which must not change it. On other systems
    /// than Linux, the new descriptor stays writable, but workers aren't confined there anyway.
    pub(crate) fn into_read_only(mut self) -> io::Result<Self> {
        self.file = File::open(format!("{OPEN_FILES}/{}", self.file.as_raw_fd()))?;
        Ok(self)
    }

    fn move_to_memory(&mut self) -> io::Result<()> {
        if !self.is_in_memory {
            self.count(self.size())?;
            self.is_in_memory = true;
        }

        let mut copy = memory_file()?;
        io::copy(&mut self.rewound()?, &mut copy)?;
        self.file = copy;
        Ok(())
    }

    fn count(&mut self, bytes: u64) -> io::Result<()> {
        if !self.budget.shared.accounts.lock().add_file(self.budget.id, bytes) {
            let problem = "the tenant's code and files don't fit into the host's memory; \
                           put the cache on a disk that has free space and allows programs";
            return Err(io::Error::new(io::ErrorKind::OutOfMemory, problem));
        }
        self.counted_bytes += bytes;
        Ok(())
    }
}

impl Drop for UnnamedFile {
    fn drop(&mut self) {
        self.budget.shared.accounts.lock().remove_file(self.budget.id, self.counted_bytes);
    }
}

impl AsFd for UnnamedFile {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

impl Write for UnnamedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = bytes.get(..MAX_WRITE_BYTES).unwrap_or(bytes);
        let written = self.file.write(bytes).or_else(|_| {
            self.move_to_memory()?;
            self.file.write(bytes)
        })?;

        if self.is_in_memory {
            self.count(written as u64)?;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(target_os = "linux")]
fn memory_file() -> io::Result<File> {
    Ok(rustix::fs::memfd_create("pumphouse", rustix::fs::MemfdFlags::CLOEXEC)?.into())
}

#[cfg(not(target_os = "linux"))]
fn memory_file() -> io::Result<File> {
    tempfile::tempfile()
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_worker_gets_a_file_read_only() {
        let folder = tempfile::tempdir().unwrap();
        for folder in [Some(folder.path()), Some(Path::new("/missing")), None] {
            let file = UnnamedFile::new(folder, &TenantBudget::with_memory(1 << 30))
                .unwrap()
                .into_read_only()
                .unwrap();
            assert!(rustix::io::write(&file, b"x").is_err(), "{folder:?}");
        }
    }

    #[test]
    fn a_file_that_refuses_a_write_moves_to_memory_with_its_content() {
        let mut file = UnnamedFile::new(None, &TenantBudget::with_memory(1 << 30)).unwrap();
        file.write_all(b"first ").unwrap();

        let mut file = file.into_read_only().unwrap();
        file.write_all(b"second").unwrap();
        assert_eq!(io::read_to_string(file.rewound().unwrap()).unwrap(), "first second");
    }

    #[test]
    fn files_in_memory_count_as_their_tenants_until_they_are_dropped() {
        let budget = TenantBudget::with_memory(4_000);
        let new_file = || UnnamedFile::new(None, &budget).unwrap();
        let mut first = new_file();
        first.write_all(&[0; 600]).unwrap();

        assert_eq!(new_file().write_all(&[0; 600]).unwrap_err().kind(), io::ErrorKind::OutOfMemory);
        drop(first);
        new_file().write_all(&[0; 600]).unwrap();
    }
}
