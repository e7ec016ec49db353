//! The metrics of one handler's calls in one subscription.

use prometheus_client::metrics::counter::Counter;
use pumphouse_contract::ports::Event;
use pumphouse_contract::{CallUsage, FaultKind};

use super::labels::Subscription;
use crate::metrics::histogram::{BATCH_SIZES, COUNTS, MEMORY, SHORT_LATENCY};
use crate::metrics::series::{CounterVec, LazyHistogram, Scope, Timer};

const TRANSACTION_RESULTS: [&str; 4] = ["committed", "rolled-back", "conflict", "outage"];

pub(super) struct CallMetrics {
    delivery_count: LazyHistogram,
    dedup_hits: Counter,
    missing_keys: Counter,

    call_duration: Timer,
    faults: CounterVec<1>,
    aborted: Counter,
    cpu_time: LazyHistogram,
    memory_peak: LazyHistogram,
    instantiation: LazyHistogram,
    batch_size: LazyHistogram,
    failed_batches: Counter,

    published: Counter,
    publish_failures: Counter,
    transactions: CounterVec<1>,
}

impl CallMetrics {
    pub(super) fn new(scope: &Scope<'_>, subscription: Subscription<'_>) -> Self {
        Self {
            delivery_count: scope.histogram(
                "pumphouse_delivery_count",
                "Number of earlier deliveries of each handled message, 0 for the first",
                &COUNTS,
            ),
            dedup_hits: scope.counter(
                "pumphouse_dedup_hits_total",
                "Duplicates acknowledged without calling the handler",
            ),
            missing_keys: scope.counter(
                "pumphouse_dedup_missing_keys_total",
                "Messages without the header that deduplicate.key names",
            ),

            call_duration: subscription.operation(scope, "process").timer(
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
            aborted: scope.counter(
                "pumphouse_aborted_calls_total",
                "Calls that the host aborted for lack of memory or connections, or at a shutdown",
            ),
            cpu_time: scope.histogram(
                "pumphouse_handler_cpu_time_seconds",
                "Processor time of handler calls",
                &SHORT_LATENCY,
            ),
            memory_peak: scope.histogram(
                "pumphouse_handler_memory_peak_bytes",
                "Peak memory of handler calls",
                &MEMORY,
            ),
            instantiation: scope.histogram(
                "pumphouse_handler_instantiation_duration_seconds",
                "Time to create a handler instance",
                &SHORT_LATENCY,
            ),
            batch_size: scope.histogram(
                "pumphouse_batch_size",
                "Number of messages in each batch",
                &BATCH_SIZES,
            ),
            failed_batches: scope.counter(
                "pumphouse_failed_batches_total",
                "Batches whose messages had to run again alone",
            ),

            published: scope.counter(
                "pumphouse_published_messages_total",
                "Messages of the handler that their destinations confirmed, including repeats",
            ),
            publish_failures: scope.counter(
                "pumphouse_publish_failures_total",
                "Failures to publish a message of the handler",
            ),
            transactions: scope.counter_vec(
                "pumphouse_transactions_total",
                "Transactions in the handler's database, by result",
                ["result"],
                TRANSACTION_RESULTS.map(|result| [result]),
            ),
        }
    }

    pub(super) fn record(&self, event: &Event<'_>) {
        match *event {
            Event::CallEnded { fault, count, took, usage, .. } => {
                self.delivery_count.observe(count.0.into());
                self.record_usage(usage);
                self.call_duration.observe(took, fault.map(FaultKind::label));
                if let Some(kind) = fault {
                    self.faults.inc([kind.label()]);
                }
            }
            // The call ended without a decision and will be repeated, for example after a database
            // conflict. It isn't the handler's fault, so only its cost counts.
            Event::CallInterrupted { took, usage } => {
                self.record_usage(usage);
                self.call_duration.observe(took, Some(FaultKind::Host.label()));
            }
            Event::BatchEnded { messages, has_failed } => {
                self.batch_size.observe(messages as u64);
                self.failed_batches.inc_by(has_failed.into());
            }
            // The host stopped a call because its tenant lacked memory or connections. The call's
            // duration and usage are recorded with the `CallInterrupted` or `CallEnded` that
            // follows.
            Event::CallAborted => _ = self.aborted.inc(),
            Event::Duplicate => _ = self.dedup_hits.inc(),
            Event::KeyMissing => _ = self.missing_keys.inc(),
            Event::Published => _ = self.published.inc(),
            Event::PublishFailed => _ = self.publish_failures.inc(),
            Event::TransactionEnded { result } => self.transactions.inc([result]),
            _ => {}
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
