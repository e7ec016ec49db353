//! Stops publishing to a topic that has no subscriber. SNS and Pub/Sub would confirm the messages,
//! and drop them.

use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::{CallError, ErrorKind, ProvisionError};

/// Brokers limit the rate of administrative requests. So after a burst of checks, a busy topic gets
/// one for each interval.
const INTERVAL: Duration = Duration::from_secs(1);
const MAX_BURST: u32 = 10;
/// A check delays the messages that wait for it by at most this time.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a check that was denied or got no answer.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(15);

/// Knows whether one topic keeps its messages.
pub struct SubscriberCheck(Mutex<State>);

struct State {
    /// The last answer.
    keeps_messages: bool,
    answered_at: Option<Instant>,
    /// The earliest time for the next check. It is in the past while some of the burst is left.
    next_check: Instant,
}

impl Default for SubscriberCheck {
    fn default() -> Self {
        let next_check = burst_start(Instant::now());
        Self(Mutex::new(State { keeps_messages: true, answered_at: None, next_check }))
    }
}

impl SubscriberCheck {
    /// Call this before each request that publishes. `ask` asks the broker whether the topic keeps
    /// its messages. If it is too early for that, or the broker doesn't tell, the last answer
    /// applies.
    ///
    /// # Errors
    /// The topic would drop the messages.
    pub async fn run<S>(
        &self,
        ask: impl Future<Output = Result<bool, ProvisionError>>,
    ) -> Result<(), CallError<S>> {
        let called_at = Instant::now();
        let mut state = self.0.lock().await;

        // Concurrent requests share one answer.
        let is_answered = state.answered_at.is_some_and(|at| at > called_at);
        if !is_answered && state.next_check <= called_at {
            state.next_check = state.next_check.max(burst_start(called_at)) + INTERVAL;
            match timeout(TIMEOUT, ask).await {
                Ok(Ok(keeps_messages)) => {
                    state.keeps_messages = keeps_messages;
                    state.answered_at = Some(Instant::now());
                }
                _ if state.keeps_messages => {
                    state.next_check = Instant::now() + PAUSE_AFTER_FAILURE;
                }
                _ => {}
            }
        }

        if state.keeps_messages {
            return Ok(());
        }
        let problem = "the topic is missing or has no subscription, so it would lose the message";
        Err(CallError::new(ErrorKind::Missing, problem))
    }
}

fn burst_start(now: Instant) -> Instant {
    now.checked_sub(INTERVAL * (MAX_BURST - 1)).unwrap_or(now)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_busy_topic_is_checked_once_a_second_and_the_last_answer_applies_meanwhile() {
        let (check, requests) = (SubscriberCheck::default(), AtomicU32::new(0));
        let may_publish = async |answer| {
            let ask = async {
                requests.fetch_add(1, Relaxed);
                Ok(answer)
            };
            check.run::<()>(ask).await.is_ok()
        };

        for _ in 0..100 {
            assert!(may_publish(true).await);
        }
        assert_eq!(requests.load(Relaxed), MAX_BURST);

        sleep(INTERVAL).await;
        assert!(!may_publish(false).await);
        assert!(!may_publish(true).await);
        sleep(INTERVAL).await;
        assert!(may_publish(true).await);
    }
}
