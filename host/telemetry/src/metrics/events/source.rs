//! The metrics of receiving and settling messages. A subscription does both once for all its
//! handlers.

use prometheus_client::metrics::counter::Counter;
use pumphouse_contract::ports::{Event, SettleFailure};

use super::labels::Subscription;
use crate::metrics::series::{CounterVec, Scope, Timer};

const RECEIVE_ERRORS: [&str; 4] = ["unavailable", "missing", "denied", "other"];
const SETTLE_FAILURES: [&str; 3] = ["retry", "gone", "refused"];

pub(super) struct SourceMetrics {
    receive_duration: Timer,
    consumed_messages: Counter,
    receive_errors: CounterVec<1>,
    receive_timeouts: Counter,

    settle_duration: Timer,
    settle_failures: CounterVec<2>,
    lease_lost: Counter,
}

impl SourceMetrics {
    pub(super) fn new(scope: &Scope<'_>, subscription: Subscription<'_>) -> Self {
        Self {
            receive_duration: subscription.request_timer(scope, "receive", &RECEIVE_ERRORS),
            consumed_messages: subscription.operation(scope, "receive").counter(
                "messaging_client_consumed_messages_total",
                "Messages received, including redeliveries",
            ),
            receive_errors: scope.counter_vec(
                "pumphouse_receive_errors_total",
                "Failed receive requests, by kind",
                ["kind"],
                RECEIVE_ERRORS.map(|kind| [kind]),
            ),
            receive_timeouts: scope.counter(
                "pumphouse_receive_timeouts_total",
                "Receive requests without an answer in time",
            ),

            settle_duration: subscription.request_timer(scope, "settle", &SETTLE_FAILURES),
            settle_failures: scope.counter_vec(
                "pumphouse_settle_failures_total",
                "Failed acknowledgements and releases, by kind",
                ["action", "kind"],
                SETTLE_FAILURES.into_iter().flat_map(|kind| [["ack", kind], ["release", kind]]),
            ),
            lease_lost: scope.counter(
                "pumphouse_lease_lost_total",
                "Deliveries whose lease ended before they were settled. \
                 The message may be handled twice",
            ),
        }
    }

    pub(super) fn record(&self, event: &Event<'_>) {
        match *event {
            Event::Received { messages, took } => {
                self.receive_duration.observe(took, None);
                self.consumed_messages.inc_by(messages as u64);
            }
            Event::ReceiveFailed { kind, took } => {
                let kind = if RECEIVE_ERRORS.contains(&kind) { kind } else { "other" };
                self.receive_duration.observe(took, Some(kind));
                self.receive_errors.inc([kind]);
            }
            Event::ReceiveTimedOut => _ = self.receive_timeouts.inc(),
            Event::Settled { action, failure, took } => {
                self.settle_duration.observe(took, failure.map(failure_label));
                if let Some(failure) = failure {
                    self.settle_failures.inc([action, failure_label(failure)]);
                }
                if failure == Some(SettleFailure::Gone) {
                    self.lease_lost.inc();
                }
            }
            _ => {}
        }
    }
}

fn failure_label(failure: SettleFailure) -> &'static str {
    match failure {
        SettleFailure::Retry => "retry",
        SettleFailure::Gone => "gone",
        SettleFailure::Refused => "refused",
    }
}
