//! Decides how much of the disk the index of dead letters and the tenants may use.

use std::path::{Path, PathBuf};

use pumphouse_disk::{Reserve, free_bytes};

const RESERVE_FILE: &str = "dead-letters.reserve";
/// Enough for the write-ahead log of a few requests.
const RESERVE_BYTES: usize = 4 << 20;
/// More than this reserve and the embedded broker's together. Less free space may be what they have
/// released.
const MIN_FREE_TO_SPARE: usize = 4 * RESERVE_BYTES;
/// The index adds no message if less is free.
const MIN_FREE_FOR_MESSAGES: usize = 2 * RESERVE_BYTES;
/// The index adds no entry if less is free. So entries can use only a part of the reserve.
const MIN_FREE_FOR_ENTRIES: usize = RESERVE_BYTES * 3 / 4;

/// The disk of the index.
#[derive(Debug, Clone)]
pub(crate) struct Space {
    directory: PathBuf,
    reserve: Option<Reserve>,
}

impl Space {
    /// Without a directory, the index is a temporary file and has no reserve.
    pub(crate) fn new(directory: Option<&Path>) -> Self {
        let space = Self {
            directory: directory.map_or_else(std::env::temp_dir, Path::to_owned),
            reserve: directory.map(|directory| Reserve::new(directory.join(RESERVE_FILE))),
        };
        space.fill_reserve();
        space
    }

    /// How many bytes of messages fit into a share that has `used` bytes. A share leaves twice its
    /// size free, like a queue of the embedded broker.
    pub(crate) fn room_for_messages(&self, used: i64) -> i64 {
        let usable = self.free().saturating_sub(MIN_FREE_FOR_MESSAGES);
        (i64::try_from(usable).unwrap_or(i64::MAX) - 2 * used) / 3
    }

    pub(crate) fn has_room_for_entries(&self) -> bool {
        self.free() >= MIN_FREE_FOR_ENTRIES
    }

    /// If the disk is nearly full, frees the reserve and returns its size.
    pub(crate) fn borrow_reserve(&self) -> Option<usize> {
        let reserve = self.reserve.as_ref()?;
        if self.free() >= RESERVE_BYTES {
            return None;
        }

        let bytes = reserve.size();
        reserve.release();
        Some(bytes)
    }

    /// Occupies what is left of the borrowed space, before other programs use it.
    pub(crate) fn return_reserve(&self, bytes: usize) {
        if let Some(reserve) = &self.reserve {
            reserve.occupy_up_to(bytes);
        }
    }

    /// Restores the whole reserve, unless others may need the space more.
    pub(crate) fn fill_reserve(&self) {
        if let Some(reserve) = &self.reserve
            && reserve.size() < RESERVE_BYTES
            && has_spare_room(&self.directory)
        {
            reserve.occupy_up_to(RESERVE_BYTES);
        }
    }

    fn free(&self) -> usize {
        free_bytes(&self.directory)
    }
}

/// Whether the disk has space that neither the index nor the embedded broker needs.
pub(crate) fn has_spare_room(directory: &Path) -> bool {
    free_bytes(directory) >= MIN_FREE_TO_SPARE
}
