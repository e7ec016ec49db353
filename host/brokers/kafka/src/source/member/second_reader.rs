//! During a slow rebalance, reads the partitions that this host keeps.
//!
//! When the group takes a partition away, we answer only after the handler's calls for that
//! partition have ended. Until then, the member's client fetches nothing from any partition. So a
//! second client, which doesn't join the group, reads the other partitions meanwhile. If both
//! clients read a record, the second copy is ignored.

use std::sync::Arc;
use std::time::Duration;

use super::Member;
use super::rebalance::DRAIN_TIMEOUT;
use crate::client::DropInBackground;
use crate::client::error::Error;

/// How long a rebalance must have waited before the second client starts. Most end sooner.
const START_DELAY: Duration = Duration::from_millis(500);

impl Member<'_> {
    pub(super) fn start_second_reader_if_slow(&mut self) -> Result<(), Error> {
        let deadline =
            self.shared.state.lock().partitions.values().find_map(|it| it.drain_deadline);
        let is_slow = deadline
            .is_some_and(|it| it.since(self.client.clock.mono()) + START_DELAY <= DRAIN_TIMEOUT);
        if !is_slow || self.second_reader.is_some() {
            return Ok(());
        }

        let positions = self.staying_positions();
        if !positions.is_empty() {
            let mut reader = self.client.reader(&self.spec.group, &self.spec.topic, positions)?;
            let sender = self.shared.wakeups.clone();
            reader.set_nonempty_callback(move || _ = sender.try_send(()));
            self.second_reader = Some(Arc::new(reader));
        }
        Ok(())
    }

    pub(super) fn stop_second_reader(&mut self) {
        let Some(reader) = self.second_reader.take() else { return };
        drop(DropInBackground::new(reader));
        for (number, position) in self.staying_positions() {
            self.skip_to(self.consumer, number, position);
        }
    }

    fn staying_positions(&self) -> Vec<(i32, i64)> {
        let state = self.shared.state.lock();
        let staying = state.partitions.iter().filter(|(_, it)| it.drain_deadline.is_none());
        staying.map(|(number, it)| (*number, it.window.position())).collect()
    }
}
