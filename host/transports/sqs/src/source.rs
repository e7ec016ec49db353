use std::sync::Arc;
use std::time::Duration;

use aws_sdk_sqs::types::{Message as SqsMessage, MessageSystemAttributeName};
use pumphouse_contract::ports::{
    Action, BoxFuture, Capabilities, Counter, Ordering, ReceiveError, ReceiveRequest, SettleError,
    Settlement, Source, extend_by_release,
};
use pumphouse_contract::{Clock, Delivery, Lease, Receipt};

use crate::calls::bounded;
use crate::incoming::{Reading, delivery, is_identified};
use crate::name::queue_name;
use crate::settle::Settler;
use crate::{SourceSpec, Sqs, Timeouts, receipt};

/// SQS's maximum number of messages per receive, and of entries per settlement request.
pub(crate) const BATCH: usize = 10;

const LONGEST_WAIT: Duration = Duration::from_secs(20);

/// The maximum lease. SQS also never hides a message for longer than this after its receive.
pub(crate) const LONGEST_LEASE: Duration = Duration::from_secs(12 * 60 * 60);

/// How long settlements and small receives wait for others to share a request.
const LINGER: Duration = Duration::from_millis(5);

/// The system attributes that deliveries need. Requesting `All` would transfer and parse more.
const READ: [MessageSystemAttributeName; 5] = [
    MessageSystemAttributeName::ApproximateReceiveCount,
    MessageSystemAttributeName::ApproximateFirstReceiveTimestamp,
    MessageSystemAttributeName::SentTimestamp,
    MessageSystemAttributeName::MessageGroupId,
    MessageSystemAttributeName::AwsTraceHeader,
];

pub(crate) struct SqsSource {
    polls: aws_sdk_sqs::Client,
    settler: Settler,
    queue: String,
    url: String,
    reading: Reading,
    timeouts: Timeouts,
    clock: Arc<dyn Clock>,
    capabilities: Capabilities,
}

impl SqsSource {
    pub(crate) fn new(sqs: &Sqs, spec: &SourceSpec, url: String, clock: Arc<dyn Clock>) -> Self {
        Self {
            polls: sqs.polls.clone(),
            settler: Settler {
                client: sqs.work.clone(),
                url: url.clone(),
                limit: sqs.timeouts.settle,
                clock: Arc::clone(&clock),
            },
            capabilities: capabilities(queue_name(&spec.queue).ends_with(".fifo")),
            queue: spec.queue.clone(),
            url,
            reading: spec.into(),
            timeouts: sqs.timeouts,
            clock,
        }
    }

    async fn poll(&self, request: ReceiveRequest) -> Result<Vec<Delivery>, ReceiveError> {
        let wait = request.wait.min(LONGEST_WAIT);
        let visible_after =
            whole_seconds(request.lease.clamp(Duration::from_secs(1), LONGEST_LEASE));
        let call = self
            .polls
            .receive_message()
            .queue_url(&self.url)
            .max_number_of_messages(at_most(request.max.clamp(1, BATCH)))
            .wait_time_seconds(at_most(wait.as_secs()))
            .visibility_timeout(at_most(visible_after))
            .set_message_system_attribute_names(Some(READ.to_vec()))
            .message_attribute_names("All")
            .send();
        let answer = bounded(wait + self.timeouts.poll_margin, call)
            .await
            .map_err(|fault| fault.kind.receive_error(&self.queue, fault.text))?;
        let messages = answer.messages.unwrap_or_default();
        if messages.is_empty() && wait.as_secs() == 0 {
            // SQS waits for whole seconds only. Waiting here keeps the pump from polling without a pause.
            tokio::time::sleep(wait).await;
        }
        let lease = Lease::from(self.clock.mono(), Duration::from_secs(visible_after));
        self.deliver(messages, lease).await
    }

    async fn deliver(
        &self,
        messages: Vec<SqsMessage>,
        lease: Lease,
    ) -> Result<Vec<Delivery>, ReceiveError> {
        if !messages.iter().all(is_identified) {
            self.give_back(&messages, lease).await;
            let text = "the answer has a message without an id or a receipt handle".to_owned();
            return Err(ReceiveError::Other(self.queue.clone(), text));
        }
        Ok(messages.into_iter().map(|it| delivery(it, lease, self.reading)).collect())
    }

    /// Best effort: messages that aren't released come back when their leases end.
    async fn give_back(&self, messages: &[SqsMessage], lease: Lease) {
        let batch: Vec<Settlement> = messages
            .iter()
            .filter_map(SqsMessage::receipt_handle)
            .map(|handle| Settlement {
                receipt: receipt::seal(lease.received, handle),
                action: Action::Release(Duration::ZERO),
            })
            .collect();
        let left = self.settler.settle(batch).await.into_iter().filter(Result::is_err).count();
        if left > 0 {
            tracing::warn!(queue = %self.queue, messages = left, "messages not released: they come back when their leases end");
        }
    }
}

impl Source for SqsSource {
    fn capabilities(&self) -> &Capabilities {
        &self.capabilities
    }

    fn receive(
        &self,
        request: ReceiveRequest,
    ) -> BoxFuture<'_, Result<Vec<Delivery>, ReceiveError>> {
        Box::pin(self.poll(request))
    }

    fn extend(&self, receipt: Receipt, lease: Duration) -> BoxFuture<'_, Result<(), SettleError>> {
        Box::pin(extend_by_release(self, receipt, lease))
    }

    fn settle(&self, batch: Vec<Settlement>) -> BoxFuture<'_, Vec<Result<(), SettleError>>> {
        Box::pin(self.settler.settle(batch))
    }

    /// Does nothing: queues share the connections, which close when the last client is dropped.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// The capabilities of a standard queue. A FIFO queue also keeps the order within each message group, and one receive
/// may return several messages of a group.
pub const CAPABILITIES: Capabilities = Capabilities {
    system: "aws_sqs",
    receive_batch: BATCH,
    settle_batch: BATCH,
    settle_linger: LINGER,
    receive_linger: LINGER,
    max_wait: LONGEST_WAIT,
    max_delay: LONGEST_LEASE,
    delay_counts_from_receive: true,
    max_lease: LONGEST_LEASE,
    extends_lease: true,
    counter: Counter::Approximate,
    count_advances: true,
    ordering: Ordering::None,
    batch_may_share_key: false,
};

fn capabilities(fifo: bool) -> Capabilities {
    let ordering = if fifo { Ordering::Key } else { Ordering::None };
    Capabilities { ordering, batch_may_share_key: fifo, ..CAPABILITIES }
}

/// Rounds up, because SQS takes whole seconds.
pub(crate) fn whole_seconds(time: Duration) -> u64 {
    time.as_secs().saturating_add(u64::from(time.subsec_nanos() > 0))
}

/// For numbers that are known to be small.
pub(crate) fn at_most(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_are_rounded_up() {
        let table = [(0, 0), (1, 1), (999, 1), (1_000, 1), (1_001, 2), (43_200_000, 43_200)];
        for (millis, seconds) in table {
            assert_eq!(whole_seconds(Duration::from_millis(millis)), seconds, "{millis} ms");
        }
    }
}
