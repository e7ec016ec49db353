//! Test helpers that parse metrics like a scraper, and build sample statuses.

use std::time::Duration;

use pumphouse_contract::isolation::{
    ConfinementPart, Isolation, IsolationStatus, MissingPart, Shortage, WorkerFailure, WorkerStatus,
};
use pumphouse_contract::ports::{
    Condition, Depth, Event, HandlerStatus, SettleFailure, SubscriptionStatus, UnfinishedMessage,
    UnreadQueue,
};
use pumphouse_contract::{
    CallReport, CallUsage, Count, Decision, Destination, Fault, FaultKind, HandlerUsage, Reason,
    TenantStatus, Usage,
};
use pumphouse_telemetry::{HostStatus, Metrics, SharedStoreStatus, Subscription};

pub(crate) const ORDERS: Subscription<'static> = Subscription {
    name: "orders",
    tenant: "acme",
    handler: "acme/orders",
    system: "aws_sqs",
    source: "orders-queue",
};

/// The labels for `ORDERS` as a whole, when it has several handlers.
pub(crate) const ALL_HANDLERS: Subscription<'static> = Subscription { handler: "acme/*", ..ORDERS };

/// The samples of one scrape.
pub(crate) struct Scrape(Vec<Sample>);

struct Sample {
    name: String,
    /// As in the text, without braces.
    labels: String,
    value: f64,
}

impl Scrape {
    /// Parses all samples. Panics if a line is invalid.
    pub(crate) fn parse(text: &str) -> Self {
        Self(text.lines().filter(|line| !line.starts_with('#')).map(Sample::parse).collect())
    }

    /// The value of the sample with this name and these labels. If several match, the one with the
    /// fewest other labels.
    pub(crate) fn value(&self, name: &str, labels: &str) -> Option<f64> {
        let wanted: Vec<&str> = labels.split(',').filter(|label| !label.is_empty()).collect();
        self.0
            .iter()
            .filter(|s| s.name == name)
            .filter(|s| wanted.iter().all(|label| s.labels.split(',').any(|l| l == *label)))
            .min_by_key(|s| s.labels.matches(',').count())
            .map(|s| s.value)
    }

    /// The number of counters above 0.
    pub(crate) fn nonzero_counters(&self) -> usize {
        self.0.iter().filter(|s| s.name.ends_with("_total") && s.value > 0.0).count()
    }

    /// All label names of a metric. `None` if it has no sample.
    pub(crate) fn labels(&self, name: &str) -> Option<Vec<String>> {
        let mut samples = self.0.iter().filter(|s| s.name == name).peekable();
        samples.peek()?;
        let key = |label: &str| label.split('=').next().unwrap_or_default().to_owned();
        let names = samples.flat_map(|s| s.labels.split(',').map(key).collect::<Vec<_>>());
        Some(names.collect())
    }
}

impl Sample {
    fn parse(line: &str) -> Self {
        let (series, value) = line.rsplit_once(' ').unwrap();
        let (name, labels) = series.split_once('{').unwrap_or((series, "}"));
        let labels = labels.strip_suffix('}').unwrap();
        Self { name: name.into(), labels: labels.into(), value: value.parse().unwrap() }
    }
}

pub(crate) fn status(name: &str, condition: Condition) -> SubscriptionStatus {
    SubscriptionStatus {
        name: name.into(),
        condition,
        in_flight: 3,
        oldest_in_progress: Some(Duration::from_millis(2500)),
        oldest_unfinished: Some(UnfinishedMessage { age_seconds: 250, id: "m".into(), key: None }),
        handler: "acme/orders".into(),
        ..SubscriptionStatus::default()
    }
}

pub(crate) fn handler(problem: Option<&str>) -> HandlerStatus {
    HandlerStatus {
        compiling: None,
        name: "acme/orders".into(),
        digest: "0123abcd".into(),
        component: "handlers/orders.wasm".into(),
        problem: problem.map(Into::into),
    }
}

/// A tenant whose handler has used a bit of everything.
pub(crate) fn tenant() -> TenantStatus {
    let mut usage =
        Usage { calls: 1, acks: 1, log_dropped: 1, background_failures: 1, ..Usage::default() };
    let fault = Fault::new(FaultKind::Memory, "");
    usage.add(&CallReport::fault(fault).into());
    TenantStatus {
        name: ORDERS.tenant.into(),
        usage,
        handlers: vec![HandlerUsage { name: ORDERS.handler.into(), usage }],
        weight: 100,
        running: 1,
        waiting: 2,
        throttled: true,
        workers: WorkerStatus {
            processes: vec![4321],
            memory: 4096,
            failures: vec![(WorkerFailure::Memory, 3)],
            last_failure: None,
            waits_for: Some(Shortage::Memory),
            shortage_cause: None,
        },
    }
}

/// A scrape in which every metric has a sample.
pub(crate) fn encode_all_metrics() -> String {
    let metrics = Metrics::new();
    let recorder = metrics.subscription(ORDERS, None);
    let took = Duration::from_millis(3);
    let usage =
        CallUsage { cpu: took, memory_peak: 1 << 17, instantiation: took, ..CallUsage::default() };
    let (decision, reason) = (&Decision::Ack, Reason::DeliveryError);
    for event in [
        Event::Received { messages: 1, took },
        Event::ReceiveFailed { kind: "unavailable", took },
        Event::BatchEnded { messages: 2, has_failed: false },
        Event::CallEnded {
            message_id: "m",
            decision,
            fault: Some(FaultKind::Trap),
            count: Count(0),
            took,
            usage,
        },
        Event::CopyPublished { to: Destination::DeadLetter, reason, took },
        Event::Settled { action: "ack", failure: Some(SettleFailure::Retry), took },
    ] {
        recorder.record(event);
    }
    metrics.subscription(ALL_HANDLERS, None).record(Event::Unmatched);
    let depth = Depth { messages: Some(1), available: None, oldest_age: Some(took) };
    metrics.set_depth(ORDERS.name, Destination::DeadLetter, depth);
    metrics.set_source_stats(ORDERS.name, 7, 1, 4);
    metrics.encode(&HostStatus {
        subscriptions: vec![status(ORDERS.name, Condition::Running)],
        handlers: vec![handler(None)],
        tenants: vec![tenant()],
        isolation: Some(IsolationStatus {
            isolation: Isolation::Process,
            missing: vec![MissingPart { part: ConfinementPart::Landlock, error: "refused".into() }],
        }),
        unread_queues: vec![UnreadQueue { name: "old".into(), messages: 1, is_destination: false }],
        is_config_rejected: false,
        shared_store: Some(SharedStoreStatus {
            is_available: true,
            living_hosts: 3,
            silent_hosts: 0,
        }),
    })
}
