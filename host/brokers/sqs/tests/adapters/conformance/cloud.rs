//! Adapts the real SQS and SNS to the conformance suite, in the AWS account that the environment
//! names. All requests go through the AWS SDK, because they must be signed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use anyhow::{Context, Result};
use aws_sdk_sqs::error::ProvideErrorMetadata;
use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::QueueAttributeName;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_broker_common::Broker;
use pumphouse_broker_common::environment::variable;
use pumphouse_conformance::{
    Backend, CloudRun, Configuration, QueueNames, QueueOptions, QueueSettings, RawMessage,
    Resources, Role, Suite, async_trait,
};
use pumphouse_contract::Outgoing;
use pumphouse_contract::ports::{Sink, Source};
use pumphouse_pump::SystemClock;
use pumphouse_sqs::{Provision, SinkSpec, SourceSpec, Sqs, SqsSettings};
use pumphouse_test_brokers::{Fauxqs, raw, unique};
use serde_json::{Value, json};
use tokio::sync::OnceCell;
use tokio::time::{sleep, timeout};

use super::fixture::{self, REGION};
use super::{
    Attribute, CONFIGURATIONS, SNS_RAW, SqsMessage, has_topic, read_settings, source_keys,
    source_spec, to_raw_message,
};
use crate::cloud::{BYSTANDER, Service, check_removal};

pub(crate) const SERVICE: Service = Service {
    name: "Amazon SQS and SNS",
    permissions: "on queues and topics named pumphouse-test-*, \
        sqs:{CreateQueue,DeleteQueue,GetQueueUrl,GetQueueAttributes,SetQueueAttributes,SendMessage,\
        ReceiveMessage,DeleteMessage,ChangeMessageVisibility} and sns:{CreateTopic,DeleteTopic,\
        GetTopicAttributes,Publish,Subscribe,ListSubscriptionsByTopic}; on *, \
        sns:{Unsubscribe,GetSubscriptionAttributes}",
    emulator,
    add,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

static CLIENT: OnceCell<Sqs> = OnceCell::const_new();

/// Returns the emulator's URL, if the environment names one. Only `http` counts, because an `https`
/// URL may be a private endpoint of the real AWS.
fn emulator() -> Option<String> {
    let url = variable("AWS_ENDPOINT_URL_SQS").or_else(|| variable("AWS_ENDPOINT_URL"));
    url.filter(|url| url.starts_with("http://"))
}

fn add(suite: &mut Suite, run: &Arc<CloudRun>) {
    for &configuration in CONFIGURATIONS {
        let run = run.clone();
        let on_aws = Configuration { trims_numbers: true, ..configuration };
        suite.add(on_aws, move || CloudSqs::connect(configuration, run.clone()));
    }
}

/// Connects, and makes one request to check the credentials before anything is created.
async fn new_client(prefix: &str) -> Result<Sqs> {
    let client = Sqs::connect(SqsSettings::default(), Arc::new(SystemClock::new())).await?;
    let request = client.sdk_clients().0.get_queue_url().queue_name(format!("{prefix}check"));
    none_if_missing(timeout(CONNECT_TIMEOUT, request.send()).await?)?;
    Ok(client)
}

fn none_if_missing<T, E: ProvideErrorMetadata>(result: Result<T, E>) -> Result<Option<T>, E> {
    let is_missing = |code: &str| {
        ["NonExistentQueue", "QueueDoesNotExist", "NotFound"].iter().any(|it| code.ends_with(it))
    };
    match result {
        Err(error) if error.code().is_some_and(is_missing) => Ok(None),
        result => result.map(Some),
    }
}

#[derive(Debug, Clone, PartialEq)]
enum Resource {
    Queue(String),
    /// A topic, together with the subscription of `queue` to it. The topic is created after the
    /// queue and removed before it, because its ARN is derived from the queue's.
    Topic {
        name: String,
        queue: String,
    },
}

struct CloudSqs {
    configuration: Configuration,
    client: Sqs,
    sqs: aws_sdk_sqs::Client,
    sns: aws_sdk_sns::Client,
    resources: Resources<Resource>,
    /// Whether the trial has created a queue with a size limit.
    has_size_limit: AtomicBool,
}

impl CloudSqs {
    async fn connect(configuration: Configuration, run: Arc<CloudRun>) -> Result<Box<dyn Backend>> {
        let client = CLIENT.get_or_try_init(|| new_client(run.prefix())).await?.clone();
        let (sqs, sns) = client.sdk_clients();
        Ok(Box::new(Self {
            configuration,
            client,
            sqs,
            sns,
            resources: Resources::new(run),
            has_size_limit: AtomicBool::new(false),
        }))
    }

    async fn find_url(&self, queue: &str) -> Result<Option<String>> {
        let answer = none_if_missing(self.sqs.get_queue_url().queue_name(queue).send().await)?;
        Ok(answer.and_then(|answer| answer.queue_url))
    }

    async fn url(&self, queue: &str) -> Result<String> {
        self.find_url(queue).await?.with_context(|| format!("queue {queue} doesn't exist"))
    }

    /// Derives a topic's ARN from the ARN of its queue, which has the same region and account.
    async fn topic_arn(&self, topic: &str, queue: &str) -> Result<String> {
        let found = self.client.properties(&SourceSpec::new(queue, Provision::Assume)).await?;
        let arn = found.arn.context("the queue has no ARN")?;
        Ok(arn.replace(":sqs:", ":sns:").replace(queue, topic))
    }

    async fn create_limited(&self, queue: String, bytes: u32) -> Result<()> {
        let mut request = self.sqs.create_queue().queue_name(&queue);
        request = request.attributes(QueueAttributeName::MaximumMessageSize, bytes.to_string());
        if queue.ends_with(".fifo") {
            request = request.attributes(QueueAttributeName::FifoQueue, "true");
        }
        self.has_size_limit.store(true, SeqCst);
        let creation = async move {
            request.send().await?;
            anyhow::Ok(())
        };
        self.resources.create(vec![Resource::Queue(queue)], Box::pin(creation)).await
    }

    async fn send_to_queue(&self, queue: &str, message: SqsMessage) -> Result<()> {
        let url = self.url(queue).await?;
        let mut request = self.sqs.send_message().queue_url(url).message_body(message.body);
        for Attribute { name, data_type, value } in message.attributes {
            let builder = aws_sdk_sqs::types::MessageAttributeValue::builder().data_type(data_type);
            let builder = match data_type {
                "Binary" => builder.binary_value(Blob::new(STANDARD.decode(value)?)),
                _ => builder.string_value(value),
            };
            request = request.message_attributes(name, builder.build()?);
        }
        if queue.ends_with(".fifo") {
            request =
                request.message_group_id(message.group).message_deduplication_id(unique("message"));
        }
        request.send().await?;
        Ok(())
    }

    async fn send_to_topic(&self, arn: &str, message: SqsMessage) -> Result<()> {
        let mut request = self.sns.publish().topic_arn(arn).message(message.body);
        for Attribute { name, data_type, value } in message.attributes {
            let builder = aws_sdk_sns::types::MessageAttributeValue::builder().data_type(data_type);
            let builder = match data_type {
                "Binary" => builder.binary_value(Blob::new(STANDARD.decode(value)?)),
                _ => builder.string_value(value),
            };
            request = request.message_attributes(name, builder.build()?);
        }
        if arn.ends_with(".fifo") {
            request =
                request.message_group_id(message.group).message_deduplication_id(unique("message"));
        }
        request.send().await?;
        Ok(())
    }

    async fn remove(&self, resource: Resource) -> Result<()> {
        match resource {
            Resource::Queue(name) => {
                let Some(url) = self.find_url(&name).await? else { return Ok(()) };
                none_if_missing(self.sqs.delete_queue().queue_url(url).send().await)?;
            }
            Resource::Topic { name, queue } => {
                if self.exists(&queue).await? {
                    let arn = self.topic_arn(&name, &queue).await?;
                    self.remove_topic(&arn).await?;
                }
            }
        }
        Ok(())
    }

    /// Unsubscribes first, because SNS may keep listing the subscriptions of a deleted topic.
    async fn remove_topic(&self, arn: &str) -> Result<()> {
        let request = self.sns.list_subscriptions_by_topic().topic_arn(arn);
        let Some(answer) = none_if_missing(request.send().await)? else { return Ok(()) };
        for subscription in answer.subscriptions.unwrap_or_default() {
            let request =
                self.sns.unsubscribe().set_subscription_arn(subscription.subscription_arn);
            none_if_missing(request.send().await)?;
        }
        none_if_missing(self.sns.delete_topic().topic_arn(arn).send().await)?;
        Ok(())
    }
}

#[async_trait]
impl Backend for CloudSqs {
    fn broker(&self) -> Arc<dyn Broker> {
        Arc::new(pumphouse_sqs::SqsBroker::default())
    }

    fn section_keys(&self) -> String {
        // A host learns a queue's size limit only by validating the queue, so cases with a limit
        // need `validate`.
        let provision = if self.has_size_limit.load(SeqCst) { "validate" } else { "assume" };
        format!("provision = '{provision}'")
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

    async fn create(&self, names: &QueueNames, options: QueueOptions) -> Result<()> {
        match options.dead_letter_bytes {
            Some(bytes) => self.create_limited(names.of(Role::DeadLetter), bytes).await?,
            None => self.create_queue(&names.of(Role::DeadLetter)).await?,
        }
        self.create_queue(&names.of(Role::Invalid)).await?;

        let spec = source_spec(self.configuration, names, options, Provision::Create);
        let mut resources = vec![Resource::Queue(spec.queue.clone())];
        if let Some(native) = &spec.native {
            resources.push(Resource::Queue(native.dead_letter.clone()));
        }
        if let Some(topic) = &spec.topic {
            resources.push(Resource::Topic { name: topic.clone(), queue: spec.queue.clone() });
        }
        let client = self.client.clone();
        let creation = async move {
            client.source(spec).await?;
            anyhow::Ok(())
        };
        self.resources.create(resources, Box::pin(creation)).await?;

        if has_topic(self.configuration) {
            // Waits because SNS drops messages until the queue's policy takes effect.
            sleep(SERVICE.consistency_delay()).await;
        }
        Ok(())
    }

    async fn create_queue(&self, queue: &str) -> Result<()> {
        let (client, spec) = (self.client.clone(), SinkSpec::new(queue, Provision::Create));
        let creation = async move {
            client.sink(spec).await?;
            anyhow::Ok(())
        };
        self.resources.create(vec![Resource::Queue(queue.to_owned())], Box::pin(creation)).await
    }

    async fn exists(&self, queue: &str) -> Result<bool> {
        Ok(self.find_url(queue).await?.is_some())
    }

    async fn reader(&self, queue: &str) -> Result<Arc<dyn Source>> {
        Ok(self.client.source(SourceSpec::new(queue, Provision::Assume)).await?)
    }

    async fn source(&self, names: &QueueNames) -> Result<Arc<dyn Source>> {
        let spec =
            source_spec(self.configuration, names, QueueOptions::default(), Provision::Assume);
        Ok(self.client.source(spec).await?)
    }

    async fn sink(&self, queue: &str) -> Result<Arc<dyn Sink>> {
        Ok(self.client.sink(SinkSpec::new(queue, Provision::Validate)).await?)
    }

    async fn depth(&self, queue: &str) -> Result<u64> {
        // SQS updates its counts late, so wait first. An outdated 0 would let a check pass by
        // mistake.
        sleep(self.depth_delay()).await;
        let url = self.url(queue).await?;
        let request = self.sqs.get_queue_attributes().queue_url(url);
        let answer = request.attribute_names(QueueAttributeName::All).send().await?;
        let attributes = answer.attributes.unwrap_or_default();

        let mut depth = 0;
        for name in [
            QueueAttributeName::ApproximateNumberOfMessages,
            QueueAttributeName::ApproximateNumberOfMessagesNotVisible,
            QueueAttributeName::ApproximateNumberOfMessagesDelayed,
        ] {
            depth += attributes.get(&name).context("the queue reports no depth")?.parse::<u64>()?;
        }
        Ok(depth)
    }

    fn depth_delay(&self) -> Duration {
        SERVICE.consistency_delay()
    }

    async fn send(&self, names: &QueueNames, message: Outgoing) -> Result<()> {
        let (queue, message) = (names.of(Role::Source), SqsMessage::new(message)?);
        if has_topic(self.configuration) {
            let arn = self.topic_arn(&names.named("topic"), &queue).await?;
            return self.send_to_topic(&arn, message).await;
        }
        self.send_to_queue(&queue, message).await
    }

    async fn settings(&self, names: &QueueNames) -> Result<QueueSettings> {
        read_settings(&self.client, names).await
    }

    async fn read_raw(&self, queue: &str) -> Result<Option<RawMessage>> {
        let url = self.url(queue).await?;
        let request = self.sqs.receive_message().queue_url(url).wait_time_seconds(20);
        let answer = request.message_attribute_names("All").send().await?;
        let message = answer.messages().first().context("the queue is empty")?;
        let packed =
            message.message_attributes().and_then(|it| it.get("pumphouse")?.string_value());
        to_raw_message(message.body(), packed).map(Some)
    }

    async fn allocations_of_counting(&self) -> Result<Option<u64>> {
        Ok(None)
    }

    async fn close(&self) {
        self.resources.remove_all(|resource| Box::pin(self.remove(resource))).await;
    }
}

/// Checks on an emulator that an interrupted cloud run removes its own resources and no others.
/// Starts a separate server, because other tests would change the list of resources.
pub(crate) async fn removes_only_its_resources() -> Result<()> {
    let server = Fauxqs::start().await?;
    let endpoint = server.endpoint();
    fixture::create_queue(&endpoint, BYSTANDER, json!({})).await;

    let variables = [
        ("AWS_ENDPOINT_URL", endpoint.as_str()),
        ("AWS_REGION", REGION),
        ("AWS_ACCESS_KEY_ID", "test"),
        ("AWS_SECRET_ACCESS_KEY", "test"),
        ("AWS_CONFIG_FILE", "/dev/null"),
    ];
    check_removal("sqs", SNS_RAW, &variables, async || list_resources(&endpoint).await).await
}

async fn list_resources(endpoint: &str) -> Result<BTreeSet<String>> {
    let queues = raw::sqs(endpoint, "ListQueues", &json!({})).await?.body;
    let urls = queues.get("QueueUrls").and_then(Value::as_array).into_iter().flatten();
    let mut names: BTreeSet<_> = urls.filter_map(Value::as_str).map(str::to_owned).collect();
    for action in ["ListTopics", "ListSubscriptions"] {
        let xml = fixture::call_sns(endpoint, action, &[]).await;
        names.extend(xml.split(['<', '>']).filter(|it| it.starts_with("arn:")).map(str::to_owned));
    }
    Ok(names)
}
