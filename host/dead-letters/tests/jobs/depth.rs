//! Tests the number and the age of dead letters that the metrics show. If the broker doesn't report
//! them, they come from the store's index (rule S-7).

use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::ports::Depth;
use pumphouse_contract::{Clock, Message, Timestamp};
use pumphouse_dead_letters::IndexedDepths;
use pumphouse_pump::SystemClock;
use pumphouse_sqlite::SqliteIndex;
use pumphouse_store::dead_letters::{DeadLetter, EntryState, Index};

use crate::lock::any_lock;

const HOUR: Duration = Duration::from_hours(1);

#[tokio::test]
async fn s_7_the_index_reports_what_the_broker_does_not() {
    let (index, clock) = (Arc::new(SqliteIndex::open(None).unwrap()), SystemClock::new());
    let letter = |hours: u64| {
        let message = Message { id: hours.to_string(), ..Message::default() };
        DeadLetter::new("dead", message, Timestamp(clock.wall().0 - hours * 3_600_000))
    };
    // Three dead letters, which are 9, 5 and 2 hours old. The oldest is missing, so it doesn't
    // count.
    let entries = index.add(&any_lock(), None, [9, 5, 2].map(letter).to_vec()).await.unwrap();
    index.set_state(&any_lock(), vec![entries[0].id.clone()], EntryState::Missing).await.unwrap();
    let depths = IndexedDepths::new(index, Arc::new(clock));

    // The queue, what its broker reports, and the expected count and age in hours.
    for (destination, (messages, oldest_age), expected) in [
        ("dead", (None, None), (Some(2), Some(5))),
        ("dead", (Some(7), None), (Some(7), Some(5))),
        ("dead", (Some(7), Some(HOUR)), (Some(7), Some(1))),
        ("dead", (Some(0), None), (Some(0), None)),
        ("other", (None, None), (Some(0), None)),
    ] {
        let depth =
            depths.complete(destination, Depth { messages, available: None, oldest_age }).await;
        let hours = depth.oldest_age.map(|age| age.as_secs() / HOUR.as_secs());
        assert_eq!((depth.messages, hours), expected, "{destination} {messages:?} {oldest_age:?}");
    }
}
