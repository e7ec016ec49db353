//! Acknowledges and releases deliveries.

use std::sync::Arc;
use std::time::Duration;

use cheetah_string::CheetahString;
use futures_util::stream::{self, StreamExt};
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};
use rocketmq_protocol::code::request_code::RequestCode;
use rocketmq_protocol::protocol::header::ack_message_request_header::AckMessageRequestHeader;
use rocketmq_protocol::protocol::header::change_invisible_time_request_header::ChangeInvisibleTimeRequestHeader;
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;

use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, SUCCESS, is_unsent, millis};
use crate::capabilities::{LONGEST_DELAY, SETTLE};
use crate::doubts::Doubts;
use crate::receipt::Receipt;
use crate::routes::Routes;
use crate::{Kind, Rocketmq};

/// NO_MESSAGE: the store no longer has a message at that offset.
const NO_MESSAGE: i32 = 208;

/// SERVICE_NOT_AVAILABLE.
const NOT_NOW: i32 = 14;

/// Why a release isn't sent.
const OVER: &str = "the lease is over, so the message comes again by itself";
const TWICE: &str = "a release was sent and not confirmed: sent twice, the message would come twice. It comes again \
    when its lease is over";

/// Settles the deliveries of one topic and group.
///
/// An acknowledgement can be repeated. On a normal topic, a release can't: for each one, the broker stores another copy
/// of the message and delivers it, even if the receipt is no longer valid. So each lease gets at most one release.
pub(crate) struct Settler {
    pub(crate) rocketmq: Rocketmq,
    /// The names of the topic and the group include the namespace.
    pub(crate) topic: String,
    pub(crate) group: String,
    pub(crate) kind: Kind,
    pub(crate) routes: Arc<Routes>,
    /// Receipts whose release was sent but not confirmed.
    pub(crate) doubts: Doubts,
}

/// A failed request.
struct Failed {
    failure: SettleFailure,
    text: String,
    /// Whether the broker may have done it anyway.
    doubtful: bool,
}

impl From<Fault> for Failed {
    fn from(fault: Fault) -> Self {
        let failure = failure(&fault);
        // If the broker refuses a request, it did nothing. After an internal error, it may have done it.
        let known = fault.code.is_some_and(|code| {
            fault.kind != ErrorKind::Unavailable || [NOT_NOW, NO_MESSAGE].contains(&code)
        });
        Self { failure, text: fault.text, doubtful: !known }
    }
}

impl Failed {
    fn gone(text: &str) -> Self {
        Self { failure: SettleFailure::Gone, text: text.to_owned(), doubtful: false }
    }

    fn unsent(fault: Fault) -> Self {
        Self { doubtful: false, ..fault.into() }
    }
}

impl Settler {
    /// Settles up to 32 deliveries concurrently. The results have the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        stream::iter(batch).map(|settlement| self.one(settlement)).buffered(SETTLE).collect().await
    }

    async fn one(&self, settlement: Settlement) -> Result<(), SettleError> {
        let text = settlement.receipt.as_text();
        let result = match (Receipt::read(&text), settlement.action) {
            (None, _) => Err(Failed {
                failure: SettleFailure::Refused,
                text: "the receipt is none of rocketmq's".to_owned(),
                doubtful: false,
            }),
            (Some(receipt), Action::Ack) => self.send(receipt, Action::Ack).await,
            (Some(receipt), Action::Release(after)) => self.release(receipt, after).await,
        };
        drop(text);
        result.map_err(|Failed { failure, text, .. }| SettleError { settlement, failure, text })
    }

    async fn release(&self, receipt: Receipt<'_>, after: Duration) -> Result<(), Failed> {
        let action = Action::Release(after);
        if receipt.until.is_some_and(|until| until <= self.rocketmq.clock.mono()) {
            return Err(Failed::gone(OVER));
        }
        if self.kind == Kind::Fifo {
            return self.send(receipt, action).await;
        }
        // If this call is cancelled, the receipt stays in `doubts`.
        if !self.doubts.add(receipt.theirs) {
            return Err(Failed::gone(TWICE));
        }
        let result = self.send(receipt, action).await;
        match result {
            Err(Failed { doubtful: true, text, .. }) => Err(Failed {
                failure: SettleFailure::Gone,
                text: format!("{text}; {TWICE}"),
                doubtful: true,
            }),
            known => {
                self.doubts.remove(receipt.theirs);
                known
            }
        }
    }

    async fn send(&self, receipt: Receipt<'_>, action: Action) -> Result<(), Failed> {
        let broker = self.routes.broker(receipt.broker).await.map_err(Failed::unsent)?;
        self.routes.reach(&broker).await.map_err(Failed::unsent)?;
        let handle = self.rocketmq.lease().map_err(Failed::unsent)?;
        let limit = self.rocketmq.timeouts.settle;
        let call =
            handle.invoke_remoting(&broker.address, self.request(receipt, action), millis(limit));
        let failed = match tokio::time::timeout(limit, call).await {
            Ok(Ok(answer)) if answer.code() == SUCCESS => return Ok(()),
            Ok(Ok(answer)) => return Err(Fault::of(&answer).into()),
            Ok(Err(error)) if is_unsent(&error) => Failed::unsent(error.into()),
            Ok(Err(error)) => Fault::from(error).into(),
            Err(_) => Fault::unavailable(format!("no answer within {limit:?}")).into(),
        };
        // Look up the route again, because the broker may have moved.
        self.routes.failed(&broker);
        Err(failed)
    }

    fn request(&self, receipt: Receipt<'_>, action: Action) -> RemotingCommand {
        let Receipt { theirs, place, queue: queue_id, offset, .. } = receipt;
        let topic: CheetahString = place.name(&self.topic, &self.group).into();
        let consumer_group = CheetahString::from_slice(&self.group);
        let extra_info = CheetahString::from_slice(theirs);
        match action {
            Action::Ack => RemotingCommand::create_request_command(
                RequestCode::AckMessage,
                AckMessageRequestHeader {
                    consumer_group,
                    topic,
                    queue_id,
                    extra_info,
                    offset,
                    lite_topic: None,
                    topic_request_header: None,
                },
            ),
            Action::Release(after) => RemotingCommand::create_request_command(
                RequestCode::ChangeMessageInvisibleTime,
                ChangeInvisibleTimeRequestHeader {
                    consumer_group,
                    topic,
                    queue_id,
                    extra_info,
                    offset,
                    invisible_time: delay(after),
                    ..ChangeInvisibleTimeRequestHeader::default()
                },
            ),
        }
    }
}

/// The delay in milliseconds, rounded up and limited to RocketMQ's maximum.
fn delay(after: Duration) -> i64 {
    let whole = after.min(LONGEST_DELAY).as_nanos().div_ceil(1_000_000);
    i64::try_from(whole).unwrap_or(i64::MAX)
}

fn failure(fault: &Fault) -> SettleFailure {
    if fault.code == Some(NO_MESSAGE) { SettleFailure::Gone } else { fault.kind.settle_failure() }
}

#[cfg(test)]
#[path = "settle_tests.rs"]
mod tests;
