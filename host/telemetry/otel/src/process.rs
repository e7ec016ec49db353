//! Records the span `process` for each delivery of a message. The names follow OpenTelemetry's
//! conventions for messaging.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, TracerProvider};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider, Span};
use parking_lot::Mutex;
use pumphouse_contract::copy::names;
use pumphouse_contract::names::{short_digest, tenant_of};
use pumphouse_contract::ports::{
    ChildSpan, DeliveryResult, Operation, ParentSpan, ProcessSpan, RetryCause, SpanSubject,
    TracedDelivery, Tracer,
};
use pumphouse_contract::text::shorten;
use pumphouse_contract::{Decision, Message, TraceContext};

use crate::operation::{OperationSpan, describe};
use crate::span::{MAX_TEXT_BYTES, as_parent, context_of, link_to, set_error, to_span_context};

/// Names the version of the conventions that we follow, because those for messaging still change.
const SCHEMA_URL: &str = "https://opentelemetry.io/schemas/1.44.0";

pub(crate) const TENANT: &str = "pumphouse.tenant";
const VERSION: &str = "pumphouse.handler.version";

/// Maximum number of child spans of one delivery. HTTP requests, SQL statements and outgoing
/// messages each have this limit.
const MAX_CHILDREN: i64 = 100;

/// Returns a tracer for a host that records its spans with this provider.
#[must_use]
pub fn tracer(provider: &SdkTracerProvider) -> Arc<dyn Tracer> {
    let scope = InstrumentationScope::builder("pumphouse")
        .with_version(env!("CARGO_PKG_VERSION"))
        .with_schema_url(SCHEMA_URL)
        .build();
    Arc::new(HostTracer(provider.tracer_with_scope(scope)))
}

struct HostTracer(SdkTracer);

impl Tracer for HostTracer {
    fn start(&self, delivery: TracedDelivery<'_>) -> Option<Arc<dyn ProcessSpan>> {
        let (creation, is_redriven) = match delivery.subject {
            SpanSubject::Message(Message { headers, .. }, _) => {
                (TraceContext::of(headers), headers.get(names::REDRIVEN_FROM).is_some())
            }
            SpanSubject::Batch(_) => (None, false),
        };
        // A dead letter may be given back to its handler days after the original trace has ended.
        // So its span starts a new trace, and only links to the original one.
        let parent = if is_redriven { None } else { creation };

        let mut span = SpanBuilder::from_name(format!("process {}", delivery.source))
            .with_kind(SpanKind::Consumer)
            .with_links(link_to(creation))
            .start_with_context(&self.0, &as_parent(parent, true));

        let tenant = KeyValue::new(TENANT, Arc::<str>::from(tenant_of(delivery.handler)));
        if span.is_recording() {
            span.set_attribute(tenant.clone());
            span.set_attributes(attributes(delivery));
        }

        Some(Arc::new(Delivery {
            context: context_of(&span)?,
            span: Mutex::new(span),
            tracer: self.0.clone(),
            tenant,
            children: Children::default(),
        }))
    }
}

fn attributes(delivery: TracedDelivery<'_>) -> Vec<KeyValue> {
    let TracedDelivery { subscription, handler, system, source, subject } = delivery;
    let mut attributes = vec![
        KeyValue::new("messaging.system", system),
        KeyValue::new("messaging.operation.name", "process"),
        KeyValue::new("messaging.operation.type", "process"),
        KeyValue::new("messaging.destination.name", source.to_owned()),
        KeyValue::new("messaging.destination.subscription.name", subscription.to_owned()),
        KeyValue::new("pumphouse.handler", handler.to_owned()),
    ];
    match subject {
        SpanSubject::Message(message, count) => attributes.extend([
            KeyValue::new("messaging.message.id", shorten(&message.id, MAX_TEXT_BYTES)),
            KeyValue::new("messaging.pumphouse.delivery_count", i64::from(count.0)),
        ]),
        SpanSubject::Batch(size) => {
            let size = i64::try_from(size).unwrap_or(i64::MAX);
            attributes.push(KeyValue::new("messaging.batch.message_count", size));
        }
    }
    attributes
}

struct Delivery {
    context: TraceContext,
    span: Mutex<Span>,
    tracer: SdkTracer,
    tenant: KeyValue,
    children: Children,
}

impl ParentSpan for Delivery {
    fn context(&self) -> TraceContext {
        self.context
    }

    fn start_child(&self, operation: Operation<'_>) -> Option<Box<dyn ChildSpan>> {
        if !self.context.sampled || !self.children.admit(operation) {
            return None;
        }

        let parent = as_parent(Some(self.context), false);
        let mut span = describe(operation).start_with_context(&self.tracer, &parent);
        span.set_attribute(self.tenant.clone());
        Some(Box::new(OperationSpan::new(span)?))
    }
}

impl ProcessSpan for Delivery {
    fn record_retry(&self, cause: RetryCause, digest: &str) {
        let cause = match cause {
            RetryCause::Canary => "canary",
            RetryCause::Conflict => "conflict",
            RetryCause::Outage => "outage",
            RetryCause::Shortage => "shortage",
            RetryCause::NotStarted => "not-started",
            RetryCause::Batch => "batch",
        };
        let attributes = vec![KeyValue::new("pumphouse.retry.cause", cause), version(digest)];
        self.span.lock().add_event("pumphouse.retry", attributes);
    }

    fn add_link(&self, other: TraceContext) {
        self.span.lock().add_link(to_span_context(other, false), Vec::new());
    }

    fn end(&self, result: DeliveryResult<'_>) {
        let mut span = self.span.lock();
        if !span.is_recording() {
            return;
        }

        if let DeliveryResult::Called { decision: Decision::Reject(reason, _), .. }
        | DeliveryResult::NotCalled(Decision::Reject(reason, _)) = result
        {
            span.set_attribute(KeyValue::new("pumphouse.reject.reason", reason.label()));
        }
        if let DeliveryResult::Called { version: digest, .. }
        | DeliveryResult::Batch { version: digest, .. } = result
        {
            span.set_attribute(version(digest));
        }
        if let dropped @ 1.. = self.children.dropped() {
            span.set_attribute(KeyValue::new("pumphouse.dropped_spans", dropped));
        }

        if let Some(outcome) = outcome(result) {
            span.set_attribute(KeyValue::new("pumphouse.outcome", outcome));
        }
        if let Some(kind) = error_type(result) {
            set_error(&mut span, kind.to_owned());
        }
        span.end();
    }
}

/// The outcome's name, as in the metrics. `None` for a batch, because each of its messages has its
/// own outcome.
fn outcome(result: DeliveryResult<'_>) -> Option<&'static str> {
    use DeliveryResult::{Batch, Called, NotCalled};

    Some(match result {
        Called { decision: Decision::Ack, .. } => "ack",
        Called { decision: Decision::Release { .. }, .. } => "defer",
        Called { decision: Decision::Reject(..), .. } | NotCalled(Decision::Reject(..)) => "reject",
        NotCalled(Decision::Ack) => "duplicate",
        NotCalled(Decision::Release { .. }) => "released",
        Batch { .. } => return None,
    })
}

fn error_type(result: DeliveryResult<'_>) -> Option<&'static str> {
    let (decision, fault) = match result {
        DeliveryResult::Called { decision, fault, .. } => (decision, fault),
        DeliveryResult::NotCalled(Decision::Release { .. }) => return Some("aborted"),
        DeliveryResult::NotCalled(decision) => (decision, None),
        DeliveryResult::Batch { fault, .. } => return fault.map(|kind| kind.label()),
    };
    match fault {
        Some(kind) => Some(kind.label()),
        None if matches!(decision, Decision::Reject(..)) => Some("rejected"),
        None => None,
    }
}

fn version(digest: &str) -> KeyValue {
    KeyValue::new(VERSION, short_digest(digest).to_owned())
}

/// Counts the operations of a delivery, including those without a span.
#[derive(Default)]
struct Children {
    requests: AtomicI64,
    statements: AtomicI64,
    messages: AtomicI64,
}

impl Children {
    fn admit(&self, operation: Operation<'_>) -> bool {
        let count = match operation {
            Operation::Request { .. } => &self.requests,
            Operation::Statement(_) => &self.statements,
            Operation::Send { .. } => &self.messages,
            // Commits need no limit here. The host starts them, not the handler, and limits how
            // often it retries.
            Operation::Commit => return true,
        };
        count.fetch_add(1, Ordering::Relaxed) < MAX_CHILDREN
    }

    fn dropped(&self) -> i64 {
        let counts = [&self.requests, &self.statements, &self.messages];
        counts.iter().map(|count| (count.load(Ordering::Relaxed) - MAX_CHILDREN).max(0)).sum()
    }
}
