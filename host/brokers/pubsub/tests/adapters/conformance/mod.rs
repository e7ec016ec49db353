//! Adapts the Google Pub/Sub emulator to the conformance suite: pulled or streamed, with and
//! without ordering keys.
//!
//! Each queue is a topic and a subscription with the same name. Hosts reach the emulator through
//! the trial's own proxy, which counts their calls, simulates failures, and applies Google's flow
//! control. The case itself reads queues without the proxy, and sends messages as another program
//! would.
//!
//! Pub/Sub counts deliveries only if a subscription has a dead-letter policy, so every queue has
//! one by default. Its limit is higher than any case needs, unless the case sets another.
//!
//! The suite counts a queue's messages with a probe (see `backlog/pubsub.rs` in `tests/brokers`).

pub(crate) mod cloud;
mod rest;
mod samples;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Result, ensure};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::ReceivedMessage;
use parking_lot::Mutex;
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{
    Backend, Configuration, DeliveryLimit, Fault, Operations, QueueNames, QueueOptions,
    QueueSettings, RawMessage, Role, Sample, Suite, async_trait, count_allocations,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{BrokerCount, Outgoing};
use pumphouse_pubsub::{Mode, NativeDeadLetter, Provision, PubsubSettings, SinkSpec, SourceSpec};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::PubsubEmulator;
use pumphouse_test_brokers::backlog::pubsub::Backlog;
use pumphouse_test_brokers::grpc::{Grpc, GrpcProxy, code};
use pumphouse_test_brokers::proxy::RuleBuilder;
use tokio::sync::OnceCell;

use crate::decrement;

use rest::SubscriptionSettings;

const PROJECT: &str = "conformance";

/// The limit and the topic of the default dead-letter policy, whose only purpose is to make Pub/Sub
/// count deliveries.
const HIGH_LIMIT: u32 = 100;
const UNUSED_TOPIC: &str = "unused";

/// The acknowledgement deadline of most queues, longer than any step takes on a busy machine.
const LONG_LEASE: Duration = Duration::from_secs(30);

/// The shortest acknowledgement deadline that Pub/Sub allows.
const SHORT_LEASE: Duration = Duration::from_secs(10);

/// At least the number of concurrent calls of any host.
const CONCURRENCY: usize = 4;

const PULL: Configuration = Configuration {
    max_headers: 100,
    delivery_limit: DeliveryLimit::Moves,
    min_delivery_limit: 5,
    has_optional_counter: true,
    min_lease: SHORT_LEASE,
    // The emulator answers an empty pull one second before its deadline, so a stall of one second
    // already makes the pull time out.
    min_stall: Duration::from_secs(1),
    max_calls_per_connection: Some(100),
    ..Configuration::new("Pub/Sub pull")
};
/// With ordering keys, the emulator doesn't move a message at the delivery limit. Instead, it fails
/// every later pull with an internal error.
const PULL_ORDERED: Configuration = Configuration {
    name: "Pub/Sub pull ordered",
    delivery_limit: DeliveryLimit::Stops,
    withholds_expired: true,
    ..PULL
};
/// The host may buffer a streamed message for 30 s, and adds that time to the lease. So the
/// shortest lease is 40 s.
const STREAM: Configuration =
    Configuration { name: "Pub/Sub stream", min_lease: Duration::from_secs(40), ..PULL };
const STREAM_ORDERED: Configuration =
    Configuration { name: "Pub/Sub stream ordered", min_lease: STREAM.min_lease, ..PULL_ORDERED };

pub(crate) const CONFIGURATIONS: &[Configuration] = &[PULL, PULL_ORDERED, STREAM, STREAM_ORDERED];

static EMULATOR: OnceCell<PubsubEmulator> = OnceCell::const_new();

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add_on(configuration, "emulator", move || Pubsub::connect(configuration));
}

struct Pubsub {
    is_stream: bool,
    is_ordered: bool,
    endpoint: String,
    proxy: GrpcProxy,
    /// The client of the case itself.
    client: pumphouse_pubsub::Pubsub,
    /// The settings of the queues that this trial created.
    created: Mutex<BTreeMap<String, CreatedQueue>>,
}

#[derive(Debug, Clone, Copy)]
struct CreatedQueue {
    /// The delivery limit of the dead-letter policy.
    limit: Option<u32>,
    lease: Duration,
}

impl Pubsub {
    async fn connect(configuration: Configuration) -> Result<Box<dyn Backend>> {
        let endpoint = EMULATOR.get_or_try_init(PubsubEmulator::start).await?.endpoint();
        rest::create_topic(&endpoint, UNUSED_TOPIC).await?;

        let settings = PubsubSettings {
            project: Some(PROJECT.to_owned()),
            endpoint: Some(endpoint.clone()),
            ..PubsubSettings::default()
        };
        Ok(Box::new(Self {
            is_stream: [STREAM, STREAM_ORDERED].contains(&configuration),
            is_ordered: [PULL_ORDERED, STREAM_ORDERED].contains(&configuration),
            proxy: GrpcProxy::start_with_flow_control(&endpoint).await?,
            client: pumphouse_pubsub::Pubsub::connect(settings, Arc::new(SystemClock::new()))
                .await?,
            endpoint,
            created: Mutex::default(),
        }))
    }

    fn spec(&self, queue: &str, provision: Provision) -> SourceSpec {
        let mode = if self.is_stream { Mode::Stream } else { Mode::Pull };
        SourceSpec {
            topic: Some(queue.to_owned()),
            mode,
            ordered: self.is_ordered,
            concurrency: CONCURRENCY,
            ..SourceSpec::new(queue, provision)
        }
    }

    /// Creates a queue with the host's own code, to test the dead-letter policy that it sets.
    async fn create_with_limit(&self, queue: &str, native: &str, limit: u32) -> Result<()> {
        let native = policy(native, limit);
        let topic = native.dead_letter.clone();
        let spec = SourceSpec {
            native: Some(native),
            lease: LONG_LEASE,
            ..self.spec(queue, Provision::Create)
        };
        self.client.source(spec).await?;
        self.remember(queue, CreatedQueue { limit: Some(limit), lease: LONG_LEASE });
        Backlog::new(&self.endpoint, PROJECT, &topic).create_probe().await
    }

    /// Creates a queue as another program would. This is much faster than the host's checks.
    async fn create_subscription(&self, queue: &str, counted: bool, lease: Duration) -> Result<()> {
        let limit = counted.then_some(HIGH_LIMIT);
        let policy = limit.map(|limit| (UNUSED_TOPIC, limit));
        let ordered = self.is_ordered;
        rest::create_subscription(
            &self.endpoint,
            queue,
            SubscriptionSettings { ordered, lease, policy },
        )
        .await?;
        self.remember(queue, CreatedQueue { limit, lease });
        Ok(())
    }

    fn remember(&self, queue: &str, created: CreatedQueue) {
        self.created.lock().insert(queue.to_owned(), created);
    }

    /// Describes a queue with its real settings, so that hosts don't need the time to look them up.
    fn known_spec(&self, queue: &str) -> SourceSpec {
        let created = self.created.lock().get(queue).copied();
        let CreatedQueue { limit, lease } =
            created.unwrap_or(CreatedQueue { limit: None, lease: LONG_LEASE });
        let native = limit.map(|limit| policy(UNUSED_TOPIC, limit));
        SourceSpec { native, lease, ..self.spec(queue, Provision::Assume) }
    }

    fn operation_names(&self) -> Operations {
        let stream = self.is_stream;
        Operations {
            receive: if stream { "StreamingPull" } else { "Pull" },
            delivery: if stream { "none" } else { "1 Pull" },
            release: "ModifyAckDeadline",
            ack: "Acknowledge",
            publish: "Publish",
        }
    }

    /// Starts a proxy rule for the hosts' requests with this operation and queue.
    fn on(&self, operation: &str, queue: &str) -> RuleBuilder<'_, Grpc> {
        self.proxy.on(operation).when(mentions(queue))
    }
}

#[async_trait]
impl Backend for Pubsub {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_pubsub::PubsubBroker::default())
    }

    fn section_keys(&self) -> String {
        format!(
            "project = '{PROJECT}'\nendpoint = '{}'\nprovision = 'assume'",
            self.proxy.endpoint()
        )
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        source_keys(&self.known_spec(&names.of(role)))
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ pubsub.topic = '{queue}' }}")
    }

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        let source = names.of(Role::Source);
        let lease = if options.has_short_lease { SHORT_LEASE } else { LONG_LEASE };
        let is_counted = !options.without_counter && !options.is_redriven;
        match options.native {
            Some(limit) => self.create_with_limit(&source, &names.of(Role::Native), limit).await?,
            None => self.create_subscription(&source, is_counted, lease).await?,
        }
        // A source that gets redriven messages has no probe. A host would mistake the probe for
        // another reader, and refuse to publish to the source.
        if !options.is_redriven {
            Backlog::new(&self.endpoint, PROJECT, &source).create_probe().await?;
        }

        // For a redrive, the destinations have no dead-letter policy, because the host refuses to
        // redrive from a subscription that has one.
        for role in [Role::DeadLetter, Role::Invalid] {
            self.create_subscription(&names.of(role), !options.is_redriven, LONG_LEASE).await?;
            Backlog::new(&self.endpoint, PROJECT, &names.of(role)).create_probe().await?;
        }
        Ok(())
    }

    /// Creates a queue that hosts may already publish to. Messages published between the creation
    /// of the topic and of its subscriptions would be lost, so the proxy hides the topic from hosts
    /// until everything exists.
    async fn create_queue(&self, queue: &str) -> Result<()> {
        let is_hidden = Arc::new(AtomicBool::new(true));
        let is_still_hidden = is_hidden.clone();
        let is_for_queue = mentions(queue);
        self.proxy
            .on(self.operation_names().publish)
            .when(move |request| is_still_hidden.load(Ordering::SeqCst) && is_for_queue(request))
            .status(code::NOT_FOUND, "Topic not found");
        self.create_subscription(queue, true, LONG_LEASE).await?;
        Backlog::new(&self.endpoint, PROJECT, queue).create_probe().await?;
        is_hidden.store(false, Ordering::SeqCst);
        Ok(())
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        rest::exists(&self.endpoint, queue).await
    }

    /// Always pulls: a stream could receive more messages than the case asks for.
    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let spec = SourceSpec { mode: Mode::Pull, ..self.known_spec(queue) };
        Ok(self.client.source(spec).await?)
    }

    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        let spec = self.known_spec(&names.of(Role::Source));
        Ok(self.client.source(spec).await?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        let spec = SinkSpec::new(queue, Provision::Assume);
        Ok(self.client.sink(spec).await?)
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        samples::send(&self.endpoint, &names.of(Role::Source)).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        samples::read(&self.endpoint, &names.of(Role::Source), count).await
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        Ok(Backlog::new(&self.endpoint, PROJECT, queue).messages().await?.len() as u64)
    }

    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        rest::send(&self.endpoint, &names.of(Role::Source), message).await
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        read_settings(&self.client, names).await
    }

    fn calls(&self) -> BTreeMap<String, u64> {
        self.proxy.counts()
    }

    fn use_up_quota(&self) -> bool {
        self.proxy.quota().use_up();
        true
    }

    fn refused_by_quota(&self) -> u64 {
        self.proxy.quota().refused()
    }

    fn inject(&self, fault: Fault, queue: &str, times: u64) -> bool {
        let Operations { receive, release, ack, publish, .. } = self.operation_names();
        let on = |operation| self.on(operation, queue);
        match fault {
            Fault::Publish => on(publish).times(times).drop_before(),
            Fault::Confirmation => on(publish).times(times).drop_after(),
            Fault::Ack => on(ack).times(times).drop_before(),
            Fault::Release => on(release).times(times).status(code::UNAVAILABLE, "scripted"),
            Fault::LostResponse => {
                let left = AtomicU64::new(times);
                // Only an answer with messages counts as lost. An answer without messages has no
                // bytes.
                let lost = move |answer: &[u8]| !answer.is_empty() && decrement(&left);
                on(receive)
                    .rewrite(move |_, answer| if lost(&answer) { Vec::new() } else { answer })
            }
        };
        true
    }

    fn operations(&self) -> Option<Operations> {
        Some(self.operation_names())
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        rest::read(&self.endpoint, queue).await.map(Some)
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        let message = ReceivedMessage { delivery_attempt: 7, ..ReceivedMessage::default() };
        let (counted, allocated) = count_allocations(|| pumphouse_pubsub::broker_count(&message));
        ensure!(counted == BrokerCount::approximate(7), "the source read {counted:?}");
        Ok(Some(allocated))
    }
}

fn source_keys(spec: &SourceSpec) -> String {
    let SourceSpec { subscription: queue, ordered, .. } = spec;
    let mode = if spec.mode == Mode::Stream { "stream" } else { "pull" };
    let mut keys = format!(
        "source.pubsub = {{ subscription = '{queue}', topic = '{queue}', mode = '{mode}', ordered = {ordered} }}"
    );
    if let Some(policy) = &spec.native {
        keys += &format!("\nnative.max_delivery_attempts = {}", policy.max_delivery_attempts);
        keys += &format!("\nnative.dead_letter.topic = '{}'", policy.dead_letter);
    }
    keys
}

async fn read_settings(
    client: &pumphouse_pubsub::Pubsub,
    names: &QueueNames,
) -> Result<QueueSettings> {
    let spec = SourceSpec::new(names.of(Role::Source), Provision::Assume);
    let found = client.properties(&spec).await?;
    Ok(QueueSettings {
        native_limit: found.native_limit,
        retention: found.retention,
        ..QueueSettings::default()
    })
}

/// Returns a function that checks whether a request names this queue's topic or subscription. It
/// looks for `s/QUEUE`, which matches both `topics/QUEUE` and `subscriptions/QUEUE`.
fn mentions(queue: &str) -> impl Fn(&[u8]) -> bool + Send + Sync + 'static {
    let name = format!("s/{queue}").into_bytes();
    move |request| request.windows(name.len()).any(|part| part == name)
}

fn policy(native: &str, limit: u32) -> NativeDeadLetter {
    NativeDeadLetter {
        max_delivery_attempts: limit,
        dead_letter: native.to_owned(),
        service_agent: None,
    }
}
