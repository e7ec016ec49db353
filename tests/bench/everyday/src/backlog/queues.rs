//! Starts a broker for the backlog benchmark, and fills its queues directly, without the host. Each
//! queue is filled in the way that is hardest for its broker.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::{TestEnv, cpu_seconds};
use pumphouse_test_brokers::{Kafka, KafkaRecord, Postgres, RabbitMq, Service};
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use super::TIMEOUT;
use crate::embedded::BODY_BYTES;
use crate::rows::{Broker, Kind};

/// The number of ordering keys among the messages behind the hot key. With so few keys, no receive
/// can fill its batch.
const KEYS: usize = 10;
/// Kafka's client buffers each partition, so the hard case has records in many of them.
const KAFKA_KEYS: usize = 1_000;
const PARTITIONS: u32 = 100;
const BATCH: usize = 5_000;
const FILL_POLL: Duration = Duration::from_millis(20);

#[derive(Clone, Copy)]
pub(super) struct Backlog {
    pub(super) queue: &'static str,
    pub(super) messages: usize,
    /// How many messages at the front of the queue share one ordering key, the *hot* key.
    pub(super) hot: usize,
}

pub(super) struct Server {
    backend: Backend,
    pub(super) endpoint: String,
    /// `None` if the broker is a part of the host.
    process: Option<u32>,
}

enum Backend {
    Embedded,
    Pgmq { _server: Box<Postgres> },
    Rabbitmq(Box<RabbitMq>),
    Kafka(Kafka),
    Redis(Box<Service>),
}

impl Server {
    pub(super) async fn start(kind: Kind) -> Result<Self> {
        let (endpoint, process, backend) = match kind {
            Kind::Embedded => (String::new(), None, Backend::Embedded),
            Kind::Pgmq => {
                let server = Box::new(Postgres::start_with_fsync().await?);
                (
                    server.create_database().await?,
                    server.process_id(),
                    Backend::Pgmq { _server: server },
                )
            }
            Kind::Rabbitmq => {
                let server = Box::new(RabbitMq::start().await?);
                let process = server.eval("list_to_integer(os:getpid())").await?.parse()?;
                (server.address(), Some(process), Backend::Rabbitmq(server))
            }
            Kind::Kafka => {
                let server = Kafka::start().await?;
                (server.address(), server.process_id(), Backend::Kafka(server))
            }
            Kind::Redis => {
                let server = Box::new(Service::start_from_broker_folder("redis", &[]).await?);
                let url = format!("redis://127.0.0.1:{}", server.port());
                (url, server.process_id(), Backend::Redis(server))
            }
        };
        Ok(Self { backend, endpoint, process })
    }

    pub(super) fn cpu_seconds(&self) -> Result<f64> {
        self.process.map_or(Some(0.0), cpu_seconds).context("the broker has ended")
    }

    /// Returns TOML with a subscription's `source`, followed by the broker's section.
    pub(super) fn configuration(&self, queue: &str) -> String {
        let broker = match self.backend {
            Backend::Embedded => return format!("source.embedded.queue = '{queue}'"),
            Backend::Pgmq { .. } => Broker::Pgmq,
            Backend::Rabbitmq(_) => Broker::Rabbitmq,
            Backend::Kafka(_) => Broker::Kafka,
            Backend::Redis(_) => Broker::Redis,
        };
        let source = match broker {
            Broker::Pgmq => format!("{{ pgmq = {{ queue = '{queue}', ordered = true }} }}"),
            other => other.source(queue),
        };
        let (key, section) = (broker.key(), broker.section(&self.endpoint));
        format!("source = {source}\n[{key}]\nprovision = 'create'\n{section}")
    }

    /// Creates the topic if the broker is Kafka, because the host can't choose the number of
    /// partitions. On other brokers, the host creates the queue.
    pub(super) async fn create_topic(&self, name: &str) -> Result<()> {
        if let Backend::Kafka(server) = &self.backend {
            server.create_topic(name, PARTITIONS, serde_json::json!({})).await?;
        }
        Ok(())
    }

    pub(super) async fn fill(&self, env: &TestEnv, backlog: Backlog) -> Result<()> {
        let body = "x".repeat(BODY_BYTES);
        let fill = async {
            match &self.backend {
                Backend::Embedded => fill_embedded(env, backlog, &body),
                Backend::Pgmq { .. } => fill_pgmq(&self.endpoint, backlog, &body).await,
                Backend::Rabbitmq(server) => fill_rabbitmq(server, backlog, &body).await,
                Backend::Kafka(server) => fill_kafka(server, backlog, &body).await,
                Backend::Redis(server) => fill_redis(server, backlog, &body).await,
            }
        };
        timeout(TIMEOUT, fill).await.context("filling the queue took too long")?
    }
}

fn fill_embedded(
    env: &TestEnv,
    Backlog { queue, messages, hot }: Backlog,
    body: &str,
) -> Result<()> {
    let database = rusqlite::Connection::open(env.path("state/broker/broker.sqlite"))?;
    Ok(database.execute_batch(&format!(
        "WITH RECURSIVE numbers (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM numbers LIMIT {messages})
         INSERT INTO message (queue, published_at, ordering_key, id, headers, body)
         SELECT (SELECT id FROM queue WHERE name = '{queue}'), unixepoch() * 1000,
             iif(n <= {hot}, 'hot', n % {KEYS}), format('%032x', n), x'', CAST('{body}' AS BLOB)
         FROM numbers"
    ))?)
}

async fn fill_pgmq(url: &str, Backlog { queue, messages, hot }: Backlog, body: &str) -> Result<()> {
    let insert = format!(
        r#"INSERT INTO pgmq.q_{queue} (vt, message, headers)
        SELECT clock_timestamp(), '"{body}"',
            jsonb_build_object('x-pgmq-group', CASE WHEN n <= {hot} THEN 'hot' ELSE (n % {KEYS})::text END)
        FROM generate_series(1, {messages}) AS n"#
    );
    // Vacuum and checkpoint now, or the server would do both during the measurement.
    let client = Postgres::connect(url).await?;
    for statement in [&insert, "VACUUM ANALYZE", "CHECKPOINT"] {
        client.batch_execute(statement).await?;
    }
    Ok(())
}

/// Publishes with Erlang code that runs inside the server. There are no keys, because RabbitMQ
/// keeps no order by key.
async fn fill_rabbitmq(
    server: &RabbitMq,
    Backlog { queue, messages, .. }: Backlog,
    body: &str,
) -> Result<()> {
    for start in (0..messages).step_by(BATCH) {
        let end = messages.min(start + BATCH);
        let publish = format!(
            r#"{{Exchange, Queue, Body}} = {{rabbit_misc:r(<<"/">>, exchange, <<>>), <<"{queue}">>, <<"{body}">>}},
            lists:foreach(fun(N) ->
                Properties = rabbit_basic:properties([{{delivery_mode, 2}}, {{message_id, integer_to_binary(N)}}]),
                {{ok, Message}} = mc_amqpl:message(Exchange, Queue, rabbit_basic:build_content(Properties, Body)),
                rabbit_queue_type:publish_at_most_once(Exchange, Message)
            end, lists:seq({start} + 1, {end}))"#
        );
        server.eval(&publish).await?;
        while server.depth(queue).await? < end as u64 {
            sleep(FILL_POLL).await;
        }
    }
    Ok(())
}

async fn fill_kafka(
    server: &Kafka,
    Backlog { queue, messages, hot }: Backlog,
    body: &str,
) -> Result<()> {
    let key = |n: usize| if n < hot { "hot".to_owned() } else { (n % KAFKA_KEYS).to_string() };
    for start in (0..messages).step_by(BATCH) {
        let records = (start..messages).take(BATCH).map(|n| KafkaRecord::new(&key(n), body));
        server.send(queue, &Vec::from_iter(records)).await?;
    }
    Ok(())
}

/// Fills a stream, and makes a tenth of its entries look as if they wait for a retry. That is the
/// hard case for Redis, because each search for due retries reads them all. The host takes an entry
/// for a waiting one if the consumer `pumphouse` has just read it. There are no keys, because Redis
/// keeps no order by key.
async fn fill_redis(
    server: &Service,
    Backlog { queue, messages, .. }: Backlog,
    body: &str,
) -> Result<()> {
    let script = format!(
        "for _ = 1, {messages} do redis.call('XADD', KEYS[1], '*', 'body', '{body}') end
         redis.call('XREADGROUP', 'GROUP', KEYS[1], 'pumphouse', 'COUNT', {}, 'STREAMS', KEYS[1], '>')",
        messages / 10
    );
    let mut client = Command::new(server.installation().join("server/bin/redis-cli"));
    client.args(["-e", "-p", &server.port().to_string(), "EVAL", &script, "1", queue]);
    let output = client.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
