//! Moves records from the client into their partitions' windows.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_broker_common::ErrorKind;
use rdkafka::consumer::Consumer as _;
use rdkafka::error::KafkaError;
use rdkafka::message::BorrowedMessage;
use rdkafka::{Message as _, Offset};

use super::Member;
use crate::client::error::{Code, Error, Truncation, explain_waiting_batch, from_kafka};
use crate::client::{self, Consumer, partition_list};
use crate::source::checkpoint::Checkpoint;
use crate::source::load::LoadedPartition;
use crate::source::state::OwnedPartition;
use crate::source::window::Now;
use crate::wire::Record;

/// How many records are read in one go. A commit that is due waits for at most this many.
const MAX_POLL_BATCH: usize = 500;
/// A window may skip records that were already handled. The client seeks only past a gap of this
/// many offsets, because a seek discards prefetched records. It reads a shorter gap, and the window
/// ignores those records.
const MIN_SEEK_DISTANCE: i64 = 10_000;
const SEEK_TIMEOUT: Duration = Duration::from_secs(1);

impl Member<'_> {
    /// Moves fetched records into their windows. Returns whether there may be more.
    pub(super) fn read(&mut self) -> Result<bool, Error> {
        self.held_bytes = self.shared.state.lock().held_bytes();
        let mut has_more = self.read_from(self.consumer)?;
        if let Some(reader) = self.second_reader.clone() {
            has_more |= self.read_from(&reader)?;
        }
        Ok(has_more)
    }

    fn read_from(&mut self, from: &Consumer) -> Result<bool, Error> {
        from.context().unpacker.set_restoring(self.shared.state.lock().is_restoring());

        let (now, mut events) = (Now::for_restoring(&*self.client.clock), 0);
        while events < MAX_POLL_BATCH {
            match client::poll(from, Duration::ZERO) {
                None => break,
                Some(Ok(record)) => self.insert(from, &record, now)?,
                Some(Err(KafkaError::PartitionEOF(partition))) => self.reach_end(from, partition),
                Some(Err(error)) => self.handle_error(from, from_kafka(error))?,
            }
            events += 1;
        }

        if events > 0 {
            self.shared.changed.notify_waiters();
        }
        Ok(events == MAX_POLL_BATCH)
    }

    fn insert(
        &mut self,
        from: &Consumer,
        record: &BorrowedMessage<'_>,
        now: Now,
    ) -> Result<(), Error> {
        let (number, record) = (record.partition(), Record::read(record));
        self.leave_if_unloaded(number);

        let mut state = self.shared.state.lock();
        let Some(partition) = active(&mut state.partitions, number) else { return Ok(()) };

        if partition.window.is_replacement(&record) {
            let saved = partition.window.checkpoint(now);
            drop(state);
            self.rewind_to_beginning(number, &saved);
            return Ok(());
        }

        let position_without_skip = partition.window.position().max(record.offset);
        let bytes_before = partition.window.bytes();
        partition.window.insert(record, now);
        self.held_bytes += partition.window.bytes() - bytes_before;
        let position = partition.window.position();
        let full = state.pause_full_windows(number, self.held_bytes, now.mono);
        drop(state);

        if position - position_without_skip >= MIN_SEEK_DISTANCE {
            self.skip_to(from, number, position);
        }
        if !full.is_empty() {
            from.pause(&partition_list(&self.spec.topic, full)).map_err(from_kafka)?;
        }
        Ok(())
    }

    /// Makes the client continue at `position`. A failure is harmless, because the window ignores
    /// the records before its position.
    pub(super) fn skip_to(&self, consumer: &Consumer, number: i32, position: i64) {
        let _ = consumer.seek(&self.spec.topic, number, Offset::Offset(position), SEEK_TIMEOUT);
    }

    /// Reads a partition again from its oldest offset. Call this if an offset holds a different
    /// record than before. That shows that the partition was truncated and written again, but not
    /// where the new records begin.
    fn rewind_to_beginning(&mut self, number: i32, saved: &Checkpoint) {
        match self.client.inspector().and_then(|it| it.offsets(&self.spec.topic, number)) {
            Ok(offsets) => self.rewind(number, saved, offsets.start),
            // Leave the group. After joining again, the member finds the replaced record once more,
            // and retries.
            Err(error) => self.start_leaving(error),
        }
    }

    /// Rewinds after the client has reported a truncation. The report doesn't name the partition,
    /// so this rewinds each partition that is at the reported position.
    fn rewind_after(&mut self, from: &Consumer, truncation: Truncation) {
        let (now, state) = (Now::for_saving(&*self.client.clock), self.shared.state.lock());
        let checkpoints =
            state.partitions.iter().map(|(number, it)| (*number, it.window.checkpoint(now)));
        let checkpoints = Vec::from_iter(checkpoints);
        drop(state);

        for (number, saved) in checkpoints {
            let position = client::position(from, &self.spec.topic, number);
            // If the truncation hit only records that no receive has reached yet, the checkpoint is
            // still right.
            if position == Some(truncation.position) && truncation.end < saved.next {
                self.rewind(number, &saved, saved.offset().min(truncation.end));
            }
        }
    }

    /// Gives a truncated partition a new window that starts at `offset`. The member commits the new
    /// window, and then leaves the group and joins again.
    fn rewind(&mut self, number: i32, saved: &Checkpoint, offset: i64) {
        let partition = LoadedPartition::after_truncation(number, saved, offset);
        self.shared.update(|state| partition.add_to(state, self.spec, self.client.clock.mono()));

        let text = format!("partition {number} was truncated; joining again to read it");
        self.start_leaving(Error::unavailable(text));
    }

    /// Leaves and joins the group again if this partition was assigned without a leader, and so has
    /// no window. The client has just heard from the partition, so it has a leader now.
    fn leave_if_unloaded(&mut self, number: i32) {
        if self.shared.state.lock().unloaded.contains(&number) {
            let text = format!("partition {number} has a leader again; joining again to read it");
            self.start_leaving(Error::unavailable(text));
        }
    }

    fn reach_end(&mut self, from: &Consumer, number: i32) {
        self.leave_if_unloaded(number);
        let end = client::position(from, &self.spec.topic, number).unwrap_or(0);
        if let Some(partition) = active(&mut self.shared.state.lock().partitions, number)
            && partition.window.reach_end(end)
        {
            partition.mark_changed();
        }
    }

    /// Resumes the paused partitions whose windows have room.
    pub(super) fn resume(&self) -> Result<(), Error> {
        let numbers = self.shared.state.lock().resume_windows(self.client.clock.mono());
        if numbers.is_empty() {
            return Ok(());
        }
        let list = partition_list(&self.spec.topic, numbers);
        let mut consumers = self.second_reader.as_deref().into_iter().chain([self.consumer]);
        consumers.try_for_each(|it| client::resume(it, &list))
    }

    fn handle_error(&mut self, from: &Consumer, error: Error) -> Result<(), Error> {
        let with_cause = from.context().with_cause(error.clone());
        // Only report a batch that can't be unpacked. Any sender can cause that, so it must not
        // make the member leave.
        if let Some(problem) = explain_waiting_batch(&with_cause) {
            self.shared.state.lock().waiting_batch = Some((self.client.clock.mono(), problem));
            return Ok(());
        }

        let cause = with_cause.text;
        let must_leave = match error.status {
            Some(Code::Fatal) => return Err(error),
            _ if error.kind == ErrorKind::Gone => return Err(error),
            // The offset to read no longer exists, because of a truncation or of retention. A loss
            // to retention is reported after the member has joined again.
            Some(Code::AutoOffsetReset | Code::LogTruncation) => {
                if let Some(truncation) = Truncation::parse(&cause) {
                    self.rewind_after(from, truncation);
                }
                true
            }
            // The client would skip these unreadable records. The window would conclude that their
            // offsets are empty, and the records would be lost. So leave, and try again.
            Some(Code::BadMessage | Code::InvalidMessage | Code::NotImplemented) => true,
            // The client recovers from an outage itself.
            _ => !error.kind.is_retryable(),
        };

        if must_leave {
            self.start_leaving(error);
        }
        Ok(())
    }
}

/// Returns the partition, unless it is being given up. Such a partition takes no more records,
/// because its next owner will read them.
fn active(
    partitions: &mut BTreeMap<i32, OwnedPartition>,
    number: i32,
) -> Option<&mut OwnedPartition> {
    partitions.get_mut(&number).filter(|partition| partition.drain_deadline.is_none())
}
