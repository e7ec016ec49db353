//! Adapts the embedded broker to the conformance suite, in memory and on disk. Each test has one
//! broker, which its hosts share.

use std::sync::Arc;

use anyhow::{Context, Result};
use parking_lot::Mutex;
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{Backend, Configuration, QueueNames, Role, Suite, async_trait};
use pumphouse_contract::Clock;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_embedded::{EmbeddedQueues, Limits};
use pumphouse_pump::SystemClock;
use tempfile::TempDir;

const MEMORY: Configuration = Configuration {
    deduplicates: true,
    delays_messages: true,
    has_typed_headers: true,
    max_headers: 40,
    max_unshortened_bytes: Some(Limits::MEMORY.message_bytes),
    reports_depth: true,
    reports_age: true,
    ..Configuration::new("embedded memory")
};
const DURABLE: Configuration = Configuration { name: "embedded durable", ..MEMORY };

pub(crate) const CONFIGURATIONS: &[Configuration] = &[MEMORY, DURABLE];

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add(configuration, move || Embedded::open(configuration == DURABLE));
}

struct Embedded {
    clock: Arc<dyn Clock>,
    broker: Mutex<EmbeddedQueues>,
    /// `None` if the broker is in memory.
    directory: Option<TempDir>,
}

impl Embedded {
    async fn open(is_durable: bool) -> Result<Box<dyn Backend>> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        if !is_durable {
            let broker = Mutex::new(EmbeddedQueues::memory(clock.clone()));
            return Ok(Box::new(Self { clock, broker, directory: None }));
        }

        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let broker = Mutex::new(EmbeddedQueues::open(directory.path(), clock.clone()).await?);
        Ok(Box::new(Self { clock, broker, directory: Some(directory) }))
    }

    fn broker(&self) -> EmbeddedQueues {
        self.broker.lock().clone()
    }
}

#[async_trait]
impl Backend for Embedded {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_embedded::EmbeddedBroker::sharing(self.broker()))
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        format!("source.embedded.queue = '{}'", names.of(role))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ embedded.queue = '{queue}' }}")
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        Ok(self.broker().create(queue).await?)
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        Ok(self.broker().exists(queue))
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.broker().source(queue)?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.broker().sink(queue)?)
    }

    /// Returns `None`. The broker is part of the process, so there is no response to read a count
    /// from.
    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        self.sink(queue).await?.depth().await?.messages.context("the broker reports no depth")
    }

    /// Closes a durable broker and opens it again. A broker in memory stays open, because a restart
    /// would lose its messages.
    async fn restart(&self) -> Result<()> {
        if let Some(directory) = &self.directory {
            self.broker().close().await;
            let reopened = EmbeddedQueues::open(directory.path(), self.clock.clone()).await?;
            *self.broker.lock() = reopened;
        }
        Ok(())
    }

    async fn close(&self) {
        self.broker().close().await;
    }
}
