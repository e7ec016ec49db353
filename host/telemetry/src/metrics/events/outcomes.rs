//! The metrics of what happens to a message, whether or not a handler got it.

use prometheus_client::metrics::counter::Counter;
use pumphouse_contract::ports::Event;
use pumphouse_contract::{Count, DeadLetterResult, Decision, Destination, Reason};

use super::labels::{NATIVE, Subscription};
use crate::metrics::series::{CounterVec, Scope, Timer};

const REDRIVE_RESULTS: [DeadLetterResult; 8] = [
    DeadLetterResult::Handled,
    DeadLetterResult::Published,
    DeadLetterResult::Removed,
    DeadLetterResult::NotRemoved,
    DeadLetterResult::NotFound,
    DeadLetterResult::Duplicate,
    DeadLetterResult::Unknown,
    DeadLetterResult::Failed,
];

pub(super) struct OutcomeMetrics {
    deliveries: CounterVec<3>,
    released: Counter,

    send_duration: Timer,
    sent_messages: Counter,
    dead_letters: CounterVec<2>,
    native_limit: Option<u32>,
    dead_letter_failures: CounterVec<2>,
    discarded: CounterVec<1>,
    redriven: CounterVec<1>,

    delays_shortened: Counter,
}

impl OutcomeMetrics {
    pub(super) fn new(
        scope: &Scope<'_>,
        subscription: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Self {
        Self {
            deliveries: scope.counter_vec(
                "pumphouse_deliveries_total",
                "Deliveries by outcome",
                ["outcome", "reason", "redelivered"],
                delivery_outcomes(),
            ),
            released: scope.counter(
                "pumphouse_released_total",
                "Deliveries released without calling the handler. Most brokers still count them",
            ),

            send_duration: subscription.request_timer(scope, "send", &[]),
            sent_messages: subscription.operation(scope, "send").counter(
                "messaging_client_sent_messages_total",
                "Messages published and confirmed",
            ),
            dead_letters: scope.counter_vec(
                "pumphouse_dead_letter_messages_total",
                "Dead letters published to a destination, or left to the broker's own policy",
                ["destination", "reason"],
                rejection_routes().chain(native_limit.map(|_| native_route())),
            ),
            native_limit,
            dead_letter_failures: scope.counter_vec(
                "pumphouse_dead_letter_publish_failures_total",
                "Dead letters that could not be published. They were released",
                ["destination", "reason"],
                rejection_routes(),
            ),
            discarded: scope.counter_vec(
                "pumphouse_discarded_messages_total",
                "Rejected messages that the host discarded, or left to their broker",
                ["reason"],
                Reason::ALL.map(|reason| [reason.label()]),
            ),
            redriven: scope.counter_vec(
                "pumphouse_redrive_messages_total",
                "Dead letters that a redrive selected, by result",
                ["result"],
                REDRIVE_RESULTS.map(|result| [result.label()]),
            ),

            delays_shortened: scope.counter(
                "pumphouse_delays_shortened_total",
                "Deferrals whose delay was longer than the broker allows",
            ),
        }
    }

    fn record_decision(&self, decision: &Decision, count: Count) {
        let redelivered = if count.0 == 0 { "false" } else { "true" };
        self.deliveries.inc(match decision {
            Decision::Ack => ["ack", "", redelivered],
            Decision::Release { .. } => ["defer", "", redelivered],
            Decision::Reject(reason, _) => ["reject", reason.label(), redelivered],
        });

        // After `native_limit` deliveries, the broker moves the message to its own dead-letter
        // queue without telling us. So deferring the last delivery counts as a dead letter.
        let is_last = self.native_limit.is_some_and(|limit| count.0.saturating_add(1) >= limit);
        if is_last && matches!(decision, Decision::Release { .. }) {
            self.dead_letters.inc(native_route());
        }
    }

    pub(super) fn record(&self, event: &Event<'_>) {
        match *event {
            Event::CallEnded { decision, count, .. } => self.record_decision(decision, count),
            Event::Duplicate => self.deliveries.inc(["duplicate", "", ""]),
            Event::RejectedWithoutCall { reason } => {
                self.deliveries.inc(["reject", reason.label(), ""]);
            }
            Event::ReleasedWithoutCall => {
                self.deliveries.inc(["released", "", ""]);
                self.released.inc();
            }
            Event::DelayShortened => _ = self.delays_shortened.inc(),
            Event::CopyPublished { to, reason, took } => {
                self.send_duration.observe(took, None);
                self.sent_messages.inc();
                self.dead_letters.inc([to.label(), reason.label()]);
            }
            Event::CopyFailed { to, reason } => {
                self.dead_letter_failures.inc([to.label(), reason.label()]);
            }
            Event::Discarded { reason } => self.discarded.inc([reason.label()]),
            Event::Redriven { result } => self.redriven.inc([result.label()]),
            _ => {}
        }
    }
}

/// The combinations of `outcome`, `reason` and `redelivered`, the most frequent first.
/// `redelivered` is empty if the handler wasn't called.
fn delivery_outcomes() -> Vec<[&'static str; 3]> {
    let mut outcomes = Vec::new();
    for redelivered in ["false", "true"] {
        outcomes.extend([["ack", "", redelivered], ["defer", "", redelivered]]);
        outcomes.extend(Reason::ALL.map(|reason| ["reject", reason.label(), redelivered]));
    }
    outcomes.extend([["duplicate", "", ""], ["released", "", ""]]);
    outcomes.extend(Reason::ALL.map(|reason| ["reject", reason.label(), ""]));
    outcomes
}

/// The possible combinations of the labels `destination` and `reason`. Only messages that are
/// rejected as `unacceptable` go to the invalid-message destination (C-10).
fn rejection_routes() -> impl Iterator<Item = [&'static str; 2]> {
    let dead_letter = Reason::ALL.map(|reason| [Destination::DeadLetter.label(), reason.label()]);
    let invalid = [Destination::InvalidMessage.label(), Reason::Unacceptable.label()];
    dead_letter.into_iter().chain([invalid])
}

/// The labels for a message that the broker's own ("native") dead-letter policy moves.
fn native_route() -> [&'static str; 2] {
    [NATIVE, Reason::DeliveryError.label()]
}
