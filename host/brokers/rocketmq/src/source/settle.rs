//! Acknowledges and releases messages.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use cheetah_string::CheetahString;
use futures_util::stream::{self, StreamExt};
use parking_lot::Mutex;
use pumphouse_broker_common::ErrorKind;
use pumphouse_contract::ports::{Action, SettleError, SettleFailure, Settlement};
use rocketmq_protocol::code::request_code::RequestCode;
use rocketmq_protocol::protocol::header::ack_message_request_header::AckMessageRequestHeader;
use rocketmq_protocol::protocol::header::change_invisible_time_request_header::ChangeInvisibleTimeRequestHeader;
use rocketmq_protocol::protocol::remoting_command::RemotingCommand;

use crate::calls::{CallError, SUCCESS, from_client, from_response, is_unsent, millis};
use crate::capabilities::{MAX_DELAY, MAX_SETTLE_BATCH};
use crate::routing::read::ReadRoute;
use crate::wire::receipt::Receipt;
use crate::{Kind, Rocketmq};

/// The response code if the broker no longer has a message at that offset.
const NO_MESSAGE: i32 = 208;

const SERVICE_NOT_AVAILABLE: i32 = 14;

/// Why a release isn't sent.
const LEASE_EXPIRED: &str = "the lease has ended, so the broker redelivers the message";
const RELEASE_UNCONFIRMED: &str =
    "the release was not confirmed, and a retry could duplicate the message";

/// Settles the deliveries of one topic and group.
///
/// An acknowledgement can be repeated. On a normal topic, a release can't: for each release, the
/// broker stores another copy of the message and delivers it, even if the receipt is no longer
/// valid. So each lease gets at most one release.
pub(crate) struct Settler {
    pub(crate) rocketmq: Rocketmq,
    /// The names of the topic and the group include the namespace.
    pub(crate) topic: String,
    pub(crate) group: String,
    pub(crate) kind: Kind,
    pub(crate) route: Arc<ReadRoute>,
    /// Receipts whose release was sent but not confirmed.
    pub(crate) unconfirmed: UnconfirmedReleases,
}

/// A failed request.
struct RequestError {
    failure: SettleFailure,
    text: String,
    /// Whether the broker may have carried out the request anyway.
    may_have_succeeded: bool,
}

impl From<CallError> for RequestError {
    fn from(error: CallError) -> Self {
        let failure = settle_failure(&error);
        // If the broker refuses a request, nothing has happened. After an internal error or without
        // a response, the request may have taken effect.
        let had_no_effect = error.status.is_some_and(|code| {
            error.kind != ErrorKind::Unavailable
                || [SERVICE_NOT_AVAILABLE, NO_MESSAGE].contains(&code)
        });
        Self { failure, text: error.text, may_have_succeeded: !had_no_effect }
    }
}

impl RequestError {
    fn gone(text: &str) -> Self {
        Self { failure: SettleFailure::Gone, text: text.to_owned(), may_have_succeeded: false }
    }

    fn unsent(error: CallError) -> Self {
        Self { may_have_succeeded: false, ..error.into() }
    }
}

impl Settler {
    /// Settles up to 32 deliveries concurrently. The results have the order of the batch.
    pub(crate) async fn settle(&self, batch: Vec<Settlement>) -> Vec<Result<(), SettleError>> {
        stream::iter(batch)
            .map(|settlement| self.settle_one(settlement))
            .buffered(MAX_SETTLE_BATCH)
            .collect()
            .await
    }

    async fn settle_one(&self, settlement: Settlement) -> Result<(), SettleError> {
        let text = settlement.receipt.as_text();
        let result = match (Receipt::parse(&text), settlement.action) {
            (None, _) => Err(RequestError {
                failure: SettleFailure::Refused,
                text: "invalid receipt".to_owned(),
                may_have_succeeded: false,
            }),
            (Some(receipt), Action::Remove) => self.send(receipt, Action::Remove).await,
            (Some(receipt), Action::Release(delay)) => self.release(receipt, delay).await,
        };
        drop(text);
        result.map_err(|RequestError { failure, text, .. }| SettleError {
            settlement,
            failure,
            text,
        })
    }

    async fn release(&self, receipt: Receipt<'_>, delay: Duration) -> Result<(), RequestError> {
        let action = Action::Release(delay);
        if receipt.lease_end.is_some_and(|lease_end| lease_end <= self.rocketmq.clock.mono()) {
            return Err(RequestError::gone(LEASE_EXPIRED));
        }
        if self.kind == Kind::Fifo {
            return self.send(receipt, action).await;
        }
        // Record the receipt before sending. If this future is cancelled, the receipt then stays in
        // `unconfirmed`, and a retry can't send a second release.
        if !self.unconfirmed.add(receipt.checkpoint) {
            return Err(RequestError::gone(RELEASE_UNCONFIRMED));
        }
        let result = self.send(receipt, action).await;
        match result {
            Err(RequestError { may_have_succeeded: true, text, .. }) => Err(RequestError {
                failure: SettleFailure::Gone,
                text: format!("{text}; {RELEASE_UNCONFIRMED}"),
                may_have_succeeded: true,
            }),
            result => {
                self.unconfirmed.remove(receipt.checkpoint);
                result
            }
        }
    }

    async fn send(&self, receipt: Receipt<'_>, action: Action) -> Result<(), RequestError> {
        let broker = self.route.broker(receipt.broker).await.map_err(RequestError::unsent)?;
        self.route.probe(&broker).await.map_err(RequestError::unsent)?;
        let handle =
            self.rocketmq.take_handle().map_err(from_client).map_err(RequestError::unsent)?;
        let timeout = self.rocketmq.timeouts.settle;
        let call = handle.invoke_remoting(
            &broker.address,
            self.build_request(receipt, action),
            millis(timeout),
        );
        let error = match tokio::time::timeout(timeout, call).await {
            Ok(Ok(response)) if response.code() == SUCCESS => return Ok(()),
            Ok(Ok(response)) => return Err(from_response(&response).into()),
            Ok(Err(error)) if is_unsent(&error) => RequestError::unsent(from_client(error)),
            Ok(Err(error)) => from_client(error).into(),
            Err(_) => CallError::timed_out(timeout).into(),
        };
        // Look up the route again, because the broker may have moved.
        self.route.record_failure(&broker);
        Err(error)
    }

    fn build_request(&self, receipt: Receipt<'_>, action: Action) -> RemotingCommand {
        let Receipt { checkpoint, origin, queue: queue_id, offset, .. } = receipt;
        let topic: CheetahString = origin.name(&self.topic, &self.group).into();
        let consumer_group = CheetahString::from_slice(&self.group);
        let extra_info = CheetahString::from_slice(checkpoint);
        match action {
            Action::Remove => RemotingCommand::create_request_command(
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
            Action::Release(delay) => RemotingCommand::create_request_command(
                RequestCode::ChangeMessageInvisibleTime,
                ChangeInvisibleTimeRequestHeader {
                    consumer_group,
                    topic,
                    queue_id,
                    extra_info,
                    offset,
                    invisible_time: delay_millis(delay),
                    ..ChangeInvisibleTimeRequestHeader::default()
                },
            ),
        }
    }
}

/// The delay in milliseconds, rounded up and limited to RocketMQ's maximum.
fn delay_millis(delay: Duration) -> i64 {
    let millis = delay.min(MAX_DELAY).as_nanos().div_ceil(1_000_000);
    i64::try_from(millis).unwrap_or(i64::MAX)
}

fn settle_failure(error: &CallError) -> SettleFailure {
    if error.status == Some(NO_MESSAGE) { SettleFailure::Gone } else { error.kind.settle_failure() }
}

/// The capacity of `UnconfirmedReleases`. It can be small, because failed releases are rare and are
/// retried within seconds.
const MAX_UNCONFIRMED: usize = 1_024;

/// The receipts of releases that were sent but not confirmed. Forgets the oldest ones if there are
/// too many.
#[derive(Default)]
pub(crate) struct UnconfirmedReleases(Mutex<VecDeque<String>>);

impl UnconfirmedReleases {
    /// Returns false if the receipt is already known.
    fn add(&self, receipt: &str) -> bool {
        let mut receipts = self.0.lock();
        if receipts.iter().any(|other| other == receipt) {
            return false;
        }
        if receipts.len() >= MAX_UNCONFIRMED {
            receipts.pop_front();
        }
        receipts.push_back(receipt.to_owned());
        true
    }

    fn remove(&self, receipt: &str) {
        let mut receipts = self.0.lock();
        // Search from the end, because requests in progress were added last.
        if let Some(index) = receipts.iter().rposition(|other| other == receipt) {
            receipts.remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calls::classify;

    #[test]
    fn response_codes_map_to_settle_failures() {
        for (code, expected) in [
            (Some(1), SettleFailure::Retry),
            (Some(2), SettleFailure::Retry),
            (Some(215), SettleFailure::Retry),
            (Some(14), SettleFailure::Retry),
            (None, SettleFailure::Retry),
            (Some(17), SettleFailure::Gone),
            (Some(26), SettleFailure::Gone),
            (Some(208), SettleFailure::Gone),
            (Some(13), SettleFailure::Refused),
            (Some(16), SettleFailure::Refused),
        ] {
            let kind = code.map_or(ErrorKind::Unavailable, classify);
            let error = CallError { kind, text: String::new(), status: code };
            assert_eq!(settle_failure(&error), expected, "{code:?}");
        }
    }

    /// If the broker refuses a release, the release can be repeated. After other errors, it may
    /// have taken effect.
    #[test]
    fn a_release_may_have_succeeded_unless_the_broker_refused_it() {
        for (code, may_have_succeeded) in [
            (Some(2), false),
            (Some(14), false),
            (Some(17), false),
            (Some(208), false),
            (Some(215), false),
            (Some(1), true),
            (Some(999), true),
            (None, true),
        ] {
            let kind = code.map_or(ErrorKind::Unavailable, classify);
            let error = RequestError::from(CallError { kind, text: String::new(), status: code });
            assert_eq!(error.may_have_succeeded, may_have_succeeded, "{code:?}");
        }
    }

    #[test]
    fn a_delay_is_rounded_up_and_bounded() {
        let days = Duration::from_secs(24 * 60 * 60);
        for (delay, expected) in [
            (Duration::ZERO, 0),
            (Duration::from_nanos(1), 1),
            (Duration::from_millis(15), 15),
            (Duration::from_micros(15_001), 16),
            (4 * days, 3 * 24 * 60 * 60 * 1_000),
            (Duration::MAX, 3 * 24 * 60 * 60 * 1_000),
        ] {
            assert_eq!(delay_millis(delay), expected);
        }
    }

    #[test]
    fn a_release_is_sent_once() {
        let unconfirmed = UnconfirmedReleases::default();
        assert!(unconfirmed.add("one") && !unconfirmed.add("one") && unconfirmed.add("two"));
        unconfirmed.remove("one");
        assert!(unconfirmed.add("one") && !unconfirmed.add("two"));
    }

    #[test]
    fn the_oldest_unconfirmed_releases_are_forgotten() {
        let unconfirmed = UnconfirmedReleases::default();
        for number in 0..=MAX_UNCONFIRMED {
            assert!(unconfirmed.add(&number.to_string()));
        }
        assert!(unconfirmed.add("0") && !unconfirmed.add(&MAX_UNCONFIRMED.to_string()));
    }
}
