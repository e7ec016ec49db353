//! Decides how much of the disk the queues, the index of dead letters and the tenants' data may use.
//!
//! The index has a `Reserve`. Deleting rows also needs space, so on a full disk the index frees the
//! reserve for the duration of a request.

use std::path::{Path, PathBuf};

use pumphouse_disk::{Reserve, free_bytes};

const RESERVE_FILE: &str = "dead-letters.reserve";
/// The size of the reserve. It is enough for the write-ahead log of a few requests.
const RESERVE_BYTES: usize = 4 << 20;
/// The disk has space to spare only if this much is free. That is more than this reserve and the
/// embedded broker's together. A smaller amount may just be a reserve that was freed for a moment.
const MIN_FREE_TO_SPARE: usize = 4 * RESERVE_BYTES;
/// The index adds no message if less is free.
const MIN_FREE_FOR_MESSAGES: usize = 2 * RESERVE_BYTES;
/// The index adds no entry if less than these 3 MiB are free. So when the 4 MiB reserve is freed on
/// a full disk, new entries can use up only 1 MiB of it.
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

    pub(crate) fn room_for_messages(&self, used: i64) -> i64 {
        room_for_messages(&self.directory, used)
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

    /// Occupies the freed reserve again, as far as the space still exists, before other programs
    /// take it.
    pub(crate) fn return_reserve(&self, bytes: usize) {
        if let Some(reserve) = &self.reserve {
            reserve.occupy_up_to(bytes);
        }
    }

    /// Grows the reserve back to its full size, but only if the disk has space to spare.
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

/// How many more bytes of messages a tenant may store, if it already has `used` bytes. At least
/// twice the tenant's total must remain free on the disk. For example, with 300 MB free, a tenant
/// without messages may store about 100 MB. The embedded broker's queues have the same rule.
pub(crate) fn room_for_messages(directory: &Path, used: i64) -> i64 {
    let usable = free_bytes(directory).saturating_sub(MIN_FREE_FOR_MESSAGES);
    (i64::try_from(usable).unwrap_or(i64::MAX) - 2 * used) / 3
}

/// Whether the disk has space that neither the index nor the embedded broker needs.
pub(crate) fn has_spare_room(directory: &Path) -> bool {
    free_bytes(directory) >= MIN_FREE_TO_SPARE
}
