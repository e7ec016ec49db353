//! Helpers that start the emulator, connect to it, and call it as another program would.

use std::sync::Arc;
use std::time::{Duration, Instant};

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1 as api;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use pumphouse_contract::Delivery;
use pumphouse_contract::ports::{ReceiveRequest, Sink, Source};
use pumphouse_pubsub::{
    Mode, NativeDeadLetter, Provision, Pubsub, PubsubSettings, SinkSpec, SourceSpec,
};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::PubsubEmulator;
pub(crate) use pumphouse_test_brokers::unique;
pub(crate) use pumphouse_test_support::{ack, count, outgoing, reject, release, settle};
use tokio::sync::OnceCell;
use tonic::transport::Channel;

pub(crate) const PROJECT: &str = "works";

/// How long to wait for a message that should arrive.
pub(crate) const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// The shortest lease that a subscription can have.
pub(crate) const MIN_LEASE: Duration = Duration::from_secs(10);

/// Starts one emulator per test binary.
pub(crate) async fn emulator() -> String {
    static SERVER: OnceCell<PubsubEmulator> = OnceCell::const_new();
    let start = || async { PubsubEmulator::start().await.expect("the emulator starts") };
    SERVER.get_or_init(start).await.endpoint()
}

pub(crate) fn settings(endpoint: &str) -> PubsubSettings {
    // Start capturing warnings here, because that must happen before the first log line.
    crate::logs::listen();
    let mut settings = PubsubSettings {
        project: Some(PROJECT.into()),
        endpoint: Some(endpoint.to_owned()),
        ..PubsubSettings::default()
    };
    // The emulator may be slow while other tests run.
    settings.timeouts.admin = Duration::from_secs(30);
    settings
}

pub(crate) async fn connect(endpoint: &str) -> Pubsub {
    Pubsub::connect(settings(endpoint), Arc::new(SystemClock::new())).await.expect("a connection")
}

/// A subscription for pulls, whose topic has the same name.
pub(crate) fn spec(name: &str) -> SourceSpec {
    SourceSpec {
        topic: Some(name.into()),
        mode: Mode::Pull,
        lease: MIN_LEASE,
        ..SourceSpec::new(name, Provision::Create)
    }
}

/// Adds a dead-letter policy, so that deliveries are counted. Its limit is never reached.
pub(crate) fn counting_spec(name: &str) -> SourceSpec {
    let native = NativeDeadLetter {
        max_delivery_attempts: 100,
        dead_letter: format!("{name}-native"),
        service_agent: None,
    };
    SourceSpec { native: Some(native), ..spec(name) }
}

pub(crate) async fn open(pubsub: &Pubsub, spec: SourceSpec) -> Arc<dyn Source> {
    pubsub.source(spec).await.expect("a source")
}

pub(crate) async fn sink(pubsub: &Pubsub, topic: &str) -> Arc<dyn Sink> {
    pubsub.sink(SinkSpec::new(topic, Provision::Create)).await.expect("a sink")
}

pub(crate) fn request(max: usize, wait: Duration) -> ReceiveRequest {
    ReceiveRequest { max, wait, lease: MIN_LEASE }
}

/// Waits up to a minute for a message. It receives repeatedly, because a receive may end early
/// without one.
pub(crate) async fn receive_one(source: &dyn Source) -> Delivery {
    let until = Instant::now() + Duration::from_secs(60);
    while Instant::now() < until {
        if let Some(got) =
            source.receive(request(1, ARRIVAL_TIMEOUT)).await.expect("a receive").pop()
        {
            return got;
        }
    }
    panic!("no message arrived");
}

/// Whether no message arrives within a second.
pub(crate) async fn is_empty(source: &dyn Source) -> bool {
    source.receive(request(1, Duration::from_secs(1))).await.expect("a receive").is_empty()
}

pub(crate) fn topic(id: &str) -> String {
    format!("projects/{PROJECT}/topics/{id}")
}

pub(crate) fn subscription(id: &str) -> String {
    format!("projects/{PROJECT}/subscriptions/{id}")
}

/// Calls Pub/Sub without this crate, as another program would.
pub(crate) struct RawClient {
    pub(crate) publisher: PublisherClient<Channel>,
    pub(crate) subscriber: SubscriberClient<Channel>,
}

impl RawClient {
    pub(crate) async fn connect(endpoint: &str) -> Self {
        let channel = Channel::from_shared(endpoint.to_owned()).expect("an address");
        let channel = channel.connect().await.expect("a connection");
        Self {
            publisher: PublisherClient::new(channel.clone()),
            subscriber: SubscriberClient::new(channel),
        }
    }

    pub(crate) async fn publish(&mut self, id: &str, message: api::PubsubMessage) -> String {
        let request = api::PublishRequest { topic: topic(id), messages: vec![message] };
        let response = self.publisher.publish(request).await.expect("published");
        response.into_inner().message_ids.pop().expect("an id")
    }

    pub(crate) async fn pull(&mut self, id: &str) -> api::PubsubMessage {
        let request = api::PullRequest {
            subscription: subscription(id),
            max_messages: 1,
            ..Default::default()
        };
        let response = self.subscriber.pull(request).await.expect("a pull").into_inner();
        let received = response.received_messages.into_iter().next().expect("a message");
        received.message.expect("with its content")
    }
}
