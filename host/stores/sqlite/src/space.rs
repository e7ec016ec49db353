//! Decides how much of the disk the index of dead letters and the tenants may use.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rustix::fs::{FallocateFlags, fallocate, statvfs};

const RESERVE_FILE: &str = "dead-letters.reserve";
/// Enough for the write-ahead log of a few requests.
const RESERVE_BYTES: i64 = 4 << 20;
/// The reserve grows in steps, because an allocation that fails gives back all of its space.
const STEP_BYTES: i64 = 256 << 10;
/// Allows for as many steps that fail as steps that succeed.
const MAX_STEPS: i64 = 2 * RESERVE_BYTES / STEP_BYTES;
/// More than this reserve and the embedded broker's together. Less free space may be what they have
/// released.
const MIN_FREE_TO_SPARE: i64 = 4 * RESERVE_BYTES;
/// The index adds no message if less is free.
const MIN_FREE_FOR_MESSAGES: i64 = 2 * RESERVE_BYTES;
/// The index adds no entry if less is free. So entries can use only a part of the reserve.
const MIN_FREE_FOR_ENTRIES: i64 = RESERVE_BYTES * 3 / 4;

/// The disk of the index. Deleting also writes, so a file keeps some space in reserve for when the
/// disk is full.
#[derive(Debug, Clone)]
pub(crate) struct Space {
    directory: PathBuf,
    reserve: Option<PathBuf>,
}

impl Space {
    /// Without a directory, the index is a temporary file and has no reserve.
    pub(crate) fn new(directory: Option<&Path>) -> Self {
        let space = Self {
            directory: directory.map_or_else(std::env::temp_dir, Path::to_owned),
            reserve: directory.map(|directory| directory.join(RESERVE_FILE)),
        };
        space.fill_reserve();
        space
    }

    /// How many bytes of messages fit into a share that has `used` bytes. A share leaves twice its
    /// size free, like a queue of the embedded broker.
    pub(crate) fn room_for_messages(&self, used: i64) -> i64 {
        (self.free() - MIN_FREE_FOR_MESSAGES - 2 * used) / 3
    }

    pub(crate) fn has_room_for_entries(&self) -> bool {
        self.free() >= MIN_FREE_FOR_ENTRIES
    }

    /// If the disk is nearly full, frees the reserve and returns its size.
    pub(crate) fn borrow_reserve(&self) -> Option<i64> {
        let reserve = self.reserve.as_ref()?;
        if self.free() >= RESERVE_BYTES {
            return None;
        }

        let bytes = self.reserved();
        let _ = fs::remove_file(reserve);
        Some(bytes)
    }

    /// Occupies what is left of the borrowed space, before other programs use it.
    pub(crate) fn return_reserve(&self, bytes: i64) {
        self.allocate(bytes);
    }

    /// Restores the whole reserve, unless others may need the space more.
    pub(crate) fn fill_reserve(&self) {
        if self.reserved() < RESERVE_BYTES && has_spare_room(&self.directory) {
            self.allocate(RESERVE_BYTES);
        }
    }

    fn reserved(&self) -> i64 {
        let file = self.reserve.as_ref().and_then(|path| fs::metadata(path).ok());
        file.map_or(0, |file| file.len().cast_signed())
    }

    /// Takes as much of `bytes` as it can get. Others may write to the disk at the same time.
    fn allocate(&self, bytes: i64) {
        let Some(Ok(file)) = self.reserve.as_ref().map(File::create) else { return };

        let mut size = 0;
        for _ in 0..MAX_STEPS {
            let step = STEP_BYTES.min(bytes - size).min(self.free());
            if step == 0 {
                return;
            }
            let flags = FallocateFlags::empty();
            if fallocate(&file, flags, size.unsigned_abs(), step.unsigned_abs()).is_ok() {
                size += step;
            }
        }
    }

    fn free(&self) -> i64 {
        free_bytes(&self.directory)
    }
}

/// Whether the disk has space that neither the index nor the embedded broker needs.
pub(crate) fn has_spare_room(directory: &Path) -> bool {
    free_bytes(directory) >= MIN_FREE_TO_SPARE
}

/// Unlimited if the file system doesn't report it.
fn free_bytes(directory: &Path) -> i64 {
    let disk = statvfs(directory).ok().filter(|disk| disk.f_blocks > 0);
    let bytes = disk.map(|disk| disk.f_bavail.saturating_mul(disk.f_frsize));
    bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or(i64::MAX)
}
