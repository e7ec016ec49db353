use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{Action, Source};
use pumphouse_pump::SystemClock;
use pumphouse_rocketmq::{Kind, Provision, Rocketmq, RocketmqSettings, SourceSpec, Timeouts};
use pumphouse_test_brokers::remoting::{call, code};
use pumphouse_test_brokers::{RocketMq, TopicKind};
use tokio::sync::{Mutex, MutexGuard, OnceCell};

pub(crate) use crate::shared::{
    ARRIVAL_TIMEOUT, LONG_LEASE, WAIT, receive_with_lease, start_server, wait_for_route,
};
pub(crate) use pumphouse_test_support::{body, count, request, settle};

/// The shared server with one broker, behind a lock. Tests must not stop it.
pub(crate) async fn server() -> MutexGuard<'static, &'static RocketMq> {
    static SERVER: OnceCell<Mutex<&'static RocketMq>> = OnceCell::const_new();
    let start = || async { Mutex::new(crate::shared::one_broker().await) };
    SERVER.get_or_init(start).await.lock().await
}

/// Settings with the default timeouts, because some tests measure how long a call waits.
pub(crate) fn settings(namesrv: &str) -> RocketmqSettings {
    RocketmqSettings { timeouts: Timeouts::default(), ..crate::shared::settings(namesrv) }
}

/// A topic, a group with the same name, and a source that reads them.
pub(crate) struct Fixture {
    pub(crate) name: String,
    pub(crate) rocketmq: Rocketmq,
    pub(crate) source: Arc<dyn Source>,
    /// The addresses of the brokers.
    pub(crate) brokers: Vec<String>,
}

impl Fixture {
    /// Uses the shared server.
    pub(crate) async fn open(kind: Kind) -> Self {
        let server = server().await;
        let namesrv = server.namesrv();
        Self::on(&server, &namesrv, kind).await
    }

    /// Uses the given server. The name server's address can be a proxy's.
    pub(crate) async fn on(server: &RocketMq, namesrv: &str, kind: Kind) -> Self {
        Self::with(server, settings(namesrv), kind, 2).await
    }

    pub(crate) async fn with(
        server: &RocketMq,
        settings: RocketmqSettings,
        kind: Kind,
        queues: u32,
    ) -> Self {
        let name = crate::shared::unique("work");
        let is_fifo = kind == Kind::Fifo;
        let topic = if is_fifo { TopicKind::Fifo } else { TopicKind::Normal };
        server.create_topic(&name, queues, topic).await.expect("a topic");
        server.create_group(&name, is_fifo).await.expect("a group");
        wait_for_route(server, &name, server.brokers().len()).await;
        let rocketmq =
            Rocketmq::connect(settings, Arc::new(SystemClock::new())).await.expect("a connection");
        let source = open(&rocketmq, &name, kind).await;
        Self { name, rocketmq, source, brokers: server.brokers() }
    }

    /// Sends to the first broker.
    pub(crate) async fn send(&self, body: &str) {
        self.send_to(0, body).await;
    }

    pub(crate) async fn send_to(&self, broker: usize, body: &str) {
        let id = format!("UNIQ_KEY\u{1}{body}\u{2}");
        send(&self.brokers[broker], &self.name, 0, &id, body.as_bytes(), 0).await;
    }

    pub(crate) async fn receive_one(&self) -> Delivery {
        crate::shared::receive_one(self.source.as_ref()).await
    }

    pub(crate) async fn ack(&self, delivery: &Delivery) {
        settle(self.source.as_ref(), delivery, Action::Remove).await.expect("an acknowledgement");
    }

    pub(crate) async fn release(&self, delivery: &Delivery, after: Duration) {
        let release = Action::Release(after);
        settle(self.source.as_ref(), delivery, release).await.expect("a release");
    }

    /// Whether no message arrives during this time.
    pub(crate) async fn is_empty_for(&self, time: Duration) -> bool {
        let until = Instant::now() + time;
        while Instant::now() < until {
            let wait = until.saturating_duration_since(Instant::now()).min(WAIT);
            if !self
                .source
                .receive(request(32, wait, LONG_LEASE))
                .await
                .expect("a receive")
                .is_empty()
            {
                return false;
            }
        }
        true
    }
}

pub(crate) fn spec(name: &str, kind: Kind) -> SourceSpec {
    SourceSpec { kind, ..SourceSpec::new(name, name, Provision::Assume) }
}

pub(crate) async fn open(rocketmq: &Rocketmq, name: &str, kind: Kind) -> Arc<dyn Source> {
    rocketmq.source(spec(name, kind)).await.expect("a source")
}

/// Sends like another program would, with the properties in RocketMQ's text format.
pub(crate) async fn send(
    broker: &str,
    topic: &str,
    queue: u32,
    properties: &str,
    body: &[u8],
    sys_flag: u32,
) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
    let (now, queue, flag) = (now.to_string(), queue.to_string(), sys_flag.to_string());
    let fields = [
        ("producerGroup", "foreign"),
        ("topic", topic),
        ("defaultTopic", "TBW102"),
        ("defaultTopicQueueNums", "4"),
        ("queueId", &queue),
        ("sysFlag", &flag),
        ("bornTimestamp", &now),
        ("flag", "0"),
        ("properties", properties),
        ("reconsumeTimes", "0"),
        ("unitMode", "false"),
        ("batch", "false"),
    ];
    let until = Instant::now() + ARRIVAL_TIMEOUT;
    loop {
        let response = call(broker, code::SEND_MESSAGE, &fields, body).await.expect("an answer");
        // An overloaded broker refuses some messages, and senders may try again.
        if response.code != code::SYSTEM_BUSY || Instant::now() > until {
            assert_eq!(response.code, code::SUCCESS, "{:?}", response.remark);
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// The next message. Retries while the broker is unavailable.
pub(crate) async fn receive_with_retries(
    source: &dyn Source,
    lease: Duration,
    limit: Duration,
) -> Delivery {
    let until = Instant::now() + limit;
    while Instant::now() < until {
        match source.receive(request(1, WAIT, lease)).await {
            Ok(mut got) if !got.is_empty() => return got.remove(0),
            Ok(_) => {}
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
    panic!("no message arrived");
}
