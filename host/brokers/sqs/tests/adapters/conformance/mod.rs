//! Adapts emulators of SQS to the conformance suite, with messages sent directly or through SNS.
//! This file is a module of `tests/conformance/tests/brokers`.
//!
//! Hosts reach the server through the trial's own proxy, which counts their calls and simulates
//! failures. The case itself reads queues without the proxy, and sends messages as another program
//! would.

pub(crate) mod cloud;
#[path = "../../fixture/mod.rs"]
mod fixture;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU64};

use anyhow::{Context, Result, ensure};
use aws_sdk_sqs::types::MessageSystemAttributeName;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_broker_common::Broker;
use pumphouse_conformance::{
    Backend, Configuration, DeliveryLimit, Fault, Operations, QueueNames, QueueOptions,
    QueueSettings, RawMessage, Role, Sample, Suite, async_trait, count_allocations,
};
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_contract::{BrokerCount, HeaderValue, Outgoing};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Envelope, NativeRedrive, Provision, SinkSpec, SourceSpec, SqsSettings};
use pumphouse_test_brokers::proxy::RuleBuilder;
use pumphouse_test_brokers::sqs::{SqsHttp, SqsProxy};
use pumphouse_test_brokers::{Moto, raw};
use serde_json::{Map, Value, json};
use tokio::process::Command;

use self::fixture::REGION;
use crate::decrement;

const OPERATIONS: Operations = Operations {
    receive: "ReceiveMessage",
    delivery: "1 ReceiveMessage",
    release: "ChangeMessageVisibilityBatch",
    ack: "DeleteMessageBatch",
    publish: "SendMessage",
};

/// The requests with which hosts regularly count the messages in their destinations. They don't
/// belong to any message, so `calls` leaves them out.
const PERIODIC_CALLS: [&str; 2] = ["GetQueueAttributes", "GetQueueUrl"];

const STANDARD_QUEUE: Configuration = Configuration {
    delays_messages: true,
    decodes_everything: false,
    has_typed_headers: true,
    delivery_limit: DeliveryLimit::Moves,
    reports_depth: true,
    ..Configuration::new("SQS standard")
};
const FIFO_QUEUE: Configuration = Configuration {
    name: "SQS FIFO",
    queue_suffix: ".fifo",
    deduplicates: true,
    delays_messages: false,
    ..STANDARD_QUEUE
};
const SNS_RAW: Configuration =
    Configuration { name: "SNS→SQS standard raw", delays_messages: false, ..STANDARD_QUEUE };
const SNS_ENVELOPED: Configuration =
    Configuration { name: "SNS→SQS standard enveloped", needs_envelope: true, ..STANDARD_QUEUE };
const SNS_FIFO: Configuration = Configuration { name: "SNS→SQS FIFO", ..FIFO_QUEUE };

pub(crate) const CONFIGURATIONS: &[Configuration] =
    &[STANDARD_QUEUE, FIFO_QUEUE, SNS_RAW, SNS_ENVELOPED, SNS_FIFO];

pub(crate) fn add(suite: &mut Suite, configuration: Configuration) {
    suite.add_on(configuration, "fauxqs", move || async move {
        Sqs::connect(configuration, fixture::fauxqs().await).await
    });

    // ElasticMQ has no SNS.
    if !has_topic(configuration) {
        suite.add_on(configuration, "elasticmq", move || async move {
            Sqs::connect(configuration, fixture::elasticmq().await).await
        });
    }
}

fn has_topic(configuration: Configuration) -> bool {
    [SNS_RAW, SNS_ENVELOPED, SNS_FIFO].contains(&configuration)
}

/// Whether handlers publish through SNS, which they do in the configurations with raw delivery.
/// Each destination queue then subscribes to a topic with the same name.
fn publishes_to_topics(configuration: Configuration) -> bool {
    [SNS_RAW, SNS_FIFO].contains(&configuration)
}

struct Sqs {
    configuration: Configuration,
    endpoint: String,
    proxy: SqsProxy,
    /// The client of the case itself.
    client: pumphouse_sqs::Sqs,
    /// Whether the trial has created a queue with a size limit.
    has_size_limit: AtomicBool,
}

impl Sqs {
    async fn connect(configuration: Configuration, endpoint: String) -> Result<Box<dyn Backend>> {
        let settings = SqsSettings {
            region: Some(REGION.to_owned()),
            endpoint: Some(endpoint.clone()),
            ..SqsSettings::default()
        };
        Ok(Box::new(Self {
            configuration,
            proxy: SqsProxy::start(&endpoint).await?,
            client: pumphouse_sqs::Sqs::connect(settings, Arc::new(SystemClock::new())).await?,
            endpoint,
            has_size_limit: AtomicBool::new(false),
        }))
    }

    /// Starts a proxy rule for the hosts' requests with this operation and queue.
    fn on(&self, operation: &str, queue: String) -> RuleBuilder<'_, SqsHttp> {
        self.proxy.on(operation).when(move |request| names_queue(request, &queue))
    }

    /// Calls a function of `samples.py`.
    async fn run_client(&self, call: &str) -> Result<Vec<Sample>> {
        let code = format!("{}\nprint(json.dumps({call}))", include_str!("samples.py"));
        // boto3 is installed with moto.
        let mut python = Command::new(Moto::install().await?.join("venv/bin/python"));
        python.args(["-c", &code, &self.endpoint]).env_clear().kill_on_drop(true);
        let output = python.output().await?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(serde_json::from_slice(&output.stdout)?)
    }
}

#[async_trait]
impl Backend for Sqs {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_sqs::SqsBroker::default())
    }

    fn section_keys(&self) -> String {
        // A host learns a queue's size limit only by validating the queue, so cases with a limit
        // need `validate`.
        let provision = if self.has_size_limit.load(SeqCst) { "validate" } else { "assume" };
        format!("{}\nprovision = '{provision}'", fixture::connection_keys(&self.proxy.endpoint()))
    }

    fn source_keys(&self, names: &QueueNames, role: Role) -> String {
        source_keys(self.configuration, names, role)
    }

    fn original_topic(&self, names: &QueueNames) -> String {
        if has_topic(self.configuration) { names.named("topic") } else { names.of(Role::Source) }
    }

    fn sink_value(&self, queue: &str) -> String {
        format!("{{ sqs.queue = '{queue}' }}")
    }

    fn publish_value(&self, queue: &str) -> String {
        if !publishes_to_topics(self.configuration) {
            return self.sink_value(queue);
        }
        // A destination's topic has the name of its queue, but the source's topic ends in `-topic`.
        format!("{{ sqs.topic = '{}' }}", queue.replace("-source", "-topic"))
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.client.sink(SinkSpec::new(queue, Provision::Validate)).await?)
    }

    fn operations(&self) -> Option<Operations> {
        Some(OPERATIONS)
    }

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        if let Some(bytes) = options.dead_letter_bytes {
            let attributes = json!({ "MaximumMessageSize": bytes.to_string() });
            fixture::create_queue(&self.endpoint, &names.of(Role::DeadLetter), attributes).await;
            self.has_size_limit.store(true, SeqCst);
        }
        self.client
            .source(source_spec(self.configuration, names, options, Provision::Create))
            .await?;
        for role in [Role::DeadLetter, Role::Invalid] {
            self.create_queue(&names.of(role)).await?;
        }
        Ok(())
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        self.client.sink(SinkSpec::new(queue, Provision::Create)).await?;
        if publishes_to_topics(self.configuration) {
            // A host may already be publishing, and a topic drops messages until it has a
            // subscription. So the proxy blocks publishes until the queue has subscribed.
            let is_ready = Arc::new(AtomicBool::new(false));
            let flag = is_ready.clone();
            self.proxy.on("PublishBatch").when(move |_| !flag.load(SeqCst)).drop_before();

            let spec = SourceSpec::new(queue, Provision::Create);
            self.client.source(SourceSpec { topic: Some(queue.to_owned()), ..spec }).await?;
            is_ready.store(true, SeqCst);
        }
        Ok(())
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        let input = json!({ "QueueName": queue });
        Ok(raw::sqs(&self.endpoint, "GetQueueUrl", &input).await?.status == 200)
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        let spec = SourceSpec::new(queue, Provision::Assume);
        Ok(self.client.source(spec).await?)
    }

    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        let spec =
            source_spec(self.configuration, names, QueueOptions::default(), Provision::Assume);
        Ok(self.client.source(spec).await?)
    }

    async fn send_samples(&self, names: &QueueNames) -> Result<Vec<Sample>> {
        if has_topic(self.configuration) {
            return self.run_client(&format!("publish({:?})", names.named("topic"))).await;
        }
        self.run_client(&format!("send({:?})", names.of(Role::Source))).await
    }

    async fn read_samples(&self, names: &QueueNames, count: usize) -> Result<Vec<Sample>> {
        self.run_client(&format!("read({:?}, {count})", names.of(Role::Source))).await
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        Ok(raw::sqs_depth(&self.endpoint, queue).await?)
    }

    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        let queue = names.of(Role::Source);
        let message = SqsMessage::new(message)?.to_json(&queue);
        if has_topic(self.configuration) {
            fixture::publish(&self.endpoint, &names.named("topic"), message).await;
        } else {
            fixture::send(&self.endpoint, &queue, message).await;
        }
        Ok(())
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        read_settings(&self.client, names).await
    }

    fn calls(&self) -> BTreeMap<String, u64> {
        let mut calls = self.proxy.counts();
        calls.retain(|name, _| !PERIODIC_CALLS.contains(&name.as_str()));
        calls
    }

    fn use_up_quota(&self) -> bool {
        self.proxy.quota().use_up();
        publishes_to_topics(self.configuration)
    }

    fn refused_by_quota(&self) -> u64 {
        self.proxy.quota().refused()
    }

    fn inject(&self, fault: Fault, queue: &str, times: u64) -> bool {
        let Operations { receive, release, ack, publish, .. } = OPERATIONS;
        let on = |operation| self.on(operation, queue.to_owned());
        match fault {
            Fault::Publish => on(publish).times(times).drop_before(),
            Fault::Confirmation => on(publish).times(times).drop_after(),
            Fault::Ack => on(ack).times(times).drop_before(),
            Fault::Release => on(release).times(times).error(500, "InternalFailure", "scripted"),
            Fault::LostResponse => {
                let left = AtomicU64::new(times);
                on(receive).rewrite(move |_, answer| {
                    let messages = answer.get("Messages").and_then(Value::as_array);
                    if messages.is_some_and(|messages| !messages.is_empty()) && decrement(&left) {
                        *answer = json!({});
                    }
                })
            }
        };
        true
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let message = fixture::read_one(&self.endpoint, queue).await;
        let text = |pointer: &str| message.pointer(pointer).and_then(Value::as_str);
        to_raw_message(text("/Body"), text("/MessageAttributes/pumphouse/StringValue")).map(Some)
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        let message = aws_sdk_sqs::types::Message::builder()
            .attributes(MessageSystemAttributeName::ApproximateReceiveCount, "7")
            .attributes(MessageSystemAttributeName::SentTimestamp, "1")
            .build();
        let (counted, allocated) = count_allocations(|| pumphouse_sqs::broker_count(&message));
        ensure!(counted == BrokerCount::approximate(7), "the source read {counted:?}");
        Ok(Some(allocated))
    }
}

fn source_spec(
    configuration: Configuration,
    names: &QueueNames,
    options: QueueOptions,
    provision: Provision,
) -> SourceSpec {
    let topic = has_topic(configuration).then(|| names.named("topic"));
    let enveloped = configuration.needs_envelope;
    SourceSpec {
        topic,
        envelope: if enveloped { Envelope::Enveloped } else { Envelope::Raw },
        native: options.native.map(|max_receive_count| NativeRedrive {
            max_receive_count,
            dead_letter: names.of(Role::Native),
        }),
        ..SourceSpec::new(names.of(Role::Source), provision)
    }
}

fn source_keys(configuration: Configuration, names: &QueueNames, role: Role) -> String {
    let mut keys = format!("queue = '{}'", names.of(role));
    if role == Role::Source && has_topic(configuration) {
        let envelope = if configuration.needs_envelope { "enveloped" } else { "raw" };
        keys += &format!(", topic = '{}', envelope = '{envelope}'", names.named("topic"));
    }
    format!("source.sqs = {{ {keys} }}")
}

async fn read_settings(client: &pumphouse_sqs::Sqs, names: &QueueNames) -> Result<QueueSettings> {
    let spec = SourceSpec::new(names.of(Role::Source), Provision::Assume);
    let found = client.properties(&spec).await?;
    Ok(QueueSettings {
        native_limit: found.native_limit,
        retention: found.retention,
        ..QueueSettings::default()
    })
}

fn to_raw_message(body: Option<&str>, packed: Option<&str>) -> Result<RawMessage> {
    let body = body.unwrap_or_default().to_owned();
    let packed: Map<String, Value> = serde_json::from_str(packed.context("no metadata")?)?;
    let text = |(name, value): (String, Value)| Some((name, value.as_str()?.to_owned()));
    Ok(RawMessage { body, metadata: packed.into_iter().filter_map(text).collect() })
}

fn names_queue(request: &Value, queue: &str) -> bool {
    let url = request.get("QueueUrl").and_then(Value::as_str).unwrap_or_default();
    url.rsplit('/').next() == Some(queue)
}

/// A message as another program sends it. A body that isn't text is base64, and an attribute says
/// so.
struct SqsMessage {
    body: String,
    attributes: Vec<Attribute>,
    group: String,
}

struct Attribute {
    name: String,
    data_type: &'static str,
    /// The value as text. A binary value is in base64.
    value: String,
}

impl Attribute {
    fn new(name: &str, value: &HeaderValue) -> Self {
        let (data_type, value) = match value {
            HeaderValue::Text(text) => ("String", text.clone()),
            HeaderValue::Number(digits) => ("Number", digits.clone()),
            HeaderValue::Binary(bytes) => ("Binary", STANDARD.encode(bytes)),
        };
        Self { name: name.to_owned(), data_type, value }
    }

    fn json(&self) -> (String, Value) {
        let field = if self.data_type == "Binary" { "BinaryValue" } else { "StringValue" };
        (self.name.clone(), json!({ "DataType": self.data_type, field: self.value }))
    }
}

impl SqsMessage {
    fn new(message: Outgoing) -> Result<Self> {
        ensure!(message.rejection.is_none(), "only the host sends rejected copies");
        let mut attributes: Vec<_> =
            message.headers.iter().map(|(name, value)| Attribute::new(name, value)).collect();
        let body = match String::from_utf8(message.body.to_vec()) {
            Ok(text) => text,
            Err(error) => {
                let encoding = HeaderValue::from("base64");
                attributes.push(Attribute::new(pumphouse_sqs::ENCODING, &encoding));
                STANDARD.encode(error.as_bytes())
            }
        };
        let group = message.ordering_key.unwrap_or_else(|| "none".to_owned());
        Ok(Self { body, attributes, group })
    }

    #[expect(clippy::indexing_slicing, reason = "adds a field to a JSON object")]
    fn to_json(&self, destination: &str) -> Value {
        let mut message = fixture::new_message(destination, &self.group, &self.body);
        message["MessageAttributes"] = self.attributes.iter().map(Attribute::json).collect();
        message
    }
}
