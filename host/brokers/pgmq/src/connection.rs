//! Opens and checks the sources and destinations of one database.

use std::sync::Arc;

use pumphouse_broker_common::{
    Connection, Endpoint, OpenError, OpenSource, Provision, ProvisionError, SinkInfo, SourceConfig,
    SourceInfo, Timeouts,
};
use pumphouse_contract::ports::{BoxFuture, ReadUrl, Sink, Source};
use pumphouse_contract::{Clock, TextError};
use pumphouse_postgres::url::read_settings;

use crate::key_index;
use crate::pool::Pool;
use crate::provision::{Access, provision};
use crate::queue::Queue;
use crate::sink::PgmqSink;
use crate::source::{Order, PgmqSource};
use crate::wire::MAX_BODY_BYTES;

/// The settings of a destination that the dead-letter commands read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct HoldsDeadLetters;

/// The queues of one database.
pub struct Pgmq {
    pool: Arc<Pool>,
    clock: Arc<dyn Clock>,
    timeouts: Timeouts,
}

impl Pgmq {
    /// Doesn't connect yet. Each new connection calls `read_url`, so the password can change.
    #[must_use]
    pub fn new(read_url: ReadUrl, clock: Arc<dyn Clock>, timeouts: Timeouts) -> Self {
        Self { pool: Arc::new(Pool::new(read_url)), clock, timeouts }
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
        let queue = self.open(queue, Access::Receive, mode).await?;
        if order == Order::ByKey && mode == Provision::Create {
            let created = key_index::create_if_possible(&queue).await;
            created
                .map_err(|error| error.into_provision_error(&queue.name, "creating its index"))?;
        }
        Ok(Arc::new(PgmqSource::new(queue, order, self.clock.clone())))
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
        Ok(Arc::new(PgmqSink::new(self.open(queue, Access::Send, mode).await?)))
    }

    pub(crate) async fn check_url(&self) -> Result<(), TextError> {
        read_settings(self.pool.read_url.clone()).await.map(drop)
    }

    async fn open(
        &self,
        name: &str,
        access: Access,
        mode: Provision,
    ) -> Result<Queue, ProvisionError> {
        let queue = Queue::new(self.pool.clone(), name, self.timeouts)
            .map_err(|error| ProvisionError::invalid(name, error.into()))?;
        provision(&queue, access, mode).await?;
        Ok(queue)
    }

    async fn validate(&self, queue: &Endpoint, access: Access) -> Result<(), ProvisionError> {
        self.open(&queue.name, access, Provision::Validate).await.map(drop)
    }

    /// Warns at the start, before an incident. Writing dead letters works without read access.
    async fn warn_unless_readable(&self, queue: &Endpoint) {
        if queue.provision != Provision::Assume
            && let Err(error) = self.validate(queue, Access::Receive).await
            && !error.is_retryable()
        {
            let problem = error.to_string();
            tracing::warn!(queue = queue.name, problem, "dead letters can't be listed or redriven");
        }
    }
}

impl Connection for Pgmq {
    fn open_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<OpenSource, OpenError>> {
        Box::pin(async {
            let queue = &source.endpoint;
            let source = self.source(&queue.name, *queue.settings()?, queue.provision).await?;
            let max_message_bytes = Some(MAX_BODY_BYTES);
            let info = SourceInfo { max_message_bytes, ..SourceInfo::default() };
            Ok(OpenSource { source, info })
        })
    }

    fn open_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<Arc<dyn Sink>, OpenError>> {
        Box::pin(async {
            let opened = self.sink(&sink.name, sink.provision).await?;
            if sink.settings.get::<HoldsDeadLetters>().is_some() {
                self.warn_unless_readable(sink).await;
            }
            Ok(opened)
        })
    }

    fn validate_source<'a>(
        &'a self,
        source: &'a SourceConfig,
    ) -> BoxFuture<'a, Result<SourceInfo, ProvisionError>> {
        let check = Box::pin(self.validate(&source.endpoint, Access::Receive));
        Box::pin(async { check.await.map(|_| SourceInfo::default()) })
    }

    fn validate_sink<'a>(
        &'a self,
        sink: &'a Endpoint,
    ) -> BoxFuture<'a, Result<SinkInfo, ProvisionError>> {
        let check = Box::pin(self.validate(sink, Access::Send));
        Box::pin(async { check.await.map(|_| SinkInfo::default()) })
    }
}
