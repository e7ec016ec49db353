from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter


def readme(message):
    exporter = InMemorySpanExporter()
    provider = TracerProvider()
    provider.add_span_processor(BatchSpanProcessor(exporter))
    trace.set_tracer_provider(provider)

    tracer = trace.get_tracer("shop")
    with tracer.start_as_current_span("process order", attributes={"order": 7}):
        with tracer.start_as_current_span("charge card") as span:
            span.add_event("approved")
    provider.shutdown()

    child, parent = exporter.get_finished_spans()
    return parent.name, dict(parent.attributes), child.events[0].name, child.parent.span_id == parent.context.span_id
