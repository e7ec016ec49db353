//! Limits the memory and tables of one instance, and records which limit it exceeded.

use std::sync::Arc;

use pumphouse_protocol::MAX_LIMITS;
use wasmtime::{Engine, ResourceLimiter};

use crate::memory::InstanceMemory;

/// The limit for all tables of an instance together. They need one because they don't count towards
/// `limits.memory`. An element takes 8 bytes.
const MAX_TOTAL_TABLE_ELEMENTS: u64 = MAX_LIMITS.table_elements;

/// A request that exceeded a limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DeniedGrowth {
    Memory { requested: u64 },
    Table { requested: u64 },
}

/// Denies growth beyond the limits. Also records the denial, because the instance then usually
/// fails with an error that doesn't name the real cause.
#[derive(Debug)]
pub(crate) struct Limiter {
    pub(crate) memory: Arc<InstanceMemory>,
    /// The engine that runs the instance. `None` until the instance has its store.
    pub(super) engine: Option<Engine>,
    max_table_elements: u64,
    total_table_elements: u64,
    last_growth: u64,
    /// How many elements all tables would have had, if this call was denied growth.
    denied_table: Option<u64>,
}

impl Limiter {
    pub(super) fn new(max_memory: u64, max_table_elements: u64) -> Self {
        let memory = Arc::new(InstanceMemory::new(max_memory));
        Self {
            memory,
            engine: None,
            max_table_elements,
            total_table_elements: 0,
            last_growth: 0,
            denied_table: None,
        }
    }

    /// Starts the accounting of the next call.
    pub(super) fn reset(&mut self) {
        self.denied_table = None;
        self.memory.start_call();
    }

    /// Interrupts the instance if it uses more memory than the host has reserved for it. Advancing
    /// the engine's epoch makes the instance yield immediately, before it fills more memory. It
    /// then waits until the host has reserved more.
    pub(crate) fn interrupt_above_allowance(&self) {
        if self.memory.exceeds_allowance()
            && let Some(engine) = &self.engine
        {
            engine.increment_epoch();
        }
    }

    /// The limit that the guest tried to exceed in this call.
    pub(crate) fn denied(&self) -> Option<DeniedGrowth> {
        let table = self.denied_table.map(|requested| DeniedGrowth::Table { requested });
        table.or_else(|| Some(DeniedGrowth::Memory { requested: self.memory.denied()? }))
    }
}

impl ResourceLimiter for Limiter {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let growth = (desired as u64).saturating_sub(current as u64);
        let is_allowed = self.memory.reserve(growth);
        self.last_growth = if is_allowed { growth } else { 0 };

        self.interrupt_above_allowance();
        Ok(is_allowed)
    }

    fn memory_grow_failed(&mut self, _error: wasmtime::Error) -> wasmtime::Result<()> {
        self.memory.release(std::mem::take(&mut self.last_growth));
        Ok(())
    }

    fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let total =
            self.total_table_elements.saturating_add(desired.saturating_sub(current) as u64);
        if desired as u64 > self.max_table_elements || total > MAX_TOTAL_TABLE_ELEMENTS {
            self.denied_table = Some(total);
            return Ok(false);
        }
        // The table's own maximum would make the engine refuse this growth. Refuse it here, so that
        // it isn't added to the total.
        if maximum.is_some_and(|maximum| desired > maximum) {
            return Ok(false);
        }

        self.total_table_elements = total;
        Ok(true)
    }

    // These are the highest limits of any instance pool. The component's own pool may have stricter
    // ones.

    fn instances(&self) -> usize {
        MAX_LIMITS.core_instances as usize
    }

    fn tables(&self) -> usize {
        MAX_LIMITS.tables as usize
    }

    fn memories(&self) -> usize {
        MAX_LIMITS.memories as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_applies_to_the_sum_of_all_memories() {
        let mut limiter = Limiter::new(100, 10);
        assert!(limiter.memory_growing(0, 60, None).unwrap());
        assert!(limiter.memory_growing(0, 40, None).unwrap());
        assert!(!limiter.memory_growing(40, 41, None).unwrap());
        assert_eq!(limiter.denied(), Some(DeniedGrowth::Memory { requested: 101 }));
        assert_eq!(limiter.memory.peak(), 100);
    }

    #[test]
    fn failed_growth_is_not_counted() {
        let mut limiter = Limiter::new(100, 10);
        assert!(limiter.memory_growing(0, 60, None).unwrap());
        limiter.memory_grow_failed(wasmtime::Error::msg("no memory")).unwrap();
        assert!(limiter.memory_growing(0, 90, None).unwrap());
        assert_eq!(limiter.denied(), None);
    }

    #[test]
    fn a_table_has_a_limit() {
        let mut limiter = Limiter::new(100, 10);
        assert!(limiter.table_growing(0, 10, None).unwrap());
        assert!(!limiter.table_growing(10, 11, None).unwrap());
        assert_eq!(limiter.denied(), Some(DeniedGrowth::Table { requested: 11 }));
    }
}
