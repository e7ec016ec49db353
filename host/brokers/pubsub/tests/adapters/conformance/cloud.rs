//! Adapts the real Google Pub/Sub to the conformance suite, in the project that the environment
//! names. The suite's own requests use the same credentials as the host.
//!
//! Each queue is a topic and a subscription with the same name. The suite counts its messages with
//! a probe.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1 as api;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use parking_lot::Mutex;
use pumphouse_broker_common::Broker;
use pumphouse_broker_common::environment::variable;
use pumphouse_conformance::{
    Backend, CloudRun, Configuration, DeliveryLimit, QueueNames, QueueOptions, QueueSettings,
    RawMessage, Resources, Role, Suite, async_trait,
};
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{ReceiveRequest, Sink, Source};
use pumphouse_pubsub::{
    Mode, NativeDeadLetter, Provision, Pubsub, PubsubSettings, SinkSpec, SourceSpec,
};
use pumphouse_pump::SystemClock;
use pumphouse_test_brokers::{PubsubEmulator, raw};
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use super::{
    CONCURRENCY, CONFIGURATIONS, EMULATOR, HIGH_LIMIT, LONG_LEASE, PULL, PULL_ORDERED, SHORT_LEASE,
    STREAM, STREAM_ORDERED, policy, read_settings, rest, source_keys,
};
use crate::cloud::{BYSTANDER, Service, check_removal};

pub(crate) const SERVICE: Service = Service {
    name: "Google Pub/Sub",
    permissions: "roles/pubsub.admin, in a project with the Cloud Resource Manager API enabled. \
        The run grants Google's service agent roles on its temporary resources.",
    emulator,
    add,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// Google may answer a pull without messages although it has some. So a count ends only after
/// several pulls that have waited and found nothing new.
const MIN_EMPTY_PULLS: u32 = 3;
const PULL_WAIT: Duration = Duration::from_secs(3);

static CLIENT: OnceCell<Pubsub> = OnceCell::const_new();

fn emulator() -> Option<String> {
    variable("PUBSUB_EMULATOR_HOST").filter(|host| !host.starts_with("https://"))
}

fn add(suite: &mut Suite, run: &Arc<CloudRun>) {
    for &configuration in CONFIGURATIONS {
        let mut expected = configuration;
        if !SERVICE.is_emulated() {
            // The configurations allow for some of the emulator's bugs. The real service must
            // behave correctly.
            expected.delivery_limit = DeliveryLimit::Moves;
            expected.withholds_expired = false;
            expected.min_stall = Configuration::new(configuration.name).min_stall;
        }
        let run = run.clone();
        suite.add(expected, move || CloudPubsub::connect(configuration, run.clone()));
    }
}

/// Connects, and makes one request to check the credentials before anything is created.
async fn new_client(prefix: &str) -> Result<Pubsub> {
    let client = Pubsub::connect(PubsubSettings::default(), Arc::new(SystemClock::new())).await?;
    timeout(CONNECT_TIMEOUT, topic_exists(&client, &format!("{prefix}check"))).await??;
    Ok(client)
}

fn full_name(client: &Pubsub, collection: &str, id: &str) -> Result<String> {
    let project = client.project().context("no project; set GOOGLE_CLOUD_PROJECT")?;
    Ok(format!("projects/{project}/{collection}/{id}"))
}

async fn topic_exists(client: &Pubsub, id: &str) -> Result<bool> {
    let name = full_name(client, "topics", id)?;
    let message = api::GetTopicRequest { topic: name.clone() };
    let (channel, request) = client.raw_request(message, ("topic", &name)).await?;
    was_found(PublisherClient::new(channel).get_topic(request).await)
}

fn was_found<T>(result: Result<T, Status>) -> Result<bool> {
    match result {
        Ok(_) => Ok(true),
        Err(status) if status.code() == Code::NotFound => Ok(false),
        Err(status) => Err(status.into()),
    }
}

/// The second subscription of a queue, with which we count its messages.
fn probe_name(queue: &str) -> String {
    format!("{queue}-backlog")
}

#[derive(Debug, Clone, PartialEq)]
enum Resource {
    Topic(String),
    Subscription(String),
    Snapshot(String),
}

struct CloudPubsub {
    mode: Mode,
    is_ordered: bool,
    client: Pubsub,
    resources: Resources<Resource>,
    /// The dead-letter policy and the lease of each queue.
    created: Mutex<BTreeMap<String, (Option<NativeDeadLetter>, Duration)>>,
    next_snapshot: AtomicU32,
}

impl CloudPubsub {
    async fn connect(configuration: Configuration, run: Arc<CloudRun>) -> Result<Box<dyn Backend>> {
        let client = CLIENT.get_or_try_init(|| new_client(run.prefix())).await?.clone();
        let is_stream = [STREAM, STREAM_ORDERED].contains(&configuration);
        Ok(Box::new(Self {
            mode: if is_stream { Mode::Stream } else { Mode::Pull },
            is_ordered: [PULL_ORDERED, STREAM_ORDERED].contains(&configuration),
            client,
            resources: Resources::new(run),
            created: Mutex::default(),
            next_snapshot: AtomicU32::new(0),
        }))
    }

    fn spec(&self, queue: &str) -> SourceSpec {
        let (native, lease) = self.created.lock().get(queue).cloned().unwrap_or((None, LONG_LEASE));
        SourceSpec {
            topic: Some(queue.to_owned()),
            mode: self.mode,
            ordered: self.is_ordered,
            concurrency: CONCURRENCY,
            native,
            lease,
            ..SourceSpec::new(queue, Provision::Assume)
        }
    }

    /// Creates the topics and subscriptions of `spec` with the host's own code. That code also
    /// grants the IAM roles without which Google doesn't count deliveries.
    async fn provision(&self, spec: SourceSpec) -> Result<()> {
        let mut resources = Vec::new();
        if let Some(native) = &spec.native {
            resources.push(Resource::Topic(native.dead_letter.clone()));
            resources.push(Resource::Subscription(native.dead_letter.clone()));
        }
        resources.extend(spec.topic.clone().map(Resource::Topic));
        resources.push(Resource::Subscription(spec.subscription.clone()));

        let spec = SourceSpec { provision: Provision::Create, mode: Mode::Pull, ..spec };
        let client = self.client.clone();
        let creation = async move {
            client.source(spec).await?;
            anyhow::Ok(())
        };
        self.resources.create(resources, Box::pin(creation)).await
    }

    async fn create_probe(&self, queue: &str) -> Result<()> {
        let spec = SourceSpec::new(probe_name(queue), Provision::Create);
        self.provision(SourceSpec { topic: Some(queue.to_owned()), lease: LONG_LEASE, ..spec })
            .await
    }

    /// Takes a snapshot of the queue and seeks the probe to it. The probe then has exactly the
    /// queue's unacknowledged messages. Returns the snapshot.
    async fn seek_probe(&self, queue: &str) -> Result<Resource> {
        let id = format!("{queue}-{}", self.next_snapshot.fetch_add(1, Ordering::SeqCst));
        let name = full_name(&self.client, "snapshots", &id)?;
        let message = api::CreateSnapshotRequest {
            name: name.clone(),
            subscription: full_name(&self.client, "subscriptions", queue)?,
            ..Default::default()
        };
        let (channel, request) = self.client.raw_request(message, ("name", &name)).await?;
        let creation = async move {
            SubscriberClient::new(channel).create_snapshot(request).await?;
            anyhow::Ok(())
        };
        let snapshot = Resource::Snapshot(id);
        self.resources.create(vec![snapshot.clone()], creation).await?;

        let probe = full_name(&self.client, "subscriptions", &probe_name(queue))?;
        let target = Some(api::seek_request::Target::Snapshot(name));
        let message = api::SeekRequest { subscription: probe.clone(), target };
        let (channel, request) = self.client.raw_request(message, ("subscription", &probe)).await?;
        SubscriberClient::new(channel).seek(request).await?;
        Ok(snapshot)
    }

    async fn remove(&self, resource: Resource) -> Result<()> {
        let client = &self.client;
        let result = match resource {
            Resource::Topic(id) => {
                let name = full_name(client, "topics", &id)?;
                let message = api::DeleteTopicRequest { topic: name.clone() };
                let (channel, request) = client.raw_request(message, ("topic", &name)).await?;
                PublisherClient::new(channel).delete_topic(request).await
            }
            Resource::Subscription(id) => {
                let name = full_name(client, "subscriptions", &id)?;
                let message = api::DeleteSubscriptionRequest { subscription: name.clone() };
                let (channel, request) =
                    client.raw_request(message, ("subscription", &name)).await?;
                SubscriberClient::new(channel).delete_subscription(request).await
            }
            Resource::Snapshot(id) => {
                let name = full_name(client, "snapshots", &id)?;
                let message = api::DeleteSnapshotRequest { snapshot: name.clone() };
                let (channel, request) = client.raw_request(message, ("snapshot", &name)).await?;
                SubscriberClient::new(channel).delete_snapshot(request).await
            }
        };
        was_found(result).map(drop)
    }
}

#[async_trait]
impl Backend for CloudPubsub {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_pubsub::PubsubBroker::default())
    }

    fn section_keys(&self) -> String {
        "provision = 'assume'".to_owned()
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        let mut spec = self.spec(&names.of(role));
        if let Some(native) = &mut spec.native {
            // Hosts are always given a placeholder as the policy's topic, as in the emulator's
            // backend. They never learn of the topic that the case inspects.
            native.dead_letter = names.named("unused");
        }
        source_keys(&spec)
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ pubsub.topic = '{queue}' }}")
    }

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        for role in [Role::Source, Role::DeadLetter, Role::Invalid] {
            let (queue, is_source) = (names.of(role), role == Role::Source);
            let native = match options.native {
                Some(limit) if is_source => Some(policy(&names.of(Role::Native), limit)),
                // The host refuses to redrive from a subscription that has a dead-letter policy.
                _ if options.is_redriven || (is_source && options.without_counter) => None,
                _ => Some(policy(&names.named("unused"), HIGH_LIMIT)),
            };
            let lease = if is_source && options.has_short_lease { SHORT_LEASE } else { LONG_LEASE };
            self.created.lock().insert(queue.clone(), (native, lease));
            self.provision(self.spec(&queue)).await?;

            // A source that gets redriven messages has no probe. A host would mistake the probe for
            // another reader, and refuse to publish to the source.
            if !(is_source && options.is_redriven) {
                self.create_probe(&queue).await?;
            }
        }
        if options.native.is_some() {
            self.create_probe(&names.of(Role::Native)).await?;
        }

        // Waits because the new IAM roles don't take effect immediately.
        sleep(SERVICE.consistency_delay()).await;
        Ok(())
    }

    /// Hosts may already be trying to publish. That is safe, because a host that has found a topic
    /// missing doesn't publish until the topic has a subscription.
    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.provision(self.spec(queue)).await?;
        self.create_probe(queue).await
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        topic_exists(&self.client, queue).await
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.client.source(SourceSpec { mode: Mode::Pull, ..self.spec(queue) }).await?)
    }

    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        Ok(self.client.source(self.spec(&names.of(Role::Source))).await?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.client.sink(SinkSpec::new(queue, Provision::Assume)).await?)
    }

    /// Counts the queue's messages by pulling them from the probe. Unlike `Backlog`, which does
    /// that for the emulator, this first waits until the seek has taken effect.
    async fn depth(&self, queue: &str) -> Result<u64> {
        let snapshot = self.seek_probe(queue).await?;
        sleep(self.depth_delay()).await;

        let spec = SourceSpec::new(probe_name(queue), Provision::Assume);
        let probe = self.client.source(SourceSpec { mode: Mode::Pull, ..spec }).await?;
        let wait = PULL_WAIT.min(self.depth_delay());
        let (mut ids, mut empty_pulls) = (BTreeSet::new(), 0);
        while empty_pulls < MIN_EMPTY_PULLS {
            empty_pulls += 1;
            let request = ReceiveRequest { max: 1_000, wait, lease: LONG_LEASE };
            for delivery in probe.receive(request).await? {
                if ids.insert(delivery.message.id.clone()) {
                    empty_pulls = 0;
                }
            }
        }

        self.remove(snapshot.clone()).await?;
        self.resources.forget(&snapshot);
        Ok(ids.len() as u64)
    }

    fn depth_delay(&self) -> Duration {
        SERVICE.consistency_delay()
    }

    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        let sent = api::PubsubMessage {
            attributes: rest::attributes(&message)?,
            data: message.body,
            ordering_key: message.ordering_key.unwrap_or_default(),
            ..Default::default()
        };
        let topic = full_name(&self.client, "topics", &names.of(Role::Source))?;
        let publish = api::PublishRequest { topic: topic.clone(), messages: vec![sent] };
        let (channel, request) = self.client.raw_request(publish, ("topic", &topic)).await?;
        PublisherClient::new(channel).publish(request).await?;
        Ok(())
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        read_settings(&self.client, names).await
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let name = full_name(&self.client, "subscriptions", queue)?;
        // The trial's timeout ends this loop.
        loop {
            let pull = api::PullRequest {
                subscription: name.clone(),
                max_messages: 1,
                ..Default::default()
            };
            let (channel, request) = self.client.raw_request(pull, ("subscription", &name)).await?;
            let mut answer = SubscriberClient::new(channel).pull(request).await?.into_inner();
            if let Some(message) = answer.received_messages.pop().and_then(|it| it.message) {
                let body = String::from_utf8(message.data.to_vec())?;
                let metadata = message.attributes.into_iter().collect();
                return Ok(Some(RawMessage { body, metadata }));
            }
        }
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }

    async fn close(&self) {
        self.resources.remove_all(|resource| self.remove(resource)).await;
    }
}

/// Checks on the emulator that an interrupted cloud run removes its own resources and no others.
/// Uses a separate project, because other tests would change the list of resources.
pub(crate) async fn removes_only_its_resources() -> Result<()> {
    let endpoint = EMULATOR.get_or_try_init(PubsubEmulator::start).await?.endpoint();
    let topic = format!("projects/cloud/topics/{BYSTANDER}");
    let subscription = format!("projects/cloud/subscriptions/{BYSTANDER}");
    raw::pubsub(&endpoint, "PUT", &topic, &json!({})).await?;
    raw::pubsub(&endpoint, "PUT", &subscription, &json!({ "topic": topic })).await?;

    let host = endpoint.trim_start_matches("http://");
    let variables = [("PUBSUB_EMULATOR_HOST", host), ("GOOGLE_CLOUD_PROJECT", "cloud")];
    check_removal("pubsub", PULL, &variables, async || list_resources(&endpoint).await).await
}

async fn list_resources(endpoint: &str) -> Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for collection in ["topics", "subscriptions", "snapshots"] {
        let path = format!("projects/cloud/{collection}");
        let answer = raw::pubsub(endpoint, "GET", &path, &Value::Null).await?;
        ensure!(answer.status == 200, "listing {collection} failed: {}", answer.body);
        let items = answer.body.get(collection).and_then(Value::as_array).into_iter().flatten();
        names.extend(items.filter_map(|item| item.get("name")?.as_str()).map(str::to_owned));
    }
    Ok(names)
}
