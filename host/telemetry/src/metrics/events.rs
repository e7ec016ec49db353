//! The metrics that count the events of a subscription.

use prometheus_client::metrics::counter::Counter;
use pumphouse_contract::dead_letters::DeadLetterResult;
use pumphouse_contract::ports::{Event, Observer, SettleFailure};
use pumphouse_contract::{CallUsage, Count, Decision, Destination, FaultKind, Reason};

use super::NATIVE;
use super::histogram::{COUNTS, Histogram, MEMORY, SHORT_LATENCY};
use super::series::{CounterVec, Families, Scope, Timer};

const REDRIVE_RESULTS: [DeadLetterResult; 6] = [
    DeadLetterResult::Handled,
    DeadLetterResult::Published,
    DeadLetterResult::Removed,
    DeadLetterResult::NotRemoved,
    DeadLetterResult::NotFound,
    DeadLetterResult::Failed,
];
const RECEIVE_ERRORS: [&str; 4] = ["unavailable", "missing", "denied", "other"];
const TRANSACTION_RESULTS: [&str; 4] = ["committed", "rolled-back", "conflict", "outage"];
const SETTLE_FAILURES: [&str; 3] = ["retry", "gone", "refused"];

/// The labels of a subscription's metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subscription<'a> {
    /// Its name.
    pub name: &'a str,
    /// The tenant of its handler.
    pub tenant: &'a str,
    /// Its handler: `tenant/name`.
    pub handler: &'a str,
    /// OpenTelemetry's `messaging.system` for its source.
    pub system: &'a str,
    /// Its source, as configured.
    pub source: &'a str,
}

/// The counters and histograms of one subscription.
pub(super) struct Recorder {
    receive_duration: Timer,
    consumed_messages: Counter,
    receive_errors: CounterVec<1>,
    receive_timeouts: Counter,

    deliveries: CounterVec<3>,
    delivery_count: Histogram,
    dedup_hits: Counter,
    released: Counter,

    call_duration: Timer,
    faults: CounterVec<1>,
    cpu_time: Histogram,
    memory_peak: Histogram,
    instantiation: Histogram,

    published: Counter,
    publish_failures: Counter,
    transactions: CounterVec<1>,

    send_duration: Timer,
    sent_messages: Counter,
    dead_letters: CounterVec<2>,
    native_limit: Option<u32>,
    dead_letter_failures: CounterVec<2>,
    discarded: CounterVec<1>,
    redriven: CounterVec<1>,

    settle_duration: Timer,
    settle_failures: CounterVec<2>,
    lease_lost: Counter,
    delays_shortened: Counter,
}

impl Recorder {
    pub(super) fn new(
        families: &Families,
        subscription: Subscription<'_>,
        native_limit: Option<u32>,
    ) -> Self {
        let Subscription { name, tenant, handler, system, source } = subscription;
        let labels = [("subscription", name), ("tenant", tenant), ("handler", handler)];
        let scope = Scope::new(families).with(labels);
        let operation = |name| {
            scope.with([
                ("messaging_system", system),
                ("messaging_destination_name", source),
                ("messaging_operation_name", name),
            ])
        };

        let request_timer = |name, error_types| {
            operation(name).timer(
                "messaging_client_operation_duration_seconds",
                "Duration of requests to the broker, including the time spent waiting for messages",
                error_types,
            )
        };

        Self {
            receive_duration: request_timer("receive", &RECEIVE_ERRORS[..]),
            consumed_messages: operation("receive").counter(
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

            deliveries: scope.counter_vec(
                "pumphouse_deliveries_total",
                "Deliveries by outcome",
                ["outcome", "reason", "redelivered"],
                delivery_outcomes(),
            ),
            delivery_count: scope.histogram(
                "pumphouse_delivery_count",
                "Number of earlier deliveries of each handled message, 0 for the first",
                &COUNTS,
            ),
            dedup_hits: scope.counter(
                "pumphouse_dedup_hits_total",
                "Duplicates acknowledged without calling the handler",
            ),
            released: scope.counter(
                "pumphouse_released_total",
                "Deliveries released without calling the handler. The broker still counts them",
            ),

            call_duration: operation("process").timer(
                "messaging_process_duration_seconds",
                "Duration of handler calls",
                &FaultKind::ALL.map(FaultKind::label),
            ),
            faults: scope.counter_vec(
                "pumphouse_faults_total",
                "Handler calls that failed, by kind of fault",
                ["kind"],
                FaultKind::ALL.map(|kind| [kind.label()]),
            ),
            cpu_time: scope.histogram(
                "pumphouse_guest_cpu_time_seconds",
                "Processor time of handler calls",
                &SHORT_LATENCY,
            ),
            memory_peak: scope.histogram(
                "pumphouse_guest_memory_peak_bytes",
                "Peak memory of handler calls",
                &MEMORY,
            ),
            instantiation: scope.histogram(
                "pumphouse_guest_instantiation_duration_seconds",
                "Time to create a handler instance",
                &SHORT_LATENCY,
            ),

            published: scope.counter(
                "pumphouse_published_messages_total",
                "Messages of the handler that their destinations confirmed, including repeats",
            ),
            publish_failures: scope.counter(
                "pumphouse_publish_failures_total",
                "Failed attempts to publish a message of the handler",
            ),
            transactions: scope.counter_vec(
                "pumphouse_transactions_total",
                "Transactions in the handler's database, by result",
                ["result"],
                TRANSACTION_RESULTS.map(|result| [result]),
            ),

            send_duration: request_timer("send", &[]),
            sent_messages: operation("send").counter(
                "messaging_client_sent_messages_total",
                "Messages published and confirmed",
            ),
            dead_letters: scope.counter_vec(
                "pumphouse_dead_letter_messages_total",
                "Messages published to a rejection destination, or left to the broker's own policy",
                ["destination", "reason"],
                rejection_routes().chain(native_limit.map(|_| native_route())),
            ),
            native_limit,
            dead_letter_failures: scope.counter_vec(
                "pumphouse_dead_letter_publish_failures_total",
                "Rejected messages that could not be published. They were released",
                ["destination", "reason"],
                rejection_routes(),
            ),
            discarded: scope.counter_vec(
                "pumphouse_discarded_messages_total",
                "Rejected messages discarded because no destination is configured",
                ["reason"],
                Reason::ALL.map(|reason| [reason.label()]),
            ),
            redriven: scope.counter_vec(
                "pumphouse_redrive_messages_total",
                "Dead letters that a redrive selected, by result",
                ["result"],
                REDRIVE_RESULTS.map(|result| [result.label()]),
            ),

            settle_duration: request_timer("settle", &SETTLE_FAILURES),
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
        self.delivery_count.observe(count.0.into());

        let is_last = self.native_limit.is_some_and(|limit| count.0.saturating_add(1) >= limit);
        if is_last && matches!(decision, Decision::Release { .. }) {
            self.dead_letters.inc(native_route());
        }
    }

    fn record_usage(&self, usage: CallUsage) {
        // Usage is empty if it wasn't measured. Zeros would distort the histograms.
        if usage != CallUsage::default() {
            self.cpu_time.observe_duration(usage.cpu);
            self.memory_peak.observe(usage.memory_peak);
            self.instantiation.observe_duration(usage.instantiation);
        }
    }
}

impl Observer for Recorder {
    fn record(&self, event: Event<'_>) {
        match event {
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
            Event::CallStarted => {}
            Event::CallEnded { decision, fault, count, took, usage } => {
                self.record_decision(decision, count);
                self.record_usage(usage);
                self.call_duration.observe(took, fault.map(FaultKind::label));
                if let Some(kind) = fault {
                    self.faults.inc([kind.label()]);
                }
            }
            Event::CallInterrupted { took, usage } => {
                self.record_usage(usage);
                self.call_duration.observe(took, Some(FaultKind::Host.label()));
            }
            Event::RejectedWithoutCall { reason } => {
                self.deliveries.inc(["reject", reason.label(), ""]);
            }
            Event::ReleasedWithoutCall => {
                self.deliveries.inc(["released", "", ""]);
                self.released.inc();
            }
            Event::Unmatched => {}
            Event::Duplicate => {
                self.deliveries.inc(["duplicate", "", ""]);
                self.dedup_hits.inc();
            }
            Event::Published { .. } => _ = self.published.inc(),
            Event::PublishFailed { .. } => _ = self.publish_failures.inc(),
            Event::TransactionEnded { result } => self.transactions.inc([result]),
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
            Event::Settled { action, failure, took } => {
                self.settle_duration.observe(took, failure.map(failure_label));
                if let Some(failure) = failure {
                    self.settle_failures.inc([action, failure_label(failure)]);
                }
                if failure == Some(SettleFailure::Gone) {
                    self.lease_lost.inc();
                }
            }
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

/// The combinations of `destination` and `reason`. Only unacceptable messages go to the
/// invalid-message destination (C-10).
fn rejection_routes() -> impl Iterator<Item = [&'static str; 2]> {
    let dead_letter = Reason::ALL.map(|reason| [Destination::DeadLetter.label(), reason.label()]);
    let invalid = [Destination::InvalidMessage.label(), Reason::Unacceptable.label()];
    dead_letter.into_iter().chain([invalid])
}

fn native_route() -> [&'static str; 2] {
    [NATIVE, Reason::DeliveryError.label()]
}

fn failure_label(failure: SettleFailure) -> &'static str {
    match failure {
        SettleFailure::Retry => "retry",
        SettleFailure::Gone => "gone",
        SettleFailure::Refused => "refused",
    }
}
