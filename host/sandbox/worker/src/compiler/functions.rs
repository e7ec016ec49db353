//! Reuses the machine code of functions that didn't change since a component's previous version.
//!
//! Nearly all code of a Python or JavaScript handler is its interpreter, which is the same in every
//! version, and in the tenant's other handlers.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;

use parking_lot::Mutex;
use pumphouse_protocol::compile::MAX_FUNCTIONS_BYTES;
use wasmtime::CacheStore;

/// Compiled functions, by a hash of their source. `previous` and `current` hold alternating keys
/// and values, and each is preceded by its length in eight bytes.
#[derive(Debug)]
pub(super) struct FunctionCache {
    previous: Vec<u8>,
    /// Where each value is in `previous`.
    index: HashMap<Vec<u8>, Range<usize>>,
    /// The functions for the next version to reuse. Has only those of the current version, so that
    /// the cache doesn't grow with each version.
    current: Mutex<Vec<u8>>,
}

impl FunctionCache {
    pub(super) fn new(previous: Vec<u8>) -> Self {
        let mut position = 0;
        let mut next_field = || {
            let length = u64::from_le_bytes(*previous.get(position..)?.first_chunk()?);
            let start = position + size_of::<u64>();
            position = start.checked_add(length.try_into().ok()?)?;
            Some(start..position)
        };

        let next_entry = || Some((previous.get(next_field()?)?.to_vec(), next_field()?));
        let index = std::iter::from_fn(next_entry).collect();
        Self { previous, index, current: Mutex::default() }
    }

    /// Returns what to pass to [`FunctionCache::new`] for the next version.
    pub(super) fn finish(&self) -> Vec<u8> {
        std::mem::take(&mut self.current.lock())
    }

    fn keep(&self, key: &[u8], value: &[u8]) -> bool {
        let mut current = self.current.lock();
        if (current.len() + key.len() + value.len() + 2 * size_of::<u64>()) as u64
            > MAX_FUNCTIONS_BYTES
        {
            return false;
        }
        for field in [key, value] {
            current.extend_from_slice(&(field.len() as u64).to_le_bytes());
            current.extend_from_slice(field);
        }
        true
    }
}

impl CacheStore for FunctionCache {
    fn get(&self, key: &[u8]) -> Option<Cow<'_, [u8]>> {
        let value = self.previous.get(self.index.get(key)?.clone())?;
        self.keep(key, value);
        Some(value.into())
    }

    fn insert(&self, key: &[u8], value: Vec<u8>) -> bool {
        self.keep(key, &value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_stays_while_each_version_uses_it() {
        let first = FunctionCache::new(Vec::new());
        first.insert(b"removed", b"one".to_vec());
        first.insert(b"unchanged", b"two".to_vec());
        let second = FunctionCache::new(first.finish());
        assert_eq!(second.get(b"unchanged").as_deref(), Some(&b"two"[..]));
        let third = FunctionCache::new(second.finish());
        assert!(third.get(b"unchanged").is_some() && third.get(b"removed").is_none());
    }
}
