//! Apache RocketMQ 5, with normal topics and FIFO topics.
//!
//! Each queue of a channel is a topic and a consumer group with the same name. Hosts reach the name server and the
//! broker through the trial's own proxy, which counts their calls and simulates failures. The case itself reads queues
//! without the proxy, and sends messages as another program would.
//!
//! A FIFO topic keeps its order per queue, so two message groups wait for each other if they share a queue. Cases that
//! need independent groups use names that fall on different queues. With eight queues, `a`, `b` and `c` are on 1, 2 and
//! 3, and eight names that end in consecutive digits are on eight different queues.

mod backlog;
mod wire;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex as Lock, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::ports::{BoxFuture, Sink, Source};
use pumphouse_contract::{BrokerCount, Clock, Outgoing};
use pumphouse_rocketmq::{Kind, Provision, RocketmqSettings, SinkSpec, SourceSpec};
use pumphouse_test_brokers::remoting::{Answer, RemotingProxy, Request, code};
use pumphouse_test_brokers::{RocketMq, Setup, TopicKind};
use tokio::sync::Mutex;

use super::{Fault, Foreign, Names, Operations, Place, QueueFacts, Wants};
use crate::allocations;
use crate::cell::Configuration;
use crate::world::World;
use backlog::{Backlog, Log};
use wire::Target;

/// Number of queues per topic.
const QUEUES: u32 = 8;

/// Number of queues in which the broker stores expired checkpoints.
const REVIVE_QUEUES: u32 = 2;

/// Maximum time that a request may wait in the broker, in milliseconds.
const SLOW: &str = "30000";

/// The default lease of a source. Each receive sets its own.
const LEASE: Duration = Duration::from_secs(60);

/// Calls that hosts make regardless of messages, including those to the name server.
const BESIDE: [i32; 4] = [
    code::HEART_BEAT,
    code::UNREGISTER_CLIENT,
    code::GET_ROUTEINFO_BY_TOPIC,
    code::GET_BROKER_CLUSTER_INFO,
];

/// The server, and the objects that all trials share with it.
pub(crate) struct Service {
    server: RocketMq,
    broker: String,
    /// The client of the cases.
    own: pumphouse_rocketmq::Rocketmq,
    log: Arc<Log>,
}

impl Service {
    /// The broker checks for expired leases more often than by default. It still adds two seconds to each lease. The
    /// long queue times keep it from rejecting requests on a busy machine, which it otherwise does after 200 ms.
    pub(crate) async fn start(clock: Arc<dyn Clock>) -> Result<Arc<Self>> {
        let setup = Setup::default()
            .setting("reviveQueueNum", &REVIVE_QUEUES.to_string())
            .setting("reviveInterval", "100")
            .setting("reviveMaxSlow", "1")
            .setting("waitTimeMillsInSendQueue", SLOW)
            .setting("waitTimeMillsInPullQueue", SLOW)
            .setting("waitTimeMillsInAckQueue", SLOW)
            .setting("waitTimeMillsInAdminBrokerQueue", SLOW)
            .setting("osPageCacheBusyTimeOutMills", SLOW);
        let server = RocketMq::start(setup).await?;
        let broker = server.brokers().into_iter().next().context("a broker runs")?;
        server.create_group(wire::LOOKER, false).await?;
        let own = connect(server.namesrv(), clock).await?;
        let log = Arc::new(Log::new(&broker, REVIVE_QUEUES));
        Ok(Arc::new(Self { server, broker, own, log }))
    }
}

async fn connect(
    name_server: String,
    clock: Arc<dyn Clock>,
) -> Result<pumphouse_rocketmq::Rocketmq> {
    let settings = RocketmqSettings::new(vec![name_server], clock);
    Ok(pumphouse_rocketmq::Rocketmq::connect(settings).await?)
}

/// Boxed, because the compiler can't handle the client's deeply nested future inside other futures.
fn ended(client: &pumphouse_rocketmq::Rocketmq) -> BoxFuture<'_, ()> {
    Box::pin(client.close())
}

pub(crate) struct Rocketmq {
    world: Arc<World>,
    service: Arc<Service>,
    configuration: Configuration,
    proxy: RemotingProxy,
    /// The client of the hosts. A restart replaces it.
    hosts: Mutex<pumphouse_rocketmq::Rocketmq>,
    /// The number of responses with messages to lose, by topic.
    lost: Arc<Lock<BTreeMap<String, u64>>>,
}

impl Rocketmq {
    pub(crate) const OPERATIONS: Operations = Operations {
        receive: "POP_MESSAGE",
        delivery: "1 POP_MESSAGE",
        release: "CHANGE_MESSAGE_INVISIBLETIME",
        ack: "ACK_MESSAGE",
        publish: "SEND_MESSAGE_V2",
    };

    pub(crate) async fn new(world: &Arc<World>, configuration: Configuration) -> Result<Self> {
        let service = world.rocketmq().await?;
        let proxy = RemotingProxy::start(&service.server).await?;
        let lost = Arc::<Lock<BTreeMap<String, u64>>>::default();
        // The proxy picks the rule when a poll begins, so the rule must exist before the first poll.
        let losing = lost.clone();
        proxy.on(code::POP_MESSAGE).rewrite(move |request, answer| lose(&losing, request, answer));
        let hosts = Mutex::new(connect(proxy.namesrv(), world.clock.clone()).await?);
        Ok(Self { world: world.clone(), service, configuration, proxy, hosts, lost })
    }

    fn is_fifo(&self) -> bool {
        self.configuration == Configuration::RocketmqFifo
    }

    fn kind(&self) -> Kind {
        if self.is_fifo() { Kind::Fifo } else { Kind::Normal }
    }

    fn spec(&self, queue: &str) -> SourceSpec {
        SourceSpec {
            kind: self.kind(),
            queues: QUEUES,
            lease: LEASE,
            ..SourceSpec::new(queue, queue, Provision::Assume)
        }
    }

    pub(crate) async fn create(&self, names: &Names, wants: Wants) -> Result<()> {
        let source = names.of(Place::Source);
        match wants.native {
            Some(limit) => {
                self.make_topic(&source).await?;
                wire::make_group(&self.service.broker, &source, self.is_fifo(), limit).await?;
            }
            None => self.create_queue(&source).await?,
        }
        for place in [Place::DeadLetter, Place::Invalid] {
            self.create_queue(&names.of(place)).await?;
        }
        Ok(())
    }

    async fn make_topic(&self, topic: &str) -> Result<()> {
        let kind = if self.is_fifo() { TopicKind::Fifo } else { TopicKind::Normal };
        Ok(self.service.server.create_topic(topic, QUEUES, kind).await?)
    }

    pub(crate) async fn create_queue(&self, queue: &str) -> Result<()> {
        self.service.server.create_group(queue, self.is_fifo()).await?;
        self.make_topic(queue).await
    }

    pub(crate) async fn exists(&self, queue: &str) -> Result<bool> {
        wire::exists(&self.service.broker, queue).await
    }

    pub(crate) async fn source(&self, names: &Names) -> Result<Arc<dyn Source>> {
        let spec = self.spec(&names.of(Place::Source));
        Ok(self.hosts.lock().await.source(spec).await?)
    }

    pub(crate) async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let spec = SourceSpec { rejected: true, ..self.spec(queue) };
        Ok(self.hosts.lock().await.source(spec).await?)
    }

    pub(crate) async fn look(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let spec = SourceSpec { rejected: true, ..self.spec(queue) };
        Ok(self.service.own.source(spec).await?)
    }

    pub(crate) async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let spec = SinkSpec {
            kind: self.kind(),
            queues: QUEUES,
            ..SinkSpec::new(queue, Provision::Assume)
        };
        Ok(self.hosts.lock().await.sink(spec).await?)
    }

    pub(crate) async fn gauge(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(Arc::new(Backlog::new(&self.service.log, queue, QUEUES, self.is_fifo())))
    }

    pub(crate) async fn facts(&self, names: &Names) -> Result<QueueFacts> {
        let found = self.service.own.facts(&self.spec(&names.of(Place::Source))).await?;
        ensure!(found.kind == Some(self.kind()), "the topic is said to be {:?}", found.kind);
        Ok(QueueFacts { advisory_limit: found.retry_limit, ..QueueFacts::default() })
    }

    /// Connects again, as a new process would.
    pub(crate) async fn restart(&self) -> Result<()> {
        let mut hosts = self.hosts.lock().await;
        ended(&hosts).await;
        *hosts = connect(self.proxy.namesrv(), self.world.clock.clone()).await?;
        Ok(())
    }

    pub(crate) async fn send(&self, names: &Names, message: Outgoing) -> Result<()> {
        self.send_as(names, message, wire::PLAIN).await
    }

    /// Sends a message that claims to be compressed, but isn't.
    pub(crate) async fn send_compressed(&self, names: &Names, message: Outgoing) -> Result<()> {
        self.send_as(names, message, wire::COMPRESSED).await
    }

    async fn send_as(&self, names: &Names, message: Outgoing, flag: &str) -> Result<()> {
        let topic = &names.of(Place::Source);
        let target = Target { topic, queues: QUEUES, fifo: self.is_fifo(), flag };
        wire::send(&self.service.broker, target, message).await
    }

    /// Whether the broker itself moved a message of the source to a dead-letter topic. It creates that topic on demand.
    pub(crate) async fn moved(&self, names: &Names) -> Result<bool> {
        self.exists(&format!("%DLQ%{}", names.of(Place::Source))).await
    }

    /// Reads the only message of a topic.
    pub(crate) async fn foreign(&self, queue: &str) -> Result<Foreign> {
        for number in 0..QUEUES {
            let messages = wire::pull(&self.service.broker, queue, number, 0).await?;
            if let Some(message) = messages.first() {
                let body = String::from_utf8(message.body.to_vec())?;
                return Ok(Foreign { body, metadata: wire::metadata(message)? });
            }
        }
        anyhow::bail!("the topic is empty")
    }

    /// The server ends with the run, so the queues can stay. The client must be closed because it has threads.
    pub(crate) async fn close(&self) {
        ended(&*self.hosts.lock().await).await;
    }

    /// Returns the number of calls that hosts made about messages so far, by operation.
    pub(crate) fn calls(&self) -> BTreeMap<String, u64> {
        let counts = self.proxy.counts().into_iter();
        counts.filter(|(code, _)| !BESIDE.contains(code)).map(|(code, n)| (name(code), n)).collect()
    }

    /// Makes the next calls about a queue fail.
    pub(crate) fn spoil(&self, fault: Fault, queue: &str, times: u64) {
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
            Fault::Answer => {
                let mut lost = self.lost.lock().unwrap_or_else(PoisonError::into_inner);
                lost.insert(queue.to_owned(), times);
            }
        }
    }
}

/// Returns RocketMQ's own name for a request code.
fn name(code: i32) -> String {
    match code {
        code::POP_MESSAGE => "POP_MESSAGE".to_owned(),
        code::ACK_MESSAGE => "ACK_MESSAGE".to_owned(),
        code::CHANGE_MESSAGE_INVISIBLETIME => "CHANGE_MESSAGE_INVISIBLETIME".to_owned(),
        code::SEND_MESSAGE => "SEND_MESSAGE".to_owned(),
        code::SEND_MESSAGE_V2 => "SEND_MESSAGE_V2".to_owned(),
        other => format!("request {other}"),
    }
}

/// Whether a request names this topic or its retry topic. Version 2 of the send request has field names of one letter.
fn is_about(request: &Request, queue: &str) -> bool {
    let topic = request.field("topic").or_else(|| request.field("b")).unwrap_or_default();
    topic == queue || topic.strip_prefix("%RETRY%").is_some_and(|it| it.starts_with(queue))
}

/// Removes the messages from an answer.
fn lose(lost: &Lock<BTreeMap<String, u64>>, request: &Request, answer: &mut Answer) {
    let mut lost = lost.lock().unwrap_or_else(PoisonError::into_inner);
    let left = request.field("topic").and_then(|topic| lost.get_mut(topic));
    let Some(left) = left.filter(|left| **left > 0 && !answer.body.is_empty()) else { return };
    *left -= 1;
    answer.code = code::POLLING_TIMEOUT;
    answer.body.clear();
    answer.fields.clear();
}

/// Counts the allocations when the transport reads the delivery count of a RocketMQ message.
pub(super) fn allocations_of_counting(reconsumed: i32) -> Result<u64> {
    let (counted, allocated) = allocations::of(|| pumphouse_rocketmq::counted(reconsumed));
    ensure!(counted != BrokerCount::Unreported, "the number {reconsumed} was not read");
    Ok(allocated)
}
