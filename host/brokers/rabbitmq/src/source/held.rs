//! A delivery that the host hasn't settled yet, and how to return it to RabbitMQ's queue.
//!
//! Usually we requeue it. We can also republish it, so that RabbitMQ counts its deliveries from
//! zero again. Until its retry is due, a message waits in a delay queue in the host's memory.

use std::time::Duration;

use bytes::Bytes;
use pumphouse_broker_common::delay_queue::DelayQueue;
use pumphouse_contract::Timestamp;

use crate::limit::Limit;

pub(super) struct Held {
    /// The delivery's id in the AMQP session. This isn't the message's id.
    pub(super) id: u32,
    pub(super) method: ReleaseMethod,
    /// A way to republish the message, with its payload. It replaces `method` if a new policy
    /// lowers the queue's delivery limit so far that a requeue could soon drop the message.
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

    /// Whether RabbitMQ would drop the message if we returned it now: it has reached the limit, and
    /// the host hasn't kept its payload to republish it.
    pub(super) fn would_be_dropped(&self, limit: Limit) -> bool {
        let can_republish =
            self.fallback.is_some() || matches!(self.method, ReleaseMethod::Republish { .. });
        limit.is_reached(self.deliveries) && !can_republish
    }

    /// Adds the message to a delay queue. It keeps its `fallback` only if the delay queue is still
    /// less than half full with it. The host stops receiving when the delay queue is full, and
    /// payloads that we keep only as a precaution must not cause that.
    pub(super) fn wait_in(mut self, queue: &DelayQueue<Self>, delay: Duration) {
        if !queue.has_spare_room_for(self.bytes()) {
            self.fallback = None;
        }
        let bytes = self.bytes();
        queue.insert(self, bytes, delay);
    }

    /// The size of the payload that the host keeps for republishing, or 0 if it keeps none.
    pub(super) fn bytes(&self) -> usize {
        match self.fallback.as_ref().unwrap_or(&self.method) {
            ReleaseMethod::Republish { payload, .. } => payload.len(),
            _ => 0,
        }
    }
}

/// How a message goes back to its queue.
pub(super) enum ReleaseMethod {
    /// Requeues a message that no handler has seen, with its annotations unchanged. The return
    /// counts towards RabbitMQ's delivery limit, but not towards `max_deliveries`.
    Uncounted,
    /// Reports a failed delivery. A quorum queue stores `new_id` with a message that had no id.
    Requeue {
        new_id: Option<String>,
        /// Whether the message arrived with a due time in an annotation. Its sender may have forged
        /// that time. A host writes the annotation when it reports a failed delivery, so hosts
        /// trust it on any message that has had one. This requeue would make a forged time look
        /// real, so it must overwrite the annotation.
        has_due: bool,
    },
    Republish {
        payload: Bytes,
        id: String,
        count: u32,
    },
}

#[cfg(test)]
mod tests {
    use pumphouse_contract::message_memory::MessageMemory;

    use super::*;

    #[tokio::test]
    async fn a_small_host_keeps_fallbacks_but_never_fills_its_delay_queue_with_them() {
        let queue = DelayQueue::new(&MessageMemory::new(256 << 20));
        let payload = Bytes::from(vec![0; 1 << 20]);
        for id in 0..100 {
            let (payload, method) = (payload.clone(), ReleaseMethod::Uncounted);
            let fallback = Some(ReleaseMethod::Republish { payload, id: id.to_string(), count: 1 });
            Held { id, method, fallback, deliveries: 1, due: None }.wait_in(&queue, Duration::ZERO);
        }

        assert!(!queue.is_full());
        let has_fallback = Vec::from_iter(queue.take_all().iter().map(|it| it.fallback.is_some()));
        assert_eq!((has_fallback.first(), has_fallback.last()), (Some(&true), Some(&false)));
    }
}
