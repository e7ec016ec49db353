//! Keeps compiled components on disk, and the recently used ones in memory.

mod disk;
mod files;
mod memory;

pub(crate) use disk::{ArtifactPin, DiskCache};
pub(crate) use memory::{CacheEntry, DropQueue, MemoryCache};
