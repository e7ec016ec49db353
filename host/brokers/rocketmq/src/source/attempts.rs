//! Repeats pops on a FIFO topic if their response was lost.
//!
//! The broker has leased the messages in the lost response, which blocks their queue until the
//! lease ends. But each pop has an *attempt id*. A pop that repeats the id gets those messages
//! immediately, with their delivery counts unchanged.

use std::iter::repeat_n;
use std::time::Duration;

use cheetah_string::CheetahString;
use parking_lot::Mutex;
use pumphouse_contract::ports::ReceiveRequest;
use tokio::time::Instant;

use crate::routing::read::BrokerNode;

/// The queue number that asks for all queues of a broker.
pub(crate) const ALL_QUEUES: i32 = -1;

/// A pop asks the broker to wait for messages for some time. The broker may still be working on the
/// pop for this long after that time.
const BROKER_MARGIN: Duration = Duration::from_secs(1);

/// How many times each queue is asked for lost messages. Once isn't enough, because the broker
/// skips a queue that another pop reads at that moment.
const MAX_TRIES: usize = 2;

/// The pops whose response was lost.
#[derive(Default)]
pub(crate) struct LostAttempts(Mutex<Vec<Attempt>>);

#[derive(Clone)]
struct Attempt {
    id: CheetahString,
    broker: CheetahString,
    /// The queues that may have the lost messages. They are asked one by one, because a queue that
    /// has returned its messages must not be asked again with this id. It would deliver them twice.
    queues: Vec<i32>,
    /// When the broker has surely finished with the pop, so that its id can be used again.
    retry_at: Instant,
    /// When the lease of the lost messages ends. After that, repeating the pop is pointless.
    expires_at: Instant,
}

/// A pop in progress. If it is dropped before `finish`, its response counts as lost.
pub(crate) struct PopGuard<'a> {
    lost: &'a LostAttempts,
    attempt: Attempt,
    /// The queue to ask: a single one if the pop is a repetition, otherwise [`ALL_QUEUES`].
    pub(crate) queue: i32,
}

impl LostAttempts {
    pub(crate) fn start(&self, broker: &BrokerNode, request: ReceiveRequest) -> PopGuard<'_> {
        let end = Instant::now() + request.wait;
        let attempt = Attempt {
            id: new_attempt_id(),
            broker: broker.name.clone(),
            queues: repeat_n(0..broker.queues, MAX_TRIES).flatten().collect(),
            retry_at: end + BROKER_MARGIN,
            expires_at: end + request.lease,
        };
        PopGuard { lost: self, attempt, queue: ALL_QUEUES }
    }

    /// The next queue to ask again, if a response of this broker was lost.
    pub(crate) fn next_retry(&self, broker: &BrokerNode) -> Option<PopGuard<'_>> {
        let (now, mut attempts) = (Instant::now(), self.0.lock());
        attempts.retain(|lost| lost.expires_at > now);
        let index =
            attempts.iter().position(|lost| lost.broker == broker.name && lost.retry_at <= now)?;
        let attempt = Attempt { retry_at: now + BROKER_MARGIN, ..attempts.swap_remove(index) };
        let queue = *attempt.queues.last()?;
        Some(PopGuard { lost: self, attempt, queue })
    }
}

impl PopGuard<'_> {
    pub(crate) fn id(&self) -> CheetahString {
        self.attempt.id.clone()
    }

    /// Records that the broker has answered. If queues remain to be asked, `drop` puts the attempt
    /// back for them.
    pub(crate) fn finish(mut self, has_messages: bool) {
        let queues = &mut self.attempt.queues;
        if self.queue == ALL_QUEUES {
            queues.clear();
        } else {
            queues.pop();
        }
        if has_messages {
            queues.retain(|queue| *queue != self.queue);
        }
        self.attempt.retry_at = Instant::now();
    }
}

impl Drop for PopGuard<'_> {
    fn drop(&mut self) {
        if !self.attempt.queues.is_empty() {
            self.lost.0.lock().push(self.attempt.clone());
        }
    }
}

/// An attempt id that no other pop has.
pub(crate) fn new_attempt_id() -> CheetahString {
    format!("{:032x}", rand::random::<u128>()).into()
}
