//! The kinds of instance pools, and what fits into them.
//!
//! The engine reserves address space in advance, as a pool with one equally sized slot for each
//! instance. Components differ widely in size, so there are three pools.

use serde::{Deserialize, Serialize};

use crate::common::format_size;

/// The name of an optional export, without its version. Calling it makes a Python or JavaScript
/// component import the handler's modules. Without that call, the component imports them when the
/// first message arrives.
pub const LOAD_EXPORT: &str = "pumphouse:load/loader";
/// The name of the optional export with which an instance finishes its background work.
pub const LAST_CALL_EXPORT: &str = "pumphouse:background/last-call";

const MIB: usize = 1024 * 1024;
/// The size of a page of linear memory.
pub const PAGE_BYTES: u64 = 64 * 1024;
/// The largest size of the pool for composed components. Each of its slots reserves 68 GiB of
/// address space, and they must all fit next to the largest lean and heavy pools.
const MAX_COMPOSED_INSTANCES: usize = 256;

/// The kind of guest that an engine's pool is made for. A guest is a running component. The profile
/// depends only on the component's bytes, and not on its handler's settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Profile {
    /// Compiled guests: many small instances.
    Lean,
    /// Guests that include an interpreter: large instances that live long.
    Heavy,
    /// Guests that consist of several components, such as a handler inside middleware. Each part
    /// has its own linear memory, and a slot in the other pools has only two.
    Composed,
}

/// Maximum resources of one component. The pool of its profile is sized for them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProfileLimits {
    /// Maximum number of linear memories.
    pub memories: u32,
    /// Maximum number of tables.
    pub tables: u32,
    /// Maximum number of instances of core modules.
    pub core_instances: u32,
    /// Maximum number of elements in one table.
    pub table_elements: u64,
    /// How much of each memory and table stays resident for the next instance.
    pub resident_bytes: usize,
}

const LEAN: ProfileLimits = ProfileLimits {
    memories: 2,
    tables: 8,
    core_instances: 16,
    table_elements: 20_000,
    // Three to four times what a typical compiled guest touches.
    resident_bytes: 2 * MIB,
};

/// A guest that consists of many linked libraries, such as Python, has a core instance for each.
const HEAVY: ProfileLimits =
    ProfileLimits { tables: 16, core_instances: 64, table_elements: 100_000, ..LEAN };

/// Fits a guest of 16 parts: one with an interpreter, and 15 compiled ones. A compiled part has one
/// memory, two tables and up to six core instances, including the engine's adapter for calls to the
/// next part.
const COMPOSED: ProfileLimits = ProfileLimits {
    memories: 16,
    tables: 48,
    core_instances: 160,
    // A slot has eight times as many memories as in the other pools, so each memory keeps only an
    // eighth as much resident.
    resident_bytes: MIB / 4,
    ..HEAVY
};

/// No profile allows more memories, tables, elements or core instances than these.
pub const MAX_LIMITS: ProfileLimits = COMPOSED;

impl Profile {
    /// What one component of this profile may have.
    pub fn limits(self) -> ProfileLimits {
        match self {
            Self::Lean => LEAN,
            Self::Heavy => HEAVY,
            Self::Composed => COMPOSED,
        }
    }
}

/// The sizes of the instance pools.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct PoolSizes {
    /// The number of slots for [`Profile::Lean`].
    pub lean_instances: usize,
    /// The number of slots for [`Profile::Heavy`].
    pub heavy_instances: usize,
}

impl PoolSizes {
    /// The number of slots in this profile's pool.
    pub fn instances(self, profile: Profile) -> usize {
        match profile {
            Profile::Lean => self.lean_instances,
            Profile::Heavy => self.heavy_instances,
            Profile::Composed => self.heavy_instances.min(MAX_COMPOSED_INSTANCES),
        }
    }
}

/// Checks the number of pages that a component starts with against a limit in bytes.
///
/// # Errors
/// The text for the handler's author.
pub fn check_initial_memory(pages: u64, limit: u64) -> Result<(), String> {
    let needed = pages.saturating_mul(PAGE_BYTES);
    if needed <= limit {
        return Ok(());
    }
    Err(format!(
        "it needs {}MiB of memory to start, but `limits.memory` is {}; raise it",
        needed.div_ceil(MIB as u64),
        format_size(limit)
    ))
}
