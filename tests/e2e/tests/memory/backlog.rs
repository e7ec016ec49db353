//! Kafka backlogs that put pressure on the host's memory: eight subscriptions, each with 100,000
//! records of 1 KB. Each call takes a second. During the attacks, further subscriptions read
//! records that become a thousand times larger when decompressed.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::TIMEOUT;
use pumphouse_test_brokers::{Kafka, KafkaRecord};
use serde_json::json;
use tokio::runtime::Runtime;

const SUBSCRIPTIONS: usize = 8;
const PARTITIONS: u32 = 12;
const RECORDS: usize = 100_000;
const BATCH: usize = 2_000;
/// Each compression has a topic of the same name. Its records take about 450 MB when decompressed,
/// but fit into one fetch.
pub(crate) const COMPRESSIONS: [&str; 2] = ["gzip", "zstd"];

/// A Kafka server with the filled topics. Each subscription reads with a new consumer group, and so
/// gets the whole backlog.
pub(crate) struct Backlogs {
    server: Kafka,
    groups: AtomicUsize,
    _runtime: Runtime,
}

impl Backlogs {
    pub(crate) fn fill() -> Self {
        let runtime = Runtime::new().unwrap();
        let server = runtime.block_on(Kafka::start()).unwrap();
        runtime.block_on(server.create_topic("backlog", PARTITIONS, json!({}))).unwrap();

        let body = json!({ "do": "sleep", "ms": 1_000, "padding": "x".repeat(960) }).to_string();
        for first in (0..RECORDS).step_by(BATCH) {
            let records = Vec::from_iter((first..first + BATCH).map(|number| KafkaRecord {
                key: Some(number.to_string()),
                value: Some(body.clone()),
                headers: Default::default(),
            }));
            runtime.block_on(server.send("backlog", &records)).unwrap();
        }

        let body =
            json!({ "do": "sleep", "ms": 1_000, "padding": "x".repeat(900_000) }).to_string();
        let records = vec![KafkaRecord { key: None, ..KafkaRecord::new("", &body) }; 20];
        for topic in COMPRESSIONS {
            runtime.block_on(server.create_topic(topic, PARTITIONS, json!({}))).unwrap();
            let send =
                json!({ "do": "send", "topic": topic, "records": records, "compression": topic });
            (0..25).for_each(|_| runtime.block_on(server.run(send.clone())).unwrap());
        }
        Self { server, groups: AtomicUsize::new(0), _runtime: runtime }
    }

    /// Each subscription also gets `keys`.
    pub(crate) fn configuration(&self, keys: &str) -> String {
        let mut text = format!(
            "[kafka]
             bootstrap_servers = {:?}
             [tenants.backlogs.handlers.work]
             component = '{{guests}}/conformance.wasm'
             grants.logging = false\n",
            self.server.addresses()
        );
        for number in 0..SUBSCRIPTIONS {
            let group = self.groups.fetch_add(1, Relaxed);
            text += &format!(
                "[subscriptions.backlog-{number}]
                 source.kafka = {{ topic = 'backlog', group = 'group-{group}', start = 'earliest' }}
                 handler = 'backlogs/work'
                 {keys}\n"
            );
        }
        text
    }

    /// The subscriptions for the compressed topics. Append them to [`Self::configuration`].
    pub(crate) fn expanding_subscriptions(&self) -> String {
        let subscription = |topic| {
            let group = self.groups.fetch_add(1, Relaxed);
            format!(
                "[subscriptions.expanding-{topic}]
                 source.kafka = {{ topic = '{topic}', group = 'group-{group}', start = 'earliest' }}
                 handler = 'backlogs/work'\n"
            )
        };
        COMPRESSIONS.map(subscription).concat()
    }

    /// Starts a host through `launcher`. Returns how many messages it handles per second, measured
    /// after its first 500 acks.
    pub(crate) fn measure_rate(&self, launcher: &[&str], duration: Duration) -> f64 {
        // This measures the cost of Kafka's buffers. Without a fixed number, the subscriptions would
        // grow until the instances have used the tenant's memory, so more memory would be faster.
        let env = crate::env_with(&self.configuration("concurrency = 16"));
        let mut host = env.spawn_through(launcher);
        host.wait_ready();

        let acks = || host.metrics().sum("pumphouse_deliveries_total", &[("outcome", "ack")]);
        host.wait_until(TIMEOUT, "the first 500 acks", || acks() >= 500.0);
        let (before, began) = (acks(), Instant::now());
        sleep(duration);
        (acks() - before) / began.elapsed().as_secs_f64()
    }
}
