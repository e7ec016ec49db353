//! Exports traces if OpenTelemetry's variables ask for them. A problem with traces never stops the
//! host.

use std::sync::Arc;

use pumphouse_contract::ports::Tracer;

#[cfg(feature = "otel")]
pub(crate) struct Traces(Option<pumphouse_otel::Exporter>);

#[cfg(feature = "otel")]
impl Traces {
    pub(crate) fn from_env() -> Self {
        let exporter = pumphouse_otel::Exporter::from_env();
        Self(exporter.inspect_err(|error| warn(&error.to_string())).ok().flatten())
    }

    pub(crate) fn tracer(&self) -> Option<Arc<dyn Tracer>> {
        self.0.as_ref().map(pumphouse_otel::Exporter::tracer)
    }

    pub(crate) fn shut_down(self) {
        if let Some(exporter) = self.0 {
            exporter.shut_down();
        }
    }
}

#[cfg(not(feature = "otel"))]
pub(crate) struct Traces;

#[cfg(not(feature = "otel"))]
impl Traces {
    pub(crate) fn from_env() -> Self {
        if pumphouse_telemetry::are_traces_requested(pumphouse_telemetry::read_variable) {
            warn(
                "this program was built without the feature `otel`; install it with that feature, \
                 or set OTEL_TRACES_EXPORTER=none",
            );
        }
        Self
    }

    pub(crate) fn tracer(&self) -> Option<Arc<dyn Tracer>> {
        None
    }

    pub(crate) fn shut_down(self) {}
}

fn warn(problem: &str) {
    tracing::warn!(problem, "traces disabled");
}
