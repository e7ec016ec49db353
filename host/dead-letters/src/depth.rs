//! Reports the depth of a dead-letter queue. Where the broker doesn't report it, it comes from the
//! store's index of dead letters.

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::Clock;
use pumphouse_contract::ports::Depth;
use pumphouse_store::dead_letters::{EntryCount, EntryState, Index};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

/// How long counts are reused, so that one request serves all subscriptions.
const MAX_AGE: Duration = Duration::from_secs(10);
/// The time limit for the index's answer. Without it, an index that hangs would also hold up the
/// figures that the broker has reported.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The depths of all destinations according to the index.
pub struct IndexedDepths {
    index: Arc<dyn Index>,
    clock: Arc<dyn Clock>,
    /// The time of the last request, and the last answer, if there was one.
    last: Mutex<Option<(Instant, Option<Vec<EntryCount>>)>>,
}

impl IndexedDepths {
    /// Creates an empty cache. The index is first asked when a depth needs it.
    #[must_use]
    pub fn new(index: Arc<dyn Index>, clock: Arc<dyn Clock>) -> Self {
        Self { index, clock, last: Mutex::default() }
    }

    /// Returns the depth that the broker has `reported`, with its gaps filled from the index. If
    /// the index fails, its last answer is used, so that an outage of the store doesn't silence an
    /// alert about dead letters.
    pub async fn complete(&self, destination: &str, reported: Depth) -> Depth {
        // The index isn't needed if the broker has reported both figures, or that the destination
        // is empty. An empty destination has no age, even if the index still has entries for it.
        if let Depth { messages: Some(0), .. }
        | Depth { messages: Some(_), oldest_age: Some(_), .. } = reported
        {
            return reported;
        }

        let indexed = self.read(destination).await.unwrap_or_default();
        Depth {
            messages: reported.messages.or(indexed.messages),
            oldest_age: reported.oldest_age.or(indexed.oldest_age),
            ..reported
        }
    }

    async fn read(&self, destination: &str) -> Option<Depth> {
        let mut last = self.last.lock().await;
        if last.as_ref().is_none_or(|(at, _)| at.elapsed() >= MAX_AGE) {
            let counts = timeout(TIMEOUT, self.index.counts()).await;
            let previous = last.take().and_then(|(_, counts)| counts);
            *last = Some((Instant::now(), counts.ok().and_then(Result::ok).or(previous)));
        }

        let mut counts = last.as_ref()?.1.as_ref()?.iter();
        let waiting =
            counts.find(|it| it.destination == destination && it.state == EntryState::Waiting);
        let now = self.clock.wall();
        Some(Depth {
            messages: Some(waiting.map_or(0, |waiting| waiting.count)),
            available: None,
            oldest_age: waiting.map(|it| Duration::from_millis(now.0.saturating_sub(it.oldest.0))),
        })
    }
}
