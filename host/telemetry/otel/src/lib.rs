//! Exports the spans of deliveries with OpenTelemetry. `docs/reference/metrics.md` lists the spans and the
//! environment variables.
//!
//! ```no_run
//! # fn main() -> Result<(), pumphouse_otel::SettingsError> {
//! if let Some(exporter) = pumphouse_otel::Exporter::from_env()? {
//!     let tracer = exporter.tracer();
//!     // Pass it to the host's `Builder::tracer`. When the host has stopped:
//!     exporter.shut_down();
//! }
//! # Ok(())
//! # }
//! ```
//!
//! A program that has already set up OpenTelemetry passes its provider to [`tracer`] instead.

mod client;
mod operation;
mod process;
mod queue;
mod settings;
mod span;
mod warning;

use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_otlp::{Protocol, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::SdkTracerProvider;
use pumphouse_contract::ports::Tracer;
use pumphouse_telemetry::read_variable;

use crate::client::Client;
pub use crate::process::tracer;
use crate::queue::FairQueue;
use crate::settings::Settings;
pub use crate::settings::SettingsError;

/// How long a shutdown waits for the collector.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends spans to a collector, on a separate thread.
#[derive(Debug)]
pub struct Exporter {
    provider: SdkTracerProvider,
}

impl Exporter {
    /// Starts the exporter that the `OTEL_…` variables describe. Returns `None` if they don't ask
    /// for traces. The collector needn't be available.
    ///
    /// # Errors
    /// A variable has an invalid or unsupported value.
    pub fn from_env() -> Result<Option<Self>, SettingsError> {
        let Some(settings) = Settings::read(read_variable)? else { return Ok(None) };

        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_timeout(settings.timeout)
            .with_http_client(Client::new(&settings)?)
            .build()
            // The library's error quotes the URL, which may contain a password.
            .map_err(|_| SettingsError::endpoint(&settings.endpoint_variable))?;

        let provider = SdkTracerProvider::builder()
            .with_resource(resource())
            .with_span_processor(FairQueue::new(exporter, settings.max_queue_size))
            .build();
        tracing::info!(collector = settings.endpoint.host(), "traces enabled");
        Ok(Some(Self { provider }))
    }

    /// The tracer for a host.
    #[must_use]
    pub fn tracer(&self) -> Arc<dyn Tracer> {
        tracer(&self.provider)
    }

    /// Sends the remaining spans. Blocks for two seconds at most.
    pub fn shut_down(self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::warn!(%error, "last spans not exported");
        }
    }
}

/// Describes this service to the collector. Later values replace earlier ones, so the environment
/// variables override our defaults.
fn resource() -> Resource {
    let name = read_variable("OTEL_SERVICE_NAME");
    Resource::builder_empty()
        .with_service_name("pumphouse")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(name.map(|name| KeyValue::new("service.name", name)))
        .build()
}
