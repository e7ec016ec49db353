//! Unpacks the batches that a consumer fetches, if the host has memory for them (ADR 113).
//!
//! A sender chooses how far a batch expands: a few kilobytes can become a gigabyte. An unpacked
//! batch lives until the consumer has polled its records, which is usually a moment later. But the
//! source may then keep a record for hours in its window. So the batch's largest record must also
//! fit next to the host's other messages.
//!
//! The client fetches a refused batch again, so a refusal loses nothing. All sizes are bytes.

mod decompress;
mod hooks;

use std::collections::HashMap;
use std::hash::BuildHasher as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use pumphouse_contract::message_memory::MessageMemory;

use self::decompress::decompress;
pub(super) use self::hooks::register;

/// What librdkafka allocates for each record: the size of its `rd_kafka_op_t`.
const RECORD_OVERHEAD: usize = 1024;
/// A batch or a record up to this size never waits for other consumers. It is a little more than
/// Kafka's default limit.
const ORDINARY_BYTES: usize = 1_100_000;
/// No batch may decompress to more, however much memory the host has.
const MAX_DATA_BYTES: usize = 100_000_000;
/// A consumer unpacks no further batch while more than this many unpacked bytes wait to be polled.
const MAX_QUEUED_BYTES: usize = 16 << 20;
/// Lowers `MAX_QUEUED_BYTES` on a small host, to a sixteenth of the host's memory for messages.
const QUEUED_DIVISOR: usize = 16;
/// A batch that has waited for memory this long is reported.
const MAX_SILENT_WAIT: Duration = Duration::from_secs(2);
/// A consumer forgets its refused batches when it has this many. A partition waits at only one
/// batch at a time, so most of the entries are outdated by then.
const MAX_REFUSED_BATCHES: usize = 10_000;

/// The total size of the unpacked batches of all consumers. Batches have a separate budget, as
/// large as the one for messages: a host that allows 64 MiB of messages also allows 64 MiB of
/// batches.
static ALL_BATCHES: AtomicUsize = AtomicUsize::new(0);
/// Lets only one thread at a time decompress a large batch. A batch's size is known only
/// afterwards, so several at once could use far more memory than the limit.
static LARGE_BATCH: Mutex<()> = Mutex::new(());

/// Why a batch isn't unpacked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Refusal {
    /// It will probably fit in a moment.
    Later,
    /// It has waited for longer than `MAX_SILENT_WAIT`, because the host's memory is full.
    NoMemory,
    /// It never fits on this host.
    TooLarge,
    Damaged,
}

#[derive(Debug, Clone, Copy)]
struct Size {
    /// The unpacked bytes, plus `RECORD_OVERHEAD` for each record.
    total: usize,
    largest_record: usize,
}

/// The size of a refused batch, and when it was refused. With these, the consumer needn't
/// decompress the batch at each retry only to refuse it again.
#[derive(Debug, Clone, Copy)]
struct Refused {
    size: Result<Size, Refusal>,
    since: Instant,
}

/// Unpacks the batches of one consumer.
#[derive(Debug)]
pub(crate) struct Unpacker {
    memory: MessageMemory,
    /// The size of this consumer's unpacked batches that librdkafka hasn't freed yet.
    queued: AtomicUsize,
    /// The refused batches, by the hash of their packed bytes.
    refused: Mutex<HashMap<u64, Refused>>,
    is_restoring: AtomicBool,
}

/// The unpacked records of one batch, in Kafka's format. The batch counts towards the memory limits
/// until it is dropped.
#[derive(Debug)]
struct Batch {
    data: Vec<u8>,
    size: usize,
    unpacker: Arc<Unpacker>,
}

impl Unpacker {
    pub(super) fn new(memory: MessageMemory) -> Arc<Self> {
        let (queued, refused, is_restoring) = Default::default();
        Arc::new(Self { memory, queued, refused, is_restoring })
    }

    /// While this is set, a large record needn't wait for free memory. Set it while a window is
    /// being restored. Such a window frees no memory until it has all its unsettled records, so two
    /// restores could otherwise wait for each other's memory forever.
    pub(crate) fn set_restoring(&self, is_restoring: bool) {
        self.is_restoring.store(is_restoring, Relaxed);
    }

    /// Decompresses a batch, unless the result doesn't fit in memory. `codec` is Kafka's number for
    /// the compression, and `records` is the number of records in the batch.
    fn unpack(
        self: &Arc<Self>,
        codec: i32,
        records: usize,
        packed: &[u8],
    ) -> Result<Batch, Refusal> {
        let capacity = self.memory.capacity();
        if self.queued.load(Relaxed) > MAX_QUEUED_BYTES.min(capacity / QUEUED_DIVISOR) {
            return Err(Refusal::Later);
        }
        self.check_earlier_refusal(packed)?;

        // `hooks.rs` identifies a batch by the address of its data, so even an empty batch needs an
        // allocation.
        let (mut data, mut lock) = (Vec::with_capacity(packed.len().max(1)), None);
        let mut result = decompress(codec, packed, &mut data, ORDINARY_BYTES);
        if result == Err(Refusal::TooLarge) {
            lock = Some(LARGE_BATCH.lock());
            // Reserve the maximum right away. A growing buffer would leave each of its earlier,
            // smaller allocations behind in the allocator.
            let max = MAX_DATA_BYTES.min(capacity / 2);
            data = Vec::with_capacity(max + 1);
            result = decompress(codec, packed, &mut data, max);
        }

        let size = result.map(|()| Size {
            total: data.len().saturating_add(records.saturating_mul(RECORD_OVERHEAD)),
            largest_record: largest_record(&data),
        });
        let total = self.check(size).inspect_err(|_| self.remember_refusal(packed, size))?;
        if lock.is_some() {
            data.shrink_to_fit();
        }

        ALL_BATCHES.fetch_add(total, Relaxed);
        self.queued.fetch_add(total, Relaxed);
        Ok(Batch { data, size: total, unpacker: self.clone() })
    }

    /// Returns the batch's total size if it fits now.
    fn check(&self, size: Result<Size, Refusal>) -> Result<usize, Refusal> {
        let Size { total, largest_record } = size?;
        let capacity = self.memory.capacity();
        if total > capacity.max(ORDINARY_BYTES) {
            return Err(Refusal::TooLarge);
        }

        let batches = ALL_BATCHES.load(Relaxed);
        let batch_fits = total <= ORDINARY_BYTES || batches + total <= capacity;

        // A record may take only half of the free memory, because it is counted twice while its
        // handler runs: by its window, and by the pump, which passes it to the handler.
        let free = capacity.saturating_sub(self.memory.used() + batches);
        let max_record = (free / 2).max(self.memory.equal_part()).max(ORDINARY_BYTES);
        let record_fits = largest_record <= max_record || self.is_restoring.load(Relaxed);

        if batch_fits && record_fits { Ok(total) } else { Err(Refusal::Later) }
    }

    fn remember_refusal(&self, packed: &[u8], size: Result<Size, Refusal>) {
        let mut refused = self.refused.lock();
        if refused.len() >= MAX_REFUSED_BATCHES {
            refused.clear();
        }
        let hash = refused.hasher().hash_one(packed);
        refused.insert(hash, Refused { size, since: Instant::now() });
    }

    /// Fails if this batch was refused before, and still doesn't fit.
    fn check_earlier_refusal(&self, packed: &[u8]) -> Result<(), Refusal> {
        let mut refused = self.refused.lock();
        if refused.is_empty() {
            return Ok(());
        }
        let hash = refused.hasher().hash_one(packed);
        let Some(Refused { size, since }) = refused.get(&hash).copied() else { return Ok(()) };

        match self.check(size) {
            Err(Refusal::Later) if since.elapsed() > MAX_SILENT_WAIT => Err(Refusal::NoMemory),
            Err(refusal) => Err(refusal),
            Ok(_) => {
                refused.remove(&hash);
                Ok(())
            }
        }
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        ALL_BATCHES.fetch_sub(self.size, Relaxed);
        self.unpacker.queued.fetch_sub(self.size, Relaxed);
    }
}

/// The size of the largest record in an unpacked batch. Each record starts with its length. If the
/// rest of the data doesn't have that form, it counts as one record.
fn largest_record(mut data: &[u8]) -> usize {
    let mut largest = 0;
    while let Some((length, rest)) = split_length(data)
        && length > 0
        && let Some(next) = rest.get(length..)
    {
        (largest, data) = (largest.max(length), next);
    }
    largest.max(data.len())
}

/// Splits a record's length off the front of `data`. The length is a Kafka `varint`: seven bits in
/// each byte, the lowest first. Its lowest bit is the sign, which the division by 2 removes.
fn split_length(data: &[u8]) -> Option<(usize, &[u8])> {
    let last = data.iter().take(5).position(|byte| *byte < 0x80)?;
    let (bytes, rest) = data.split_at_checked(last + 1)?;
    let number = bytes.iter().rev().fold(0, |number, byte| number << 7 | usize::from(byte & 0x7f));
    Some((number / 2, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// Unpacks a zstd batch whose records have these sizes in MiB. The four bytes before each
    /// record are its length as a `varint`.
    fn unpack(unpacker: &Arc<Unpacker>, sizes: &[u8]) -> Result<Batch, Refusal> {
        let record = |mib: &u8| [vec![0x80, 0x80, 0x80, *mib], vec![0; usize::from(*mib) * MIB]];
        let data = Vec::from_iter(sizes.iter().flat_map(record)).concat();
        unpacker.unpack(4, sizes.len(), &zstd::encode_all(&*data, 1).unwrap())
    }

    /// The cases are one test, because all consumers of a process share `ALL_BATCHES`. Separate
    /// tests would run concurrently and disturb each other.
    #[test]
    fn a_batch_waits_for_other_batches_and_a_large_record_for_other_messages() {
        let memory = MessageMemory::with_capacity(16 * MIB);
        let [first, second, third] = [(); 3].map(|()| Unpacker::new(memory.clone()));
        let holders = [(); 16].map(|()| memory.add_holder());
        assert_eq!(unpack(&first, &[1; 9]).unwrap_err(), Refusal::TooLarge);
        assert_eq!(first.unpack(0, 17_000, b"tiny").unwrap_err(), Refusal::TooLarge);

        let batches = [&first, &second].map(|it| unpack(it, &[1; 7]).unwrap());
        assert_eq!(unpack(&first, &[]).unwrap_err(), Refusal::Later);
        assert_eq!(unpack(&third, &[1; 7]).unwrap_err(), Refusal::Later);
        unpack(&third, &[1]).unwrap();
        drop(batches);

        holders[0].set(20 * MIB);
        unpack(&third, &[1; 7]).unwrap();
        assert_eq!(unpack(&third, &[1, 5, 1]).unwrap_err(), Refusal::Later);
        third.refused.lock().values_mut().for_each(|it| it.since -= 2 * MAX_SILENT_WAIT);
        assert_eq!(unpack(&third, &[1, 5, 1]).unwrap_err(), Refusal::NoMemory);

        second.set_restoring(true);
        unpack(&second, &[1, 5, 1]).unwrap();
        holders[0].set(5 * MIB);
        assert_eq!(unpack(&third, &[1, 5, 1]).unwrap().data.len(), 7 * MIB + 12);
    }
}
