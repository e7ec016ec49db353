//! A delivery that the host holds, and its way back to the queue.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_broker_common::delay_queue::{DelayQueue, MAX_BYTES};
use pumphouse_contract::Timestamp;

use crate::limit::Limit;

pub(super) struct Held {
    /// Its id in the session.
    pub(super) id: u32,
    pub(super) method: ReleaseMethod,
    /// Replaces `method` if a new policy brings the queue's limit close to `deliveries`.
    pub(super) fallback: Option<ReleaseMethod>,
    /// The deliveries that the queue has counted, including this one.
    pub(super) deliveries: u32,
    /// When a handler may get the message again, if it has a delay.
    pub(super) due: Option<Timestamp>,
}

impl Held {
    pub(super) fn adapt_to(&mut self, limit: Limit) {
        if limit.is_near(self.deliveries)
            && let Some(fallback) = self.fallback.take()
        {
            self.method = fallback;
        }
    }

    /// Whether RabbitMQ would drop it on its return, because the host hasn't kept a copy to republish.
    pub(super) fn would_be_dropped(&self, limit: Limit) -> bool {
        let can_republish =
            self.fallback.is_some() || matches!(self.method, ReleaseMethod::Republish { .. });
        limit.is_reached(self.deliveries) && !can_republish
    }

    /// Adds it to a delay queue. Fallbacks may use only half of the memory there, so that they never
    /// fill it.
    pub(super) fn wait_in(mut self, queue: &DelayQueue<Self>, delay: Duration) {
        if !queue.has_room_for(self.bytes() + MAX_BYTES / 2) {
            self.fallback = None;
        }
        let bytes = self.bytes();
        queue.insert(self, bytes, delay);
    }

    /// The memory that it occupies.
    pub(super) fn bytes(&self) -> usize {
        match self.fallback.as_ref().unwrap_or(&self.method) {
            ReleaseMethod::Republish { payload, .. } => payload.len(),
            _ => 0,
        }
    }
}

/// How a message goes back to its queue.
pub(super) enum ReleaseMethod {
    /// Requeues a message that no handler has seen, with its count and annotations unchanged.
    Uncounted,
    /// Reports a failed delivery. A quorum queue stores `new_id` with a message that had no id.
    Requeue {
        new_id: Option<String>,
        /// Whether it has a due time, which may be forged, and must be replaced.
        has_due: bool,
    },
    Republish {
        payload: Bytes,
        id: String,
        count: u32,
    },
}
