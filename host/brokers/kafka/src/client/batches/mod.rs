//! Unpacks the batches that a consumer fetches, within the host's memory for messages.
//!
//! A sender chooses how far a batch expands: a few kilobytes can become a gigabyte. So a batch is
//! counted while it grows, and until the client has freed its last record. The client fetches a
//! refused batch again, so a refusal loses nothing. All sizes are bytes.

mod hooks;

use std::io::{self, Read};
use std::sync::Arc;

use pumphouse_contract::message_memory::MessageHolder;

pub(super) use self::hooks::register;

/// What librdkafka allocates for each record: the size of its `rd_kafka_op_t`.
const RECORD_OVERHEAD: usize = 1024;
/// No batch may decompress to more, however much memory the host has.
const MAX_DATA_BYTES: usize = 100_000_000;
/// A consumer unpacks no further batch while this much waits for its poll.
const MAX_QUEUED_BYTES: usize = 16 << 20;
/// On a small host, it stops sooner, at this part of its limit.
const QUEUED_DIVISOR: usize = 4;
/// A batch is counted again after each step of this size.
const STEP_BYTES: usize = 256 << 10;

/// Java's clients start snappy's blocks with these bytes, and then two versions of four bytes each.
const JAVA_SNAPPY_MAGIC: &[u8] = b"\x82SNAPPY\0";
const JAVA_SNAPPY_VERSIONS_BYTES: usize = 8;

/// Why a batch isn't unpacked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Refusal {
    /// The consumer must first poll its earlier batches.
    QueueFull,
    /// It doesn't fit now, because other messages fill the host's memory.
    NoMemory,
    /// It is damaged, or too large for this host.
    Unreadable,
}

/// The records of one batch, in Kafka's format. It counts for its consumer until it is dropped.
#[derive(Debug)]
struct Batch {
    data: Vec<u8>,
    counted: usize,
    holder: Arc<MessageHolder>,
}

impl Batch {
    /// `codec` is Kafka's number for the compression.
    fn unpack(
        holder: Arc<MessageHolder>,
        codec: i32,
        records: usize,
        packed: &[u8],
    ) -> Result<Self, Refusal> {
        let mut batch = Self { data: Vec::new(), counted: 0, holder };
        batch.count(records.saturating_mul(RECORD_OVERHEAD))?;
        // Its address identifies the batch, so even an empty one needs an allocation.
        batch.data.reserve(packed.len().max(1));

        match codec {
            0 => batch.read(packed),
            1 => batch.read(flate2::bufread::MultiGzDecoder::new(packed)),
            2 => batch.read_snappy(packed),
            3 => batch.read(lz4_flex::frame::FrameDecoder::new(packed)),
            4 => batch.read(zstd::Decoder::with_buffer(packed).map_err(|_| Refusal::Unreadable)?),
            _ => Err(Refusal::Unreadable),
        }?;
        Ok(batch)
    }

    fn read(&mut self, mut decoder: impl Read) -> Result<(), Refusal> {
        loop {
            let step = decoder.by_ref().take(STEP_BYTES as u64).read_to_end(&mut self.data);
            match step.map_err(|_: io::Error| Refusal::Unreadable)? {
                0 => return Ok(()),
                bytes => self.count(bytes)?,
            }
        }
    }

    /// librdkafka writes one block. Java's clients write several, each after its length.
    fn read_snappy(&mut self, packed: &[u8]) -> Result<(), Refusal> {
        let Some(framed) = packed.strip_prefix(JAVA_SNAPPY_MAGIC) else {
            return self.read_snappy_block(packed);
        };
        let mut rest = framed.get(JAVA_SNAPPY_VERSIONS_BYTES..).ok_or(Refusal::Unreadable)?;
        while !rest.is_empty() {
            let (length, blocks) = rest.split_first_chunk().ok_or(Refusal::Unreadable)?;
            let length = u32::from_be_bytes(*length) as usize;
            let (block, others) = blocks.split_at_checked(length).ok_or(Refusal::Unreadable)?;
            self.read_snappy_block(block)?;
            rest = others;
        }
        Ok(())
    }

    fn read_snappy_block(&mut self, block: &[u8]) -> Result<(), Refusal> {
        let length = snap::raw::decompress_len(block).map_err(|_| Refusal::Unreadable)?;
        self.count(length)?;

        let start = self.data.len();
        self.data.resize(start + length, 0);
        let output = self.data.get_mut(start..).unwrap_or_default();
        snap::raw::Decoder::new().decompress(block, output).map_err(|_| Refusal::Unreadable)?;
        Ok(())
    }

    /// Counts more of the batch, if that fits.
    ///
    /// A batch can't be split, so it may exceed its consumer's limit. It then lives only until the
    /// next poll, so the host's messages may briefly take twice their usual memory.
    fn count(&mut self, bytes: usize) -> Result<(), Refusal> {
        let (memory, limit) = (self.holder.memory(), self.holder.limit());
        let size = self.counted.saturating_add(bytes);
        let earlier_batches = self.holder.held() - self.counted;

        if size > memory.capacity() || self.data.len() > MAX_DATA_BYTES {
            Err(Refusal::Unreadable)
        } else if earlier_batches > MAX_QUEUED_BYTES.min(limit / QUEUED_DIVISOR) {
            Err(Refusal::QueueFull)
        } else if size > limit && memory.used() + bytes > 2 * memory.capacity() {
            Err(Refusal::NoMemory)
        } else {
            self.holder.add(bytes);
            self.counted = size;
            Ok(())
        }
    }
}

impl Drop for Batch {
    fn drop(&mut self) {
        self.holder.remove(self.counted);
    }
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::message_memory::MessageMemory;

    use super::*;

    const MIB: usize = 1 << 20;

    fn unpack_zeros(holder: &Arc<MessageHolder>, bytes: usize) -> Result<Batch, Refusal> {
        Batch::unpack(holder.clone(), 4, 1, &zstd::encode_all(&*vec![0; bytes], 1).unwrap())
    }

    #[test]
    fn all_consumers_together_unpack_at_most_twice_the_memory_for_messages() {
        let memory = MessageMemory::new(64 << 20);
        let holders = [(); 4].map(|()| Arc::new(memory.add_holder()));
        assert_eq!(unpack_zeros(&holders[0], 9 * MIB).unwrap_err(), Refusal::Unreadable);

        let batches = [0, 1].map(|index| unpack_zeros(&holders[index], 7 * MIB).unwrap());
        assert_eq!(unpack_zeros(&holders[0], 10).unwrap_err(), Refusal::QueueFull);
        assert_eq!(unpack_zeros(&holders[2], 7 * MIB).unwrap_err(), Refusal::NoMemory);
        assert_eq!(unpack_zeros(&holders[3], 10).unwrap().data, [0; 10]);

        drop(batches);
        assert_eq!(memory.used(), 0);
    }

    #[test]
    fn tiny_records_count_with_what_the_client_allocates_for_them() {
        let holder = Arc::new(MessageMemory::new(64 << 20).add_holder());
        assert_eq!(Batch::unpack(holder, 0, 9_000, b"a").unwrap_err(), Refusal::Unreadable);
    }

    #[test]
    fn a_damaged_batch_is_unreadable() {
        let java_snappy = [JAVA_SNAPPY_MAGIC, &[0; 8], &[0, 0, 0, 9, 1]].concat();
        let damaged = [1, 2, 3, 4, 5].map(|codec| (codec, &b"damaged"[..]));
        for (codec, packed) in damaged.into_iter().chain([(2, &*java_snappy)]) {
            let result = Batch::unpack(Arc::default(), codec, 1, packed);
            assert_eq!(result.unwrap_err(), Refusal::Unreadable, "{codec}");
        }
    }
}
