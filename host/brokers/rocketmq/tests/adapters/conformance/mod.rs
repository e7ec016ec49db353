//! Adapts Apache RocketMQ 5 to the conformance suite, with normal topics and FIFO topics.
//!
//! Each of the suite's queues is a topic and a consumer group with the same name. Hosts reach the
//! name server and the broker through the trial's own proxy, which counts their calls and simulates
//! failures. The case itself reads without the proxy, and sends messages as another program would.
//!
//! RocketMQ splits a topic into partitions, which it also calls queues. A FIFO topic keeps its
//! order per partition, so two ordering keys wait for each other if they share one. Cases that need
//! independent keys therefore use names that hash to different partitions. With eight partitions,
//! `a`, `b` and `c` go to 1, 2 and 3, and eight names that end in consecutive digits all go to
//! different ones.

mod samples;
mod wire;

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use parking_lot::Mutex as Lock;
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{
    Backend, Configuration, DeliveryLimit, Fault, Operations, QueueNames, QueueOptions,
    QueueSettings, RawMessage, Role, Sample, Suite, async_trait, count_allocations,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{BrokerCount, HeaderValue, Outgoing};
use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{
    DEAD_LETTER_GROUP, Kind, Provision, RocketmqSettings, SinkSpec, SourceSpec,
};
use pumphouse_test_brokers::backlog::rocketmq::{Backlog, Log};
use pumphouse_test_brokers::remoting::{self, Answer, RemotingProxy, Request, code};
use pumphouse_test_brokers::{RocketMq, Setup, TopicKind};
use tokio::sync::{Mutex, OnceCell};

/// The number of partitions ("queues") of each topic.
const QUEUES: u32 = 8;

/// The number of partitions in the broker's internal revive topic, where it records leases so that
/// it can redeliver a message when its lease expires.
const REVIVE_QUEUES: u32 = 2;

/// Calls that hosts make regardless of messages, including those to the name server.
const PERIODIC_CALLS: [i32; 4] = [
    code::HEART_BEAT,
    code::UNREGISTER_CLIENT,
    code::GET_ROUTEINFO_BY_TOPIC,
    code::GET_BROKER_CLUSTER_INFO,
];

/// RocketMQ has no maximum number of headers. It only limits their total size to 32 KiB.
const NORMAL: Configuration = Configuration {
    delays_messages: true,
    decodes_everything: false,
    max_headers: 1_000,
    delivery_limit: DeliveryLimit::Advisory,
    reports_first_receive_late: true,
    ..Configuration::new("RocketMQ normal")
};
const FIFO: Configuration = Configuration {
    name: "RocketMQ FIFO",
    delays_messages: false,
    keys_share_queues: true,
    ..NORMAL
};

pub(crate) const CONFIGURATIONS: &[Configuration] = &[NORMAL, FIFO];

static SERVICE: OnceCell<Service> = OnceCell::const_new();

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add_on(configuration, "rocketmq", move || Rocketmq::connect(configuration));
}

/// The server and its clients, which all trials share.
struct Service {
    server: RocketMq,
    broker: String,
    log: Arc<Log>,
}

impl Service {
    /// Starts a broker that checks for expired leases more often than by default. Even so, each
    /// lease lasts two seconds longer than requested.
    async fn start() -> Result<Self> {
        let setup = Setup::default()
            .setting("reviveQueueNum", &REVIVE_QUEUES.to_string())
            .setting("reviveInterval", "100")
            .setting("reviveMaxSlow", "1");
        let server = RocketMq::start(setup).await?;
        let broker = server.brokers().into_iter().next().context("no broker")?;
        server.create_group(remoting::READER_GROUP, false).await?;
        server.create_group(DEAD_LETTER_GROUP, false).await?;

        let log = Arc::new(Log::new(&broker, REVIVE_QUEUES));
        Ok(Self { server, broker, log })
    }

    /// The client of the cases. It isn't a field, because the compiler would then check its deeply
    /// nested types for each method of the backend, which is slow.
    async fn client(&self) -> Result<&'static pumphouse_rocketmq::Rocketmq> {
        static CLIENT: OnceCell<pumphouse_rocketmq::Rocketmq> = OnceCell::const_new();
        let settings = RocketmqSettings::new(vec![self.server.namesrv()]);
        let connect =
            || pumphouse_rocketmq::Rocketmq::connect(settings, Arc::new(SystemClock::new()));
        Ok(CLIENT.get_or_try_init(connect).await?)
    }
}

struct Rocketmq {
    service: &'static Service,
    is_fifo: bool,
    proxy: RemotingProxy,
    /// The counter of each queue's waiting messages. It is kept because it remembers how far it has
    /// read.
    backlogs: Mutex<BTreeMap<String, Backlog>>,
    /// The number of responses with messages to lose, by topic.
    lost: Arc<Lock<BTreeMap<String, u64>>>,
}

impl Rocketmq {
    async fn connect(configuration: Configuration) -> Result<Box<dyn Backend>> {
        let service = SERVICE.get_or_try_init(Service::start).await?;
        let proxy = RemotingProxy::start(&service.server).await?;

        // The proxy picks the rule when a poll begins, so the rule must exist before the first
        // poll.
        let lost = Arc::<Lock<BTreeMap<String, u64>>>::default();
        let shared_lost = lost.clone();
        proxy
            .on(code::POP_MESSAGE)
            .rewrite(move |request, answer| drop_messages(&shared_lost, request, answer));

        let is_fifo = configuration == FIFO;
        Ok(Box::new(Self { service, is_fifo, proxy, backlogs: Mutex::default(), lost }))
    }

    fn kind(&self) -> Kind {
        if self.is_fifo { Kind::Fifo } else { Kind::Normal }
    }

    fn spec(&self, queue: &str) -> SourceSpec {
        SourceSpec {
            kind: self.kind(),
            queues: QUEUES,
            ..SourceSpec::new(queue, queue, Provision::Assume)
        }
    }

    async fn create_topic(&self, topic: &str) -> Result<()> {
        let kind = if self.is_fifo { TopicKind::Fifo } else { TopicKind::Normal };
        Ok(self.service.server.create_topic(topic, QUEUES, kind).await?)
    }

    async fn send_as(
        &self,
        names: &QueueNames,
        message: Outgoing,
        is_compressed: bool,
    ) -> Result<()> {
        ensure!(message.rejection.is_none(), "only the host sends rejected copies");
        let mut properties = Vec::new();
        for (name, value) in message.headers.iter() {
            let (HeaderValue::Text(value) | HeaderValue::Number(value)) = value else {
                anyhow::bail!("the property {name} can't be bytes");
            };
            properties.push((name, value.as_str()));
        }
        let group = if self.is_fifo { message.ordering_key.as_deref() } else { None };
        let message = remoting::Message { body: &message.body, group, properties, is_compressed };
        remoting::send(&self.service.broker, &names.of(Role::Source), QUEUES, message).await?;
        Ok(())
    }
}

#[async_trait]
impl Backend for Rocketmq {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_rocketmq::RocketmqBroker::default())
    }

    fn section_keys(&self) -> String {
        format!("name_servers = ['{}']\nprovision = 'assume'", self.proxy.namesrv())
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        let queue = names.of(role);
        let kind = if self.is_fifo { "fifo" } else { "normal" };
        format!("source.rocketmq = {{ topic = '{queue}', group = '{queue}', kind = '{kind}' }}")
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ rocketmq.topic = '{queue}' }}")
    }

    fn publish_value(&self, queue: &str) -> String {
        let kind = if self.is_fifo { "fifo" } else { "normal" };
        format!("{{ rocketmq = {{ topic = '{queue}', kind = '{kind}' }} }}")
    }

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        let source = names.of(Role::Source);
        match options.native {
            Some(limit) => {
                self.create_topic(&source).await?;
                wire::create_group(&self.service.broker, &source, self.is_fifo, limit).await?;
            }
            None => self.create_queue(&source).await?,
        }
        for role in [Role::DeadLetter, Role::Invalid] {
            self.create_queue(&names.of(role)).await?;
        }

        // Redrive jobs read the dead letters with a separate, unordered consumer group. So count
        // that group's waiting messages.
        if options.is_redriven {
            let queue = names.of(Role::DeadLetter);
            let backlog = Backlog::new(&self.service.log, &queue, DEAD_LETTER_GROUP, QUEUES, false);
            self.backlogs.lock().await.insert(queue, backlog);
        }
        Ok(())
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.service.server.create_group(queue, self.is_fifo).await?;
        self.create_topic(queue).await
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        wire::exists(&self.service.broker, queue).await
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let spec = self.spec(queue);
        Ok(self.service.client().await?.source(spec).await?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let spec = SinkSpec {
            kind: self.kind(),
            queues: QUEUES,
            ..SinkSpec::new(queue, Provision::Assume)
        };
        Ok(self.service.client().await?.sink(spec).await?)
    }

    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        self.send_as(names, message, false).await
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        // Fails if the topic is of another kind.
        let advisory_limit =
            self.service.client().await?.validate(&self.spec(&names.of(Role::Source))).await?;
        Ok(QueueSettings { advisory_limit, ..QueueSettings::default() })
    }

    /// Whether the broker itself moved a message of the source to a dead-letter topic. It creates
    /// that topic on demand.
    async fn has_moved(&self, names: &QueueNames) -> Result<bool> {
        self.exists(&format!("%DLQ%{}", names.of(Role::Source))).await
    }

    fn calls(&self) -> BTreeMap<String, u64> {
        let counts = self.proxy.counts().into_iter();
        counts
            .filter(|(code, _)| !PERIODIC_CALLS.contains(code))
            .map(|(code, n)| (operation_name(code), n))
            .collect()
    }

    fn inject(&self, fault: Fault, queue: &str, times: u64) -> bool {
        let on = |code| {
            let queue = queue.to_owned();
            self.proxy.on(code).times(times).when(move |request| is_about(request, &queue))
        };
        match fault {
            Fault::Publish => {
                drop(on(code::SEND_MESSAGE_V2).answer(code::SYSTEM_ERROR, "scripted"))
            }
            Fault::Confirmation => drop(on(code::SEND_MESSAGE_V2).drop_after()),
            Fault::Ack => drop(on(code::ACK_MESSAGE).drop_before()),
            Fault::Release => {
                let release = on(code::CHANGE_MESSAGE_INVISIBLETIME);
                drop(release.answer(code::SYSTEM_ERROR, "scripted"));
            }
            Fault::LostResponse => {
                let mut lost = self.lost.lock();
                lost.insert(queue.to_owned(), times);
            }
        }
        true
    }

    /// Reads the only message of a topic.
    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        for number in 0..QUEUES {
            let messages = remoting::pull(&self.service.broker, queue, number, 0).await?;
            if let Some(message) = messages.first() {
                let body = String::from_utf8(message.body.to_vec())?;
                return Ok(Some(RawMessage { body, metadata: wire::metadata(message)? }));
            }
        }
        anyhow::bail!("the topic is empty")
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        samples::send(&self.service.server, &names.of(Role::Source), self.is_fifo).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        samples::read(&self.service.server, &names.of(Role::Source), count).await
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        let mut backlogs = self.backlogs.lock().await;
        let new = || Backlog::new(&self.service.log, queue, queue, QUEUES, self.is_fifo);
        backlogs.entry(queue.to_owned()).or_insert_with(new).count().await
    }

    /// Sends a message that claims to be compressed, but isn't.
    async fn send_undecodable(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        self.send_as(names, message, true).await
    }

    fn operations(&self) -> Option<Operations> {
        Some(Operations {
            receive: "POP_MESSAGE",
            delivery: "1 POP_MESSAGE",
            release: "CHANGE_MESSAGE_INVISIBLETIME",
            ack: "ACK_MESSAGE",
            publish: "SEND_MESSAGE_V2",
        })
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        let (counted, allocated) = count_allocations(|| pumphouse_rocketmq::broker_count(7));
        ensure!(counted == BrokerCount::approximate(8), "the source read {counted:?}");
        Ok(Some(allocated))
    }
}

/// Returns RocketMQ's own name for a request code.
fn operation_name(code: i32) -> String {
    match code {
        code::POP_MESSAGE => "POP_MESSAGE".to_owned(),
        code::ACK_MESSAGE => "ACK_MESSAGE".to_owned(),
        code::CHANGE_MESSAGE_INVISIBLETIME => "CHANGE_MESSAGE_INVISIBLETIME".to_owned(),
        code::SEND_MESSAGE => "SEND_MESSAGE".to_owned(),
        code::SEND_MESSAGE_V2 => "SEND_MESSAGE_V2".to_owned(),
        other => format!("request {other}"),
    }
}

/// Whether a request names this topic or its retry topic. Version 2 of the send request has field
/// names of one letter, and `b` is its topic.
fn is_about(request: &Request, queue: &str) -> bool {
    let topic = request.field("topic").or_else(|| request.field("b")).unwrap_or_default();
    topic == queue || topic.strip_prefix("%RETRY%").is_some_and(|rest| rest.starts_with(queue))
}

/// Simulates a lost response: if `lost` asks for it, turns an answer with messages into an empty
/// poll.
fn drop_messages(lost: &Lock<BTreeMap<String, u64>>, request: &Request, answer: &mut Answer) {
    let mut lost = lost.lock();
    let left = request.field("topic").and_then(|topic| lost.get_mut(topic));
    let Some(left) = left.filter(|left| **left > 0 && !answer.body.is_empty()) else { return };
    *left -= 1;
    answer.code = code::POLLING_TIMEOUT;
    answer.body.clear();
    answer.fields.clear();
}
