//! Shares the queue of finished spans, which wait to be exported, fairly between tenants. Otherwise
//! one busy tenant could fill it, and the spans of all other tenants would be dropped.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::{Context, StringValue, Value};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, Span, SpanData, SpanExporter, SpanProcessor,
};
use parking_lot::Mutex;

use crate::process::TENANT;
use crate::warning::WarningLimiter;

/// Limits a tenant's spans in the queue to this many for each place that is still free. In a queue
/// with 100 places, a single tenant stops at 75 spans, because 25 places are then free. Its further
/// spans are dropped, while tenants with few spans in the queue still find room.
const MAX_USED_PER_FREE: usize = 3;

/// Wraps the queue of OpenTelemetry's `BatchSpanProcessor`. When that queue gets full, this wrapper
/// drops the new spans of the tenants that already have the most in it.
#[derive(Debug)]
pub(crate) struct FairQueue {
    batches: BatchSpanProcessor,
    usage: Arc<Mutex<Usage>>,
    warnings: WarningLimiter,
}

impl FairQueue {
    pub(crate) fn new(exporter: impl SpanExporter + 'static, max_size: usize) -> Self {
        let usage = Arc::new(Mutex::new(Usage { free: max_size, ..Usage::default() }));
        let config = BatchConfigBuilder::default().with_max_queue_size(max_size).build();
        let batches =
            BatchSpanProcessor::new(CountingExporter { exporter, usage: usage.clone() }, config);
        Self { batches, usage, warnings: WarningLimiter::default() }
    }
}

impl SpanProcessor for FairQueue {
    fn on_start(&self, _span: &mut Span, _parent: &Context) {}

    fn on_end(&self, span: SpanData) {
        let tenant = tenant_of(&span);
        let added = self.usage.lock().add(&tenant);

        match added {
            Ok(()) => self.batches.on_end(span),
            Err(QueueFull { dropped }) if self.warnings.may_warn() => tracing::warn!(
                tenant = tenant.as_str(),
                dropped,
                "spans dropped because their queue is full; check the collector, or set OTEL_TRACES_SAMPLER"
            ),
            Err(QueueFull { .. }) => {}
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.batches.force_flush()
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.batches.shutdown_with_timeout(timeout)
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.batches.set_resource(resource);
    }
}

/// Wraps the exporter, and frees each span's place in `Usage` when the span leaves the queue.
#[derive(Debug)]
struct CountingExporter<E> {
    exporter: E,
    usage: Arc<Mutex<Usage>>,
}

impl<E: SpanExporter> SpanExporter for CountingExporter<E> {
    fn export(&self, batch: Vec<SpanData>) -> impl Future<Output = OTelSdkResult> + Send {
        for span in &batch {
            self.usage.lock().remove(&tenant_of(span));
        }
        self.exporter.export(batch)
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

#[derive(Debug, Default)]
struct Usage {
    free: usize,
    /// The number of queued spans of each tenant that has any.
    by_tenant: HashMap<StringValue, usize>,
    dropped: u64,
}

struct QueueFull {
    /// How many spans were dropped since the start, for all tenants together.
    dropped: u64,
}

impl Usage {
    fn add(&mut self, tenant: &StringValue) -> Result<(), QueueFull> {
        let used = self.by_tenant.get(tenant).copied().unwrap_or_default();
        if used >= self.free * MAX_USED_PER_FREE {
            self.dropped += 1;
            return Err(QueueFull { dropped: self.dropped });
        }

        self.by_tenant.insert(tenant.clone(), used + 1);
        self.free -= 1;
        Ok(())
    }

    fn remove(&mut self, tenant: &StringValue) {
        self.free += 1;
        match self.by_tenant.get_mut(tenant) {
            Some(used) if *used > 1 => *used -= 1,
            Some(_) | None => _ = self.by_tenant.remove(tenant),
        }
    }
}

fn tenant_of(span: &SpanData) -> StringValue {
    let attribute = span.attributes.iter().find(|attribute| attribute.key.as_str() == TENANT);
    match attribute.map(|attribute| &attribute.value) {
        Some(Value::String(tenant)) => tenant.clone(),
        Some(_) | None => "".into(),
    }
}

#[cfg(test)]
mod tests {
    use opentelemetry_sdk::trace::SdkTracerProvider;
    use pumphouse_contract::ports::{DeliveryResult, SpanSubject, TracedDelivery};
    use pumphouse_contract::{Count, Decision, Message};

    use super::*;

    /// An exporter that records the tenant of each span. The test blocks it by holding its lock.
    #[derive(Debug, Clone, Default)]
    struct Tenants(Arc<Mutex<Vec<String>>>);

    impl SpanExporter for Tenants {
        async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
            self.0.lock().extend(batch.iter().map(|span| tenant_of(span).to_string()));
            Ok(())
        }
    }

    #[test]
    fn a_flood_of_spans_is_bounded_and_leaves_room_for_other_tenants() {
        const SIZE: usize = 100;
        let exported = Tenants::default();
        let queue = FairQueue::new(exported.clone(), SIZE);
        let provider = SdkTracerProvider::builder().with_span_processor(queue).build();

        let tracer = crate::tracer(&provider);
        let deliver = |handler, times| {
            let (message, count) = (&Message::default(), Count(0));
            let delivery = TracedDelivery {
                subscription: "",
                handler,
                system: "",
                source: "",
                subject: SpanSubject::Message(message, count),
            };
            for _ in 0..times {
                tracer.start(delivery).unwrap().end(DeliveryResult::NotCalled(&Decision::Ack));
            }
        };
        let count = |tenant: &str| exported.0.lock().iter().filter(|it| *it == tenant).count();

        let hang = exported.0.lock();
        deliver("greedy/a", 10 * SIZE);
        deliver("modest/a", 10);
        drop(hang);
        provider.force_flush().unwrap();
        assert!(count("greedy") < 2 * SIZE, "more than the queue and one batch");
        assert_eq!(count("modest"), 10);

        let before = count("greedy");
        deliver("greedy/a", SIZE / 2);
        provider.force_flush().unwrap();
        assert_eq!(count("greedy"), before + SIZE / 2);
    }
}
