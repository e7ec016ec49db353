//! Adds a broker from outside `host/`, and runs the conformance suite on it. Copy this folder to
//! start a new broker.
//!
//! - `queue.rs` receives, settles and publishes.
//! - `broker.rs` reads the broker's keys of the configuration, and opens its queues.
//! - This file tells the suite how to use the broker.

mod broker;
mod queue;

use std::process::ExitCode;
use std::sync::Arc;

use anyhow::Result;
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{
    Backend, Configuration, QueueNames, Role, Suite, async_trait, run_if_worker,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;

use crate::broker::TinyBroker;
use crate::queue::{Queue, Server};

fn main() -> Result<ExitCode> {
    if let Some(code) = run_if_worker() {
        return Ok(code);
    }

    let mut suite = Suite::new();
    suite.add(Configuration::new("tiny"), || async {
        Ok(Box::new(TinyBackend::default()) as Box<dyn Backend>)
    });
    Ok(suite.run()?.exit_code())
}

#[derive(Default)]
struct TinyBackend {
    server: Server,
}

impl TinyBackend {
    fn open(&self, queue: &str) -> Arc<Queue> {
        Queue::open(&self.server, queue, Arc::new(SystemClock::new()))
    }
}

#[async_trait]
impl Backend for TinyBackend {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(TinyBroker { server: self.server.clone() })
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        format!("source.tiny.queue = '{}'", names.of(role))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ tiny.queue = '{queue}' }}")
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.server.lock().entry(queue.to_owned()).or_default();
        Ok(())
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        Ok(self.server.lock().contains_key(queue))
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.open(queue))
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.open(queue))
    }

    /// Returns `None`. The broker is part of the process, so there is no response to read a count
    /// from.
    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        Ok(self.server.lock().get(queue).map_or(0, Vec::len) as u64)
    }
}
