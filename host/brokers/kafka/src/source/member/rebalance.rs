//! Takes partitions and gives them up when the group asks.

use std::time::Duration;

use rdkafka::Offset;
use rdkafka::consumer::Consumer as _;

use super::{Member, RETRY_DELAY, SESSION_EXPIRED};
use crate::client::error::{Error, from_kafka};
use crate::client::{self, Rebalance, ffi, partition_list};
use crate::settings::SourceSpec;
use crate::source::load::{self, LoadedPartition};

/// How long calls may continue after the group has asked for their partition.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_mins(1);

impl Member<'_> {
    pub(super) fn rebalance(&mut self) -> Result<(), Error> {
        if self.client.clock.mono() < self.retry_rebalance_at {
            return Ok(());
        }

        let is_member = self.shared.state.lock().is_member;
        let failure = match self.consumer.context().pending_rebalance() {
            _ if !is_member => self.finish_joining().err(),
            Some(Rebalance::Assign(numbers)) => {
                match load::partitions(
                    self.client,
                    self.spec,
                    self.topic_id,
                    self.cluster,
                    &numbers,
                ) {
                    Ok(loaded) => return self.assign(&numbers, loaded),
                    Err(error) => Some(error),
                }
            }
            Some(Rebalance::Revoke(numbers)) if self.drain(|it| numbers.contains(it)) => {
                self.stop_second_reader();
                return self.revoke(numbers);
            }
            Some(Rebalance::Revoke(_)) => self.start_second_reader_if_slow().err(),
            None => None,
        };

        let Some(error) = failure else { return Ok(()) };
        self.retry_rebalance_at = self.client.clock.mono().plus(RETRY_DELAY);
        self.ignore_if_retryable(error)
    }

    fn finish_joining(&mut self) -> Result<(), Error> {
        if !ffi::has_joined(self.consumer.client().native_client()) {
            return Ok(());
        }
        let inspector = self.client.inspector()?;
        self.topic_id = inspector.topic_id(&self.spec.topic)?;
        self.cluster = inspector.cluster_hash();

        // Apply `start = "latest"` only at the first join. If the offsets are missing at a later
        // join, the topic was created again, and all its records are new.
        if !self.shared.state.lock().has_ever_joined
            && let Some(offsets) = &self.shared.start_offsets
        {
            load::commit_start(self.client, self.spec, offsets, self.topic_id, self.consumer)?;
        }

        self.shared.update(|state| {
            (state.is_member, state.has_ever_joined) = (true, true);
            (state.member_error, state.topic_id) = (None, Some(self.topic_id));
        });
        self.shared.wake_member();
        Ok(())
    }

    /// Stops delivering from the chosen partitions, so that their calls can end. Returns whether
    /// all of them may be given up now.
    pub(super) fn drain(&self, is_chosen: impl Fn(&i32) -> bool) -> bool {
        let (now, mut are_drained) = (self.client.clock.mono(), true);
        for (number, partition) in &mut self.shared.state.lock().partitions {
            if is_chosen(number) {
                partition.drain_deadline.get_or_insert(now.plus(DRAIN_TIMEOUT));
                are_drained &= partition.is_drained(now);
            }
        }
        are_drained
    }

    fn revoke(&self, numbers: Vec<i32>) -> Result<(), Error> {
        let mut state = self.shared.state.lock();
        state.partitions.retain(|number, _| !numbers.contains(number));
        state.unloaded.retain(|number| !numbers.contains(number));
        // Check the session ourselves, because the client doesn't report one that ends during a
        // rebalance.
        if !state.partitions.is_empty() && state.owned_until <= self.client.clock.mono() {
            return Err(Error::unavailable(SESSION_EXPIRED));
        }
        drop(state);

        tracing::info!(topic = self.spec.topic, group = self.spec.group, partitions = ?numbers, "partitions revoked");
        let list = partition_list(&self.spec.topic, numbers);
        // Resume the partitions first. A pause would still be in effect if one came back to us.
        client::resume(self.consumer, &list)?;
        self.consumer.context().end_rebalance();
        self.consumer.incremental_unassign(&list).map_err(from_kafka)
    }

    fn assign(&self, numbers: &[i32], loaded: Vec<LoadedPartition>) -> Result<(), Error> {
        let SourceSpec { topic, group, .. } = self.spec;
        let positions = loaded.iter().map(|it| (it.number, it.window.position()));
        let mut positions = client::position_list(topic, positions)?;
        let loaded_numbers = Vec::from_iter(loaded.iter().map(|it| it.number));
        // We couldn't find where to continue in a partition without a leader. Assign it anyway, at
        // its end, only to learn when it has a leader again. The client then reports the end or a
        // new record, and `leave_if_unloaded` makes the member join again and load the partition.
        let unloaded = Vec::from_iter(numbers.iter().filter(|it| !loaded_numbers.contains(it)));
        for number in &unloaded {
            positions.add_partition_offset(topic, **number, Offset::End).map_err(from_kafka)?;
        }
        self.consumer.context().end_rebalance();
        self.consumer.incremental_assign(&positions).map_err(from_kafka)?;

        if !loaded.is_empty() {
            tracing::info!(topic, group, partitions = ?loaded_numbers, "partitions assigned");
        }
        let now = self.client.clock.mono();
        self.shared.update(|state| {
            state.unloaded.extend(unloaded);
            for partition in loaded {
                partition.add_to(state, self.spec, now);
            }
        });
        // Nothing else would wake the thread for the first commit of an empty partition.
        self.shared.wake_member();
        Ok(())
    }
}
