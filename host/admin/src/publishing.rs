//! Publishes several messages without waiting for each one. The API and `pumphouse publish` share it.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::Outgoing;
use serde::{Deserialize, Serialize};
use tokio::task::unconstrained;
use tokio::time::Instant;
use utoipa::ToSchema;

/// The most messages of one batch. Every broker takes this many in one request, or keeps no order.
pub const MAX_BATCH_MESSAGES: usize = 100;
/// No further message starts after this time, so that the answer comes before its connection ends.
const MAX_BATCH_TIME: Duration = Duration::from_secs(1);

/// What has become of a batch of messages.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct PublishedBatch {
    /// The broker's ids of the first messages. If some are missing and there is no `error`, the time
    /// was up. Send the rest again.
    pub ids: Vec<String>,
    /// Why the next message has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The positions of the later messages that were published in spite of the error, from 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_published: Vec<usize>,
    /// The queue or topic.
    pub source: String,
    /// The source in words, such as `the queue orders`.
    pub label: String,
}

impl PublishedBatch {
    /// Starts the messages in their order, up to `max_concurrent` at a time. A message waits until
    /// the broker has confirmed the earlier ones with its ordering key.
    ///
    /// # Errors
    /// The first message has failed, and no other one is published.
    pub async fn publish<E: ToString, F: Future<Output = Result<String, E>>>(
        messages: Vec<Outgoing>,
        max_concurrent: usize,
        publish: impl Fn(Outgoing) -> F,
    ) -> Result<Self, E> {
        let (mut batch, began) = (Self::default(), Instant::now());
        let mut messages = messages.into_iter().peekable();

        while messages.peek().is_some() && began.elapsed() < MAX_BATCH_TIME {
            let mut keys = HashSet::new();
            let mut has_new_key =
                |next: &Outgoing| next.ordering_key.clone().is_none_or(|key| keys.insert(key));
            let together = std::iter::from_fn(|| messages.next_if(&mut has_new_key));
            // If Tokio made the messages yield, they would continue in another order.
            let results =
                unconstrained(join_all(together.take(max_concurrent).map(&publish))).await;

            let mut results = (batch.ids.len()..).zip(results);
            while let Some((_, result)) = results.next() {
                match result {
                    Ok(id) => batch.ids.push(id),
                    Err(error) => {
                        let published = results.filter(|(_, result)| result.is_ok());
                        batch.also_published = published.map(|(position, _)| position).collect();
                        if batch.ids.is_empty() && batch.also_published.is_empty() {
                            return Err(error);
                        }
                        return Ok(Self { error: Some(error.to_string()), ..batch });
                    }
                }
            }
        }
        Ok(batch)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tokio::time::sleep;

    use super::*;

    /// Publishes messages that are named by their keys, `-` for none. Each takes 400 ms, and `!` fails.
    /// Also returns when each started.
    async fn publish(keys: &str) -> (Result<PublishedBatch, String>, Vec<u128>) {
        let (began, starts) = (Instant::now(), Mutex::new(Vec::new()));
        let message = |key: char| Outgoing {
            ordering_key: (key != '-').then(|| key.to_string()),
            ..Outgoing::default()
        };
        let batch = PublishedBatch::publish(keys.chars().map(message).collect(), 9, async |it| {
            starts.lock().unwrap().push(began.elapsed().as_millis());
            sleep(Duration::from_millis(400)).await;
            let key = it.ordering_key.unwrap_or("-".into());
            if key == "!" { Err("refused".to_owned()) } else { Ok(key) }
        });
        (batch.await, starts.into_inner().unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_repeated_key_waits_and_a_slow_batch_ends_early() {
        let (batch, starts) = publish("a--ba-aa").await;
        assert_eq!(batch.unwrap().ids.concat(), "a--ba-a");
        assert_eq!(starts, [0, 0, 0, 0, 400, 400, 800]);
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_error_the_result_names_each_published_message() {
        let PublishedBatch { ids, error, also_published, .. } = publish("aa!-a").await.0.unwrap();
        assert_eq!((ids.len(), error.as_deref(), also_published), (2, Some("refused"), vec![3]));
        assert_eq!(publish("!").await.0.unwrap_err(), "refused");
    }
}
