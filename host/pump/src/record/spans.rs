//! The tracing span of a delivery or a batch. If traces are off, it costs only an empty pointer.

use std::sync::Arc;

use pumphouse_contract::ports::{
    ChildSpan, DeliveryResult, Operation, ProcessSpan, SpanSubject, TracedDelivery,
};
use pumphouse_contract::{Decision, TraceContext};

use crate::settings::Subscription;

/// A span that may not have started yet. It starts when the handler gets the message, or when the
/// host decides without a call.
#[derive(Default)]
pub(crate) struct DeliverySpan(Option<Box<StartedSpan>>);

/// Ends the span if its delivery is dropped, even if the sandbox still has a reference to the span.
struct StartedSpan(Arc<dyn ProcessSpan>);

impl Drop for StartedSpan {
    fn drop(&mut self) {
        self.0.end(DeliveryResult::NotCalled(&Decision::RELEASE_NOW));
    }
}

impl DeliverySpan {
    /// Does nothing if traces are off, or if the span has already started.
    pub(crate) fn start(
        &mut self,
        subscription: &Subscription,
        handler: &str,
        subject: SpanSubject<'_>,
    ) {
        let (Some(tracer), None) = (&subscription.tracer, &self.0) else { return };

        let span = tracer.start(TracedDelivery {
            subscription: &subscription.name,
            handler,
            system: subscription.source.capabilities().system,
            source: &subscription.source_name,
            subject,
        });
        self.0 = span.map(|span| Box::new(StartedSpan(span)));
    }

    pub(crate) fn get(&self) -> Option<&Arc<dyn ProcessSpan>> {
        self.0.as_ref().map(|started| &started.0)
    }

    pub(crate) fn context(&self) -> Option<TraceContext> {
        self.get().map(|span| span.context())
    }

    pub(crate) fn start_child(&self, operation: Operation<'_>) -> Option<Box<dyn ChildSpan>> {
        self.get()?.start_child(operation)
    }
}
