//! Tests which concurrent publishes share a request to the broker. Time is paused, and each request
//! takes a second.

use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use pumphouse_broker_common::batch::{BatchLimits, BatchSender, Batcher, SendResult};
use pumphouse_broker_common::{CallError, ErrorKind};
use tokio::time::{Instant, sleep, timeout};

const LATENCY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);
const MILLISECOND: Duration = Duration::from_millis(1);

/// Records its requests. A message's id is its text. The part before a colon is its batch key, and
/// only messages with the same batch key may share a request.
#[derive(Default)]
struct Recorder(Mutex<Vec<String>>);

impl BatchSender for Recorder {
    type Message = &'static str;
    type Status = ();

    const LIMITS: BatchLimits = BatchLimits { max_messages: 3, max_bytes: 10, max_requests: 2 };

    fn size(message: &Self::Message) -> usize {
        message.len()
    }

    fn batch_key(message: &Self::Message) -> &str {
        message.split_once(':').map_or("", |(key, _)| key)
    }

    async fn send(&self, messages: &[Self::Message]) -> Result<Vec<SendResult<()>>, CallError<()>> {
        self.0.lock().push(messages.join(" "));
        sleep(if messages.contains(&"hang") { TIMEOUT * 100 } else { LATENCY }).await;

        if messages.contains(&"bad") {
            return Err(CallError::new(ErrorKind::Refused, "bad"));
        }
        if messages.contains(&"down") {
            return Err(CallError::unavailable("down"));
        }
        Ok(messages.iter().map(|message| Ok((*message).to_owned())).collect())
    }
}

fn batcher() -> Batcher<Recorder> {
    Batcher::new(Recorder::default(), TIMEOUT)
}

/// The requests so far, sorted.
fn requests(batcher: &Batcher<Recorder>) -> Vec<String> {
    let mut requests = batcher.sender().0.lock().clone();
    requests.sort();
    requests
}

/// Publishes concurrently. Returns each message's id, or the kind of its error.
async fn publish_all(batcher: &Batcher<Recorder>, messages: &[&'static str]) -> Vec<String> {
    let results = join_all(messages.iter().map(|message| batcher.publish(message))).await;
    let describe = |error: CallError<()>| format!("{:?}", error.kind);
    results.into_iter().map(|result| result.unwrap_or_else(describe)).collect()
}

#[tokio::test(start_paused = true)]
async fn a_lone_message_does_not_wait() {
    let (batcher, start) = (batcher(), Instant::now());
    for message in ["a", "b"] {
        assert_eq!(publish_all(&batcher, &[message]).await, [message]);
    }
    assert_eq!(start.elapsed(), LATENCY * 2);
}

#[tokio::test(start_paused = true)]
async fn batches_respect_the_count_the_size_and_the_key() {
    let batcher = batcher();
    let messages = ["a", "k:1", "b", "c", "d", "k:2", "eeeeeeeee", "ff", "larger than a batch"];
    assert_eq!(publish_all(&batcher, &messages).await, messages);
    assert_eq!(
        requests(&batcher),
        ["a b c", "d eeeeeeeee", "ff", "k:1 k:2", "larger than a batch"]
    );
}

#[tokio::test(start_paused = true)]
async fn messages_that_arrive_during_a_request_share_the_next_without_waiting_for_its_end() {
    let (batcher, start) = (batcher(), Instant::now());
    let publish_at = async |millis: u32, message: &'static str| {
        sleep(MILLISECOND * millis).await;
        batcher.publish(message).await.map(|_| start.elapsed())
    };

    let (hung, _, last) =
        tokio::join!(publish_at(0, "hang"), publish_at(1, "a"), publish_at(3, "b"));
    assert_eq!(requests(&batcher), ["a b", "hang"]);
    assert_eq!(last, Ok(LATENCY + MILLISECOND * 6));
    assert_eq!(hung, Err(CallError::timed_out(TIMEOUT)));
}

#[tokio::test(start_paused = true)]
async fn only_a_refused_batch_is_sent_again_as_single_messages() {
    let batcher = batcher();
    assert_eq!(publish_all(&batcher, &["a", "bad", "b"]).await, ["a", "Refused", "b"]);
    assert_eq!(publish_all(&batcher, &["c", "down"]).await, ["Unavailable"; 2]);
    assert_eq!(requests(&batcher), ["a", "a bad b", "b", "bad", "c down"]);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_stops_waiting_does_not_affect_its_batch() {
    let batcher = batcher();
    let (first, second) =
        tokio::join!(biased; timeout(LATENCY / 2, batcher.publish("a")), batcher.publish("b"));
    assert!(first.is_err());
    assert_eq!(second, Ok("b".to_owned()));
    assert_eq!(requests(&batcher), ["a b"]);
}

#[tokio::test(start_paused = true)]
async fn requests_are_limited_and_abandoned_ones_end() {
    let batcher = batcher();
    let hanging = timeout(LATENCY * 3, publish_all(&batcher, &["hang"; 4]));
    let waiting = async {
        sleep(LATENCY).await;
        assert!(timeout(LATENCY, batcher.publish("never sent")).await.is_err());
        batcher.publish("a").await
    };

    let (_, result) = tokio::join!(hanging, waiting);
    assert_eq!(result, Ok("a".to_owned()));
    assert_eq!(requests(&batcher), ["a", "hang hang", "hang hang"]);
}
