//! This host's dead letters that wait in memory until they are written to the index in PostgreSQL.

use std::collections::{BTreeMap, HashMap};

use pumphouse_store::dead_letters::{DeadLetter, room_in_share, stored_size};

/// The limit for all tenants together. A tenant must stop once it uses as many bytes as are still
/// free, so one tenant alone can fill about half.
const MAX_QUEUED_BYTES: i64 = 32 << 20;
/// A batch ends after this many letters, or when it has this many bytes.
const MAX_BATCH_LETTERS: usize = 500;
const MAX_BATCH_BYTES: i64 = 4 << 20;

/// The waiting dead letters. Each gets the next number when it is pushed, and a tenant's dead
/// letters leave the queue in that order.
#[derive(Default)]
pub(super) struct Queue {
    /// Has only the tenants with waiting dead letters.
    tenants: HashMap<String, TenantQueue>,
    bytes: i64,
    next_number: u64,
    written_batches: u64,
}

#[derive(Default)]
struct TenantQueue {
    letters: BTreeMap<u64, DeadLetter>,
    bytes: i64,
    /// The number of the last written batch that had one of this tenant's dead letters.
    last_batch: u64,
}

impl Queue {
    /// Adds a dead letter. Returns false instead if its tenant's part of the queue is full.
    pub(super) fn push(&mut self, letter: DeadLetter) -> bool {
        let (tenant, size) = (letter.entry.tenant(), stored_size(&letter.message));
        let own = self.tenants.get(tenant).map_or(0, |queue| queue.bytes);
        if size > room_in_share(MAX_QUEUED_BYTES, own, self.bytes) {
            return false;
        }

        let queue = self.tenants.entry(tenant.to_owned()).or_default();
        queue.letters.insert(self.next_number, letter);
        queue.bytes += size;
        self.bytes += size;
        self.next_number += 1;
        true
    }

    /// Copies the next dead letters with their numbers, one from each tenant in turn. A batch of
    /// large messages may be full before it reaches every tenant, so the tenant that has waited
    /// longest comes first.
    pub(super) fn next_batch(&self) -> Vec<(u64, DeadLetter)> {
        let mut turns = Vec::new();
        for queue in self.tenants.values() {
            for (round, (number, letter)) in (0..MAX_BATCH_LETTERS).zip(&queue.letters) {
                turns.push(((round, queue.last_batch, *number), letter));
            }
        }
        turns.sort_unstable_by_key(|(order, _)| *order);

        let (mut batch, mut bytes) = (Vec::new(), 0);
        for ((_, _, number), letter) in turns {
            batch.push((number, letter.clone()));
            bytes += stored_size(&letter.message);
            if batch.len() == MAX_BATCH_LETTERS || bytes >= MAX_BATCH_BYTES {
                break;
            }
        }
        batch
    }

    pub(super) fn remove(&mut self, batch: &[(u64, DeadLetter)]) {
        self.written_batches += 1;
        for (number, letter) in batch {
            if let Some(queue) = self.tenants.get_mut(letter.entry.tenant()) {
                let size = stored_size(&letter.message);
                queue.letters.remove(number);
                queue.last_batch = self.written_batches;
                queue.bytes -= size;
                self.bytes -= size;
            }
        }
        self.tenants.retain(|_, queue| !queue.letters.is_empty());
    }

    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    /// The lowest number that is still in the queue, or the next number if the queue is empty.
    pub(super) fn first_number(&self) -> u64 {
        let firsts = self.tenants.values().filter_map(|queue| queue.letters.keys().next());
        firsts.min().copied().unwrap_or(self.next_number)
    }
}
