//! Checks a queue while the host receives from it, because a policy can change at any time.

use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use tokio::time::sleep;

use crate::amqp::Error;
use crate::client::Client;
use crate::limit::{self, Limit};
use crate::management::{self, Queue, dropped_queue};
use crate::policy;
use crate::settings::SourceSpec;

/// What a source knows about its queue.
pub(super) struct Monitor {
    /// What the server has last reported.
    queue: Mutex<Option<Queue>>,
    /// What the last check has found, for the status.
    problem: Mutex<Option<String>>,
}

impl Monitor {
    pub(super) fn new(queue: Option<Queue>) -> Self {
        Self { queue: Mutex::new(queue), problem: Mutex::default() }
    }

    pub(super) fn limit(&self, spec: &SourceSpec) -> Limit {
        self.queue.lock().as_ref().map_or(Limit::None, |queue| Limit::of(queue, spec))
    }

    pub(super) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Reads the queue for a new consumer, because somebody may have replaced it.
    ///
    /// Uses the known policy if that lets the consumer start, so an outage of the management plugin
    /// doesn't delay it.
    pub(super) async fn refresh(&self, client: &Client, spec: &SourceSpec) -> Result<Queue, Error> {
        let known = self.queue.lock().clone();
        let result = match known.as_ref().filter(|it| limit::check_queue(it, spec).is_ok()) {
            Some(known) => management::get_queue_with(client, &spec.queue, &known.policy).await,
            None => management::get_queue(client, &spec.queue).await,
        };

        // An alarm blocks the request, and may last until we empty the queue.
        let queue = result.or_else(|error| match error.kind {
            ErrorKind::Throttled => known.ok_or(error),
            _ => Err(error),
        })?;
        *self.queue.lock() = Some(queue.clone());
        Ok(queue)
    }

    /// Checks the queue regularly. Returns when receiving could lose messages.
    pub(super) async fn wait_until_unsafe(&self, client: &Client, spec: &SourceSpec) {
        loop {
            sleep(client.settings.check_interval).await;
            let policy = match policy::read(client, &spec.queue).await {
                Ok(policy) => policy,
                Err(error) => {
                    *self.problem.lock() = Some(error.text);
                    continue;
                }
            };

            // The consumer reports an outage of the server.
            let queue = management::get_queue_with(client, &spec.queue, &policy).await;
            let Ok(queue) = queue else { continue };
            *self.queue.lock() = Some(queue.clone());
            if limit::check_queue(&queue, spec).is_err() {
                return;
            }
            if let Ok(problem) = check_dropped_queue(client, spec, &queue).await {
                *self.problem.lock() = problem;
            }
        }
    }
}

/// Returns a problem if RabbitMQ has dropped messages from a queue that we have created.
async fn check_dropped_queue(
    client: &Client,
    spec: &SourceSpec,
    queue: &Queue,
) -> Result<Option<String>, Error> {
    let dropped = dropped_queue(&spec.queue);
    if limit::moves_to(queue, spec) != Some(&dropped) {
        return Ok(None);
    }

    // Without `dead_letter`, the rejected messages go there too.
    let expects_messages = !spec.has_dead_letter || spec.native.is_some();
    match management::get_depth(client, &dropped).await {
        Ok(Some(messages @ 1..)) if !expects_messages => Ok(Some(format!(
            "RabbitMQ has moved messages to queue {dropped} ({messages} waiting); check the policy's delivery limit and time to live, and then add a subscription for that queue"
        ))),
        Ok(_) => Ok(None),
        Err(error) if error.kind == ErrorKind::Missing => Ok(Some(format!(
            "the dead-letter exchange leads to queue {dropped}, which does not exist; create it"
        ))),
        Err(error) => Err(error),
    }
}
