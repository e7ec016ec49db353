//! Runs the conformance suite on Redis and on Valkey. Each of the two servers is started once, and
//! shared by all its test cases.
//!
//! Each stream has the group `test`, so that a case can use any of them as a host's source.
#![allow(
    missing_docs,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../fixture/mod.rs"]
mod fixture;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{
    Backend, Configuration, QueueNames, RawMessage, Role, Sample, Suite, async_trait, is_selected,
    run_if_worker, run_with_table,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_redis::RedisBroker;
use pumphouse_test_brokers::install_from_broker_folder;
use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, Cmd, FromRedisValue, cmd};
use tempfile::NamedTempFile;
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::common::Streams;
use crate::fixture::{Server, new_url_file};

const STREAMS: Configuration = Configuration {
    max_headers: 100,
    reports_depth: true,
    reports_age: true,
    ..Configuration::new("Redis Streams")
};

/// Counts the entries that still exist, and that the group `test` hasn't acknowledged.
const COUNT_UNFINISHED: &str = "
    local count
    for _, row in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
      local name, last_delivered_id = row[2], row[8]
      if name == 'test' then
        count = #redis.call('XRANGE', KEYS[1], '(' .. last_delivered_id, '+')
      end
    end
    for _, row in ipairs(redis.call('XPENDING', KEYS[1], 'test', '-', '+', 100000)) do
      count = count + #redis.call('XRANGE', KEYS[1], row[1], row[1])
    end
    return count";

fn main() -> Result<ExitCode> {
    if let Some(code) = run_if_worker() {
        return Ok(code);
    }

    let mut suite = Suite::new();
    let servers: &[&str] = if is_selected("redis") { &["redis", "valkey"] } else { &[] };
    for &name in servers {
        let server = Arc::new(OnceCell::new());
        suite.add_on(STREAMS, name, move || {
            let server = server.clone();
            async move { Trial::connect(server.get_or_init(|| Server::start(name, &[])).await).await }
        });
    }
    run_with_table(suite, &[&[STREAMS]])
}

/// One test case's connection to the server.
struct Trial {
    url: String,
    url_file: Arc<NamedTempFile>,
    connection: MultiplexedConnection,
}

impl Trial {
    async fn connect(server: &Server) -> Result<Box<dyn Backend>> {
        let url = server.url();
        let config =
            AsyncConnectionConfig::new().set_connection_timeout(None).set_response_timeout(None);
        let client = redis::Client::open(&*url)?;
        let connection = client.get_multiplexed_async_connection_with_config(&config).await?;
        Ok(Box::new(Self { url_file: Arc::new(new_url_file(&url)), url, connection }))
    }

    async fn query<T: FromRedisValue>(&self, command: &Cmd) -> Result<T> {
        Ok(command.query_async(&mut self.connection.clone()).await?)
    }

    async fn open(&self, source: &str, dead_letters: &str) -> Streams {
        let (file, source) = (self.url_file.clone(), source_keys(source));
        Streams::with_url_file(file, "provision = 'assume'", &source, dead_letters).await
    }

    async fn run_client(&self, arguments: &[&str]) -> Result<Vec<Sample>> {
        let packages = install_from_broker_folder("redis").await?.join("packages");
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("samples.py"), &self.url]).args(arguments);
        let output = python.env("PYTHONPATH", packages).kill_on_drop(true).output().await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

fn source_keys(stream: &str) -> String {
    format!("stream = '{stream}', group = 'test', start = 'earliest'")
}

#[async_trait]
impl Backend for Trial {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(RedisBroker)
    }

    fn section_keys(&self) -> String {
        format!("url.file = {:?}\nprovision = 'assume'", self.url_file.path())
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        format!("source.redis = {{ {} }}", source_keys(&names.of(role)))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ redis.stream = '{queue}' }}")
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.query(cmd("XGROUP").arg(&["CREATE", queue, "test", "0", "MKSTREAM"])).await
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        self.query(cmd("EXISTS").arg(queue)).await
    }

    /// Opens a queue for reading. A destination is opened as for a redrive, so that an
    /// acknowledgement deletes the entry and lowers the depth.
    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        if queue.ends_with("-source") {
            return Ok(self.open(queue, "unused").await.open_source().await);
        }
        Ok(self.open("unused", queue).await.open_reader().await)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let streams = self.open("unused", queue).await;
        Ok(streams.open_sink(&streams.dead_letters.endpoint).await)
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        self.query(cmd("EVAL").arg(COUNT_UNFINISHED).arg(1).arg(queue)).await
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let mut entries: Vec<(String, BTreeMap<String, String>)> =
            self.query(cmd("XRANGE").arg(&[queue, "-", "+"])).await?;
        let (_, mut metadata) = entries.pop().context("the stream is empty")?;
        Ok(Some(RawMessage { body: metadata.remove("body").context("no body")?, metadata }))
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        self.run_client(&[&names.of(Role::Source)]).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        self.run_client(&[&names.of(Role::Source), &count.to_string()]).await
    }

    /// The suite measures how much memory it takes to read a delivery count. Here that takes none,
    /// because the count is already an integer in the script's reply.
    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }
}
