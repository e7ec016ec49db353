//! Repeats pops of a FIFO topic whose answer was lost.
//!
//! The queue gives nothing until the lost messages' lease ends, unless a pop has the same attempt id: it gets the same
//! messages, with their counts unchanged.

use std::iter::repeat_n;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use cheetah_string::CheetahString;
use pumphouse_contract::ports::ReceiveRequest;
use tokio::time::Instant;

use crate::routes::Broker;

/// All queues of a broker.
pub(crate) const ALL: i32 = -1;

/// How long after its wait the broker may still work on a pop.
const MARGIN: Duration = Duration::from_secs(1);

/// How often each queue is asked. The broker skips a queue that another pop reads at that moment.
const MAX_TRIES: usize = 2;

/// The pops whose answer was lost.
#[derive(Default)]
pub(crate) struct LostAttempts(Mutex<Vec<Attempt>>);

#[derive(Clone)]
struct Attempt {
    id: CheetahString,
    broker: CheetahString,
    /// The queues that may hold the lost messages. They are asked one by one: a queue whose messages were received must
    /// not be asked again with this id, because it would give them twice.
    queues: Vec<i32>,
    /// The broker has finished with the pop, so its id can be used again.
    ready: Instant,
    /// The lease of the lost messages has ended.
    expires: Instant,
}

/// A pop in progress. Dropping it before its answer counts as a lost answer.
pub(crate) struct Pop<'a> {
    lost: &'a LostAttempts,
    attempt: Attempt,
    /// One queue if the pop is repeated, otherwise [`ALL`].
    pub(crate) queue: i32,
}

impl LostAttempts {
    pub(crate) fn start(&self, broker: &Broker, ask: ReceiveRequest) -> Pop<'_> {
        let end = Instant::now() + ask.wait;
        let attempt = Attempt {
            id: new_id(),
            broker: broker.name.clone(),
            queues: repeat_n(0..broker.queues, MAX_TRIES).flatten().collect(),
            ready: end + MARGIN,
            expires: end + ask.lease,
        };
        Pop { lost: self, attempt, queue: ALL }
    }

    /// The next queue to ask again, if an answer of this broker was lost.
    pub(crate) fn repeat(&self, broker: &Broker) -> Option<Pop<'_>> {
        let (now, mut all) = (Instant::now(), self.all());
        all.retain(|lost| lost.expires > now);
        let index = all.iter().position(|lost| lost.broker == broker.name && lost.ready <= now)?;
        let attempt = Attempt { ready: now + MARGIN, ..all.swap_remove(index) };
        let queue = *attempt.queues.last()?;
        Some(Pop { lost: self, attempt, queue })
    }

    fn all(&self) -> MutexGuard<'_, Vec<Attempt>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Pop<'_> {
    pub(crate) fn id(&self) -> CheetahString {
        self.attempt.id.clone()
    }

    pub(crate) fn answered(mut self, has_messages: bool) {
        let queues = &mut self.attempt.queues;
        if self.queue == ALL {
            queues.clear();
        } else {
            queues.pop();
        }
        if has_messages {
            queues.retain(|queue| *queue != self.queue);
        }
        self.attempt.ready = Instant::now();
    }
}

impl Drop for Pop<'_> {
    fn drop(&mut self) {
        if !self.attempt.queues.is_empty() {
            self.lost.all().push(self.attempt.clone());
        }
    }
}

/// An attempt id that no other pop has.
pub(crate) fn new_id() -> CheetahString {
    format!("{:032x}", rand::random::<u128>()).into()
}
