//! Opens and checks the sources and destinations of one database.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo, Timeouts, Warning,
};
use pumphouse_contract::ports::{BoxFuture, ReadUrl, Sink, Source};
use pumphouse_contract::{Clock, TextError};
use pumphouse_postgres::url::read_settings;

use crate::pool::Pool;
use crate::provision::{Access, provision};
use crate::queue::Queue;
use crate::rows::{KeyOrder, RowReader};
use crate::sink::{Counting, PgmqSink};
use crate::source::{Order, PgmqSource};
use crate::wire::MAX_BODY_BYTES;

/// Marks a destination as a queue of dead letters. The host counts the messages of such a queue
/// instead of estimating their number. It also checks that its role may read the queue.
#[derive(Debug, PartialEq, Eq)]
pub struct HoldsDeadLetters;

/// The queues of one database.
pub struct Pgmq {
    pool: Arc<Pool>,
    clock: Arc<dyn Clock>,
    timeouts: Timeouts,
    /// Whether a source with [`Order::ByKeyOnceSeen`] has seen a key, by its queue.
    has_keys: Mutex<HashMap<String, Arc<AtomicBool>>>,
}

impl Pgmq {
    /// Creates the pool of connections, but doesn't connect yet. Each new connection calls
    /// `read_url`, so the password can change.
    #[must_use]
    pub fn new(read_url: ReadUrl, clock: Arc<dyn Clock>, timeouts: Timeouts) -> Self {
        Self { pool: Arc::new(Pool::new(read_url)), clock, timeouts, has_keys: Mutex::default() }
    }

    /// Creates or checks a queue as `mode` says, and opens it for reading.
    ///
    /// # Errors
    /// Lists everything that is wrong or missing. [`ProvisionError::is_retryable`] is true if the
    /// server is unavailable.
    pub async fn source(
        &self,
        queue: &str,
        order: Order,
        mode: Provision,
    ) -> Result<Arc<dyn Source>, ProvisionError> {
        Ok(self.open_for_reading(queue, order, mode).await?.source)
    }

    async fn open_for_reading(
        &self,
        name: &str,
        order: Order,
        mode: Provision,
    ) -> Result<OpenSource, ProvisionError> {
        let (queue, warnings) = self.open(name, self.access(name, order), mode).await?;
        let order = match order {
            Order::Unordered => KeyOrder::Never,
            Order::ByKey => KeyOrder::Always,
            Order::ByKeyOnceSeen => KeyOrder::OnceSeen {
                has_keys: self.has_keys(name),
                creates_index: mode == Provision::Create,
            },
        };
        let source = Arc::new(PgmqSource::new(queue, RowReader::new(order), self.clock.clone()));
        Ok(OpenSource { source, info: source_info(name, warnings) })
    }

    fn has_keys(&self, queue: &str) -> Arc<AtomicBool> {
        self.has_keys.lock().entry(queue.to_owned()).or_default().clone()
    }

    fn access(&self, queue: &str, order: Order) -> Access {
        match order {
            Order::ByKey => Access::ReceiveInOrder,
            Order::ByKeyOnceSeen if self.has_keys(queue).load(Relaxed) => Access::ReceiveInOrder,
            Order::ByKeyOnceSeen | Order::Unordered => Access::Receive,
        }
    }

    /// Creates or checks a queue as `mode` says, and opens it for publishing.
    ///
    /// # Errors
    /// The same as for [`source`](Self::source).
    pub async fn sink(
        &self,
        queue: &str,
        mode: Provision,
    ) -> Result<Arc<dyn Sink>, ProvisionError> {
        let (queue, _) = self.open(queue, Access::Send, mode).await?;
        Ok(Arc::new(PgmqSink::new(queue, Counting::Bounded)))
    }

    pub(crate) async fn check_url(&self) -> Result<(), TextError> {
        read_settings(self.pool.read_url.clone()).await.map(drop)
    }

    async fn open(
        &self,
        name: &str,
        access: Access,
        mode: Provision,
    ) -> Result<(Queue, Vec<Warning>), ProvisionError> {
        let queue = Queue::new(self.pool.clone(), name, self.timeouts)
            .map_err(|error| ProvisionError::invalid(name, error.into()))?;
        let warnings = provision(&queue, access, mode).await?;
        Ok((queue, warnings))
    }

    async fn validate(
        &self,
        queue: &Endpoint,
        access: Access,
    ) -> Result<Vec<Warning>, ProvisionError> {
        Ok(self.open(&queue.name, access, Provision::Validate).await?.1)
    }

    /// Checks that the host may read a queue of dead letters. A problem is only a warning, because
    /// the host can still write dead letters.
    async fn validate_reader(&self, queue: &Endpoint) -> Result<Vec<Warning>, ProvisionError> {
        match self.validate(queue, Access::Receive).await {
            Err(error) if !error.is_retryable() => Ok(vec![Warning::Setting(format!(
                "dead letters can't be listed or redriven: {error}"
            ))]),
            result => result,
        }
    }
}

fn holds_dead_letters(sink: &Endpoint) -> bool {
    sink.settings.get::<HoldsDeadLetters>().is_some()
}

fn source_info(queue: &str, warnings: Vec<Warning>) -> SourceInfo {
    SourceInfo {
        max_message_bytes: Some(MAX_BODY_BYTES),
        description: Some(format!("table pgmq.q_{queue}")),
        warnings,
        ..SourceInfo::default()
    }
}

impl Connection for Pgmq {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let Endpoint { name, provision, .. } = &source.endpoint;
            Ok(self.open_for_reading(name, *source.endpoint.settings()?, *provision).await?)
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let (queue, _) = self.open(&sink.name, Access::Send, sink.provision).await?;
            let counting =
                if holds_dead_letters(sink) { Counting::Exact } else { Counting::Bounded };
            Ok(Arc::new(PgmqSink::new(queue, counting)) as Arc<dyn Sink>)
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        Box::pin(async {
            let queue = &source.endpoint;
            let order = queue.settings.get().copied().unwrap_or(Order::Unordered);
            let access = self.access(&queue.name, order);
            Ok(source_info(&queue.name, self.validate(queue, access).await?))
        })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        Box::pin(async {
            let mut warnings = self.validate(sink, Access::Send).await?;
            if holds_dead_letters(sink) {
                warnings.extend(self.validate_reader(sink).await?);
                warnings.sort();
                warnings.dedup();
            }
            Ok(SinkInfo { max_message_bytes: Some(MAX_BODY_BYTES), warnings })
        })
    }
}
