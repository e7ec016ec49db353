//! Shares sinks between subscriptions.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use pumphouse_broker_common::{Endpoint, OpenError};
use pumphouse_contract::ports::{BoxFuture, Depth, HeaderTypes, PublishError, Sink};
use pumphouse_contract::{Outgoing, TextError};
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// How long a destination's measured depth is reused. This is shorter than the interval at which a
/// subscription measures the depth, so each subscription normally gets a new result each time.
const MAX_DEPTH_AGE: Duration = Duration::from_secs(10);

type OpenResult = Result<Arc<dyn Sink>, OpenError>;

/// The destinations of subscriptions that are opened together. Each destination is opened only
/// once, and its subscriptions share the result, even if that is an error. So a subscription that
/// tries again uses a new, empty set.
#[derive(Default)]
pub(crate) struct SharedSinks(Mutex<HashMap<Endpoint, Arc<OnceCell<OpenResult>>>>);

impl SharedSinks {
    /// Returns the destination. Only the first caller runs `open`.
    pub(super) async fn get_or_open(
        &self,
        endpoint: &Endpoint,
        open: BoxFuture<'_, OpenResult>,
    ) -> OpenResult {
        let cell = {
            let mut cells = self.0.lock();
            Arc::clone(cells.entry(endpoint.clone()).or_default())
        };
        let open = async { open.await.map(SharedSink::wrap) };
        cell.get_or_init(|| open).await.clone()
    }
}

/// A destination that caches its depth, so that the broker isn't asked once for each subscription
/// that shares the destination.
struct SharedSink {
    sink: Arc<dyn Sink>,
    depth: tokio::sync::Mutex<Option<(Instant, Depth)>>,
}

impl SharedSink {
    fn wrap(sink: Arc<dyn Sink>) -> Arc<dyn Sink> {
        Arc::new(Self { sink, depth: tokio::sync::Mutex::default() })
    }
}

impl Sink for SharedSink {
    fn name(&self) -> &str {
        self.sink.name()
    }

    fn system(&self) -> &'static str {
        self.sink.system()
    }

    fn header_types(&self) -> HeaderTypes {
        self.sink.header_types()
    }

    fn publish(&self, message: Outgoing) -> BoxFuture<'_, Result<String, PublishError>> {
        self.sink.publish(message)
    }

    fn check(&self, message: &Outgoing) -> Result<(), TextError> {
        self.sink.check(message)
    }

    fn depth(&self) -> BoxFuture<'_, Result<Depth, PublishError>> {
        Box::pin(async {
            let mut last = self.depth.lock().await;
            if let Some((_, depth)) =
                last.filter(|(measured_at, _)| measured_at.elapsed() < MAX_DEPTH_AGE)
            {
                return Ok(depth);
            }
            let depth = self.sink.depth().await?;
            *last = Some((Instant::now(), depth));
            Ok(depth)
        })
    }

    fn max_message_bytes(&self) -> Option<usize> {
        self.sink.max_message_bytes()
    }
}
