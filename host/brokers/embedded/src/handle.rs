//! The broker: its queues, and how it opens and closes.

use std::path::Path;
use std::sync::Arc;

use pumphouse_contract::copy::forged_metadata;
use pumphouse_contract::ports::{
    BoxFuture, Depth, PublishError, QueuedMessage, Queues, Sink, Source,
};
use pumphouse_contract::{Clock, Outgoing};

use crate::backend::Backend;
use crate::disk::Disk;
use crate::error::{BrokerError, NO_SUCH_QUEUE, StorageError};
use crate::limits::{Limits, MAX_PEEK_BYTES, MAX_PEEK_MESSAGES};
use crate::queue::QueueMap;
use crate::queue::index::PeekedMessage;
use crate::quota::Quota;
use crate::sink::QueueSink;
use crate::source::QueueSource;

const MAX_NAME_BYTES: usize = 255;

/// The embedded broker. Clones share the same queues.
#[derive(Clone)]
pub struct EmbeddedQueues(Arc<Backend>);

impl std::fmt::Debug for EmbeddedQueues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("EmbeddedQueues").field("queues", &self.names()).finish_non_exhaustive()
    }
}

impl EmbeddedQueues {
    /// Creates a broker in memory with the limits [`Limits::MEMORY`]. Its messages are lost when it
    /// is dropped.
    #[must_use]
    pub fn memory(clock: Arc<dyn Clock>) -> Self {
        Self::memory_with_limits(clock, Limits::MEMORY)
    }

    /// Creates a broker in memory with the given limits.
    #[must_use]
    pub fn memory_with_limits(clock: Arc<dyn Clock>, limits: Limits) -> Self {
        Self(Backend::new(clock, QueueMap::default(), Quota::new(limits), None))
    }

    /// Opens the durable broker of a state directory with the limits [`Limits::DURABLE`]. Creates
    /// the directory if it doesn't exist, and locks it until the broker is closed.
    ///
    /// Messages that an earlier process had received but not settled are available again. Delays
    /// continue.
    ///
    /// # Errors
    /// Fails if another host uses the directory, if the directory can't be used, or if its database is
    /// damaged or was written by a newer version.
    pub async fn open(directory: &Path, clock: Arc<dyn Clock>) -> Result<Self, BrokerError> {
        Self::open_with_limits(directory, clock, Limits::DURABLE).await
    }

    /// Opens the durable broker with the given limits.
    ///
    /// # Errors
    /// Fails like [`Self::open`].
    pub async fn open_with_limits(
        directory: &Path,
        clock: Arc<dyn Clock>,
        limits: Limits,
    ) -> Result<Self, BrokerError> {
        let directory = directory.to_owned();
        let task = tokio::task::spawn_blocking(move || {
            let quota = Quota::new(limits);
            let (disk, queues) = Disk::open(&directory, Arc::clone(&clock), &quota)?;
            Ok(Self(Backend::new(clock, queues, quota, Some(disk))))
        });
        task.await.map_err(|_| StorageError::Closed)?
    }

    /// Creates a queue. Does nothing if it exists.
    ///
    /// # Errors
    /// Fails if the name isn't valid, or if the database can't save the queue.
    pub async fn create(&self, queue: &str) -> Result<(), BrokerError> {
        check_name(queue)?;
        self.0.ensure_open()?;
        if self.exists(queue) {
            return Ok(());
        }
        Ok(self.0.create_queue(queue).await?)
    }

    /// Whether the queue exists.
    #[must_use]
    pub fn exists(&self, queue: &str) -> bool {
        self.0.queues.get(queue).is_some()
    }

    /// The names of all queues, sorted.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.queues.names()
    }

    /// The number of messages in a queue and the age of the oldest. `None` if the queue doesn't
    /// exist.
    #[must_use]
    pub fn depth(&self, queue: &str) -> Option<Depth> {
        self.0.queues.get(queue).map(|queue| self.0.depth(&queue))
    }

    /// A source that receives from a queue. The queue may be created later. Until then, receiving
    /// fails.
    ///
    /// # Errors
    /// Fails if the name isn't valid or the broker is closed.
    pub fn source(&self, queue: &str) -> Result<Arc<dyn Source>, BrokerError> {
        check_name(queue)?;
        self.0.ensure_open()?;
        Ok(Arc::new(QueueSource::new(Arc::clone(&self.0), queue)))
    }

    /// A sink that publishes to a queue. The queue may be created later. Until then, publishing
    /// fails.
    ///
    /// # Errors
    /// Fails if the name isn't valid or the broker is closed.
    pub fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>, BrokerError> {
        check_name(queue)?;
        self.0.ensure_open()?;
        Ok(Arc::new(QueueSink::new(Arc::clone(&self.0), queue)))
    }

    /// Why the database failed. `None` if it works. It works again only after a restart.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.0.disk.as_ref()?.writer.failure().map(ToString::to_string)
    }

    /// Completes pending operations, refuses new ones and unlocks the state directory. Receivers
    /// that wait for messages stop waiting. Deliveries that aren't settled yet will be delivered
    /// again.
    pub async fn close(&self) {
        self.0.close().await;
    }
}

impl Queues for EmbeddedQueues {
    fn publish<'a>(
        &'a self,
        queue: &'a str,
        message: Outgoing,
    ) -> BoxFuture<'a, Result<String, PublishError>> {
        Box::pin(async move {
            let refused = |text: String| PublishError::Refused(queue.to_owned(), text);
            let names = forged_metadata(&message.headers).join(", ");
            if !names.is_empty() {
                return Err(refused(format!("headers of dead letters are reserved: {names}")));
            }
            self.sink(queue).map_err(|error| refused(error.to_string()))?.publish(message).await
        })
    }

    fn peek<'a>(
        &'a self,
        name: &'a str,
        max: usize,
    ) -> BoxFuture<'a, Result<Vec<QueuedMessage>, PublishError>> {
        Box::pin(async move {
            let missing = || PublishError::Missing(name.to_owned(), NO_SUCH_QUEUE.into());
            let queue = self.0.queues.get(name).ok_or_else(missing)?;
            match self.0.peek(&queue, max.min(MAX_PEEK_MESSAGES)).await {
                Ok(batch) => Ok(limit_bytes(batch)),
                Err(error) => Err(PublishError::Unavailable(name.to_owned(), error.to_string())),
            }
        })
    }

    fn purge<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<usize, PublishError>> {
        Box::pin(async move {
            let missing = || PublishError::Missing(name.to_owned(), NO_SUCH_QUEUE.into());
            let purged = self.0.purge(self.0.queues.get(name).ok_or_else(missing)?).await;
            purged.map_err(|error| PublishError::Unavailable(name.to_owned(), error.to_string()))
        })
    }
}

/// The first messages that fit into [`MAX_PEEK_BYTES`], but at least one.
fn limit_bytes(batch: Vec<PeekedMessage>) -> Vec<QueuedMessage> {
    let mut messages = Vec::new();
    let mut bytes = 0;
    for PeekedMessage { message, deliveries, state, .. } in batch {
        let Some(message) = message else { continue };
        if bytes > 0 && bytes + message.footprint() > MAX_PEEK_BYTES {
            break;
        }
        bytes += message.footprint();
        messages.push(QueuedMessage { message, deliveries, state });
    }

    messages
}

fn check_name(name: &str) -> Result<(), BrokerError> {
    let problem = if name.is_empty() {
        "it is empty"
    } else if name.len() > MAX_NAME_BYTES {
        "it is longer than 255 bytes"
    } else if name.chars().any(char::is_control) {
        "it contains a control character"
    } else {
        return Ok(());
    };

    Err(BrokerError::InvalidName(name.chars().take(MAX_NAME_BYTES).collect(), problem))
}
