//! Publishes several messages without waiting for each one. The API and `pumphouse publish` share it.

use std::collections::HashSet;
use std::time::Duration;

use axum::http::StatusCode;
use futures_util::future::join_all;
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::PublishError;
use serde::{Deserialize, Serialize};
use tokio::task::unconstrained;
use tokio::time::Instant;
use utoipa::ToSchema;

use crate::http::response::ApiError;

/// The most messages of one batch. Every broker takes this many in one request, or keeps no order.
pub const MAX_BATCH_MESSAGES: usize = 100;
/// No further message starts after this time, so that the answer comes before its connection ends.
const MAX_BATCH_TIME: Duration = Duration::from_secs(1);

/// What has become of a batch of messages.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct PublishedBatch {
    /// One for each of the first messages. The rest wasn't sent, because one has failed, or because
    /// the time was up.
    pub results: Vec<PublishResult>,
    /// The queue or topic.
    pub source: String,
    /// The source in words, such as `the queue orders`.
    pub label: String,
}

/// What has become of one message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PublishResult {
    /// It is published, and has this id at its broker.
    Id(String),
    /// It isn't published, for this reason.
    Refused(String),
    /// The broker hasn't confirmed it, for this reason. It may have been published.
    Unconfirmed(String),
}

impl From<PublishError> for PublishResult {
    fn from(error: PublishError) -> Self {
        ApiError::from(error).into()
    }
}

impl From<ApiError> for PublishResult {
    fn from(error: ApiError) -> Self {
        let is_outage = error.0 == StatusCode::SERVICE_UNAVAILABLE;
        if is_outage {
            Self::Unconfirmed(error.to_string())
        } else {
            Self::Refused(error.to_string())
        }
    }
}

impl PublishedBatch {
    /// Starts the messages in their order, up to `max_concurrent` at a time. A message waits until
    /// the broker has confirmed the earlier ones with its ordering key.
    pub async fn publish<E: Into<PublishResult>, F: Future<Output = Result<String, E>>>(
        messages: Vec<Outgoing>,
        max_concurrent: usize,
        publish: impl Fn(Outgoing) -> F,
    ) -> Self {
        let (mut results, began) = (Vec::new(), Instant::now());
        let mut messages = messages.into_iter().peekable();

        while messages.peek().is_some() && began.elapsed() < MAX_BATCH_TIME {
            let mut keys = HashSet::new();
            let mut has_new_key =
                |next: &Outgoing| next.ordering_key.clone().is_none_or(|key| keys.insert(key));
            let together = std::iter::from_fn(|| messages.next_if(&mut has_new_key));
            // If Tokio made the messages yield, they would continue in another order.
            let ended = unconstrained(join_all(together.take(max_concurrent).map(&publish))).await;

            let has_failed = ended.iter().any(Result::is_err);
            results.extend(ended.into_iter().map(|it| it.map_or_else(E::into, PublishResult::Id)));
            if has_failed {
                break;
            }
        }
        Self { results, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tokio::time::sleep;

    use super::*;

    /// Publishes messages that are named by their keys, `-` for none. Each takes 400 ms. The broker
    /// refuses `!`, and doesn't answer `?`. Also returns when each started.
    async fn publish(keys: &str) -> (String, Vec<u128>) {
        let (began, starts) = (Instant::now(), Mutex::new(Vec::new()));
        let message = |key: char| Outgoing {
            ordering_key: (key != '-').then(|| key.to_string()),
            ..Outgoing::default()
        };
        let batch = PublishedBatch::publish(keys.chars().map(message).collect(), 9, async |it| {
            starts.lock().unwrap().push(began.elapsed().as_millis());
            sleep(Duration::from_millis(400)).await;
            match it.ordering_key.as_deref().unwrap_or("-") {
                "!" => Err(PublishError::Refused("q".into(), "no".into())),
                "?" => Err(PublishError::Unavailable("q".into(), "silent".into())),
                key => Ok(key.to_owned()),
            }
        });
        let results = batch.await.results.into_iter().map(|result| match result {
            PublishResult::Id(id) => id,
            PublishResult::Refused(_) => "!".into(),
            PublishResult::Unconfirmed(_) => "?".into(),
        });
        (results.collect(), starts.into_inner().unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_repeated_key_waits_and_a_slow_batch_ends_early() {
        assert_eq!(publish("a--ba-aa").await, ("a--ba-a".into(), vec![0, 0, 0, 0, 400, 400, 800]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_failure_ends_the_batch_after_the_messages_that_have_started() {
        assert_eq!(publish("aa!-?a").await.0, "aa!-?");
    }
}
