//! Tests how the host reacts to each attribute that somebody else can set on a queue or a
//! subscription. Runs against fauxqs, an emulator of SQS and SNS.

use pumphouse_sqs::{Provision, SourceSpec, SqsBroker};
use pumphouse_test_brokers::TcpProxy;
use pumphouse_test_brokers::sqs::SqsProxy;

use self::Place::{Destination, FifoSource, RedriveTarget, Source, SubscribedSource, Subscription};
use crate::common::{connect, unique};
use crate::decisions::Decision::{self, Missing, Refuses, Unverified, Warns};
use crate::decisions::{Subject, WORKS};
use crate::fixture::{self, fauxqs};

/// The queue or subscription on which a test sets the attribute.
#[derive(Debug, Clone, Copy)]
enum Place {
    Source,
    FifoSource,
    SubscribedSource,
    Subscription,
    RedriveTarget,
    Destination,
}

const REDRIVE: &str = r#"{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:NAME-native","maxReceiveCount":9}"#;
const DENY: &str = r#"{"Statement":[{"Effect":"Deny","Principal":"*","Action":"sqs:*"}]}"#;

/// Each row has an attribute's place, name and value, and the warnings or errors that it must
/// cause. `WORKS` means none.
const TABLE: &[(Place, &str, &str, &[Decision])] = &[
    (Source, "DelaySeconds", "900", WORKS),
    (Source, "VisibilityTimeout", "0", WORKS),
    (Source, "ReceiveMessageWaitTimeSeconds", "20", WORKS),
    (Source, "MaximumMessageSize", "1024", WORKS),
    (Source, "MessageRetentionPeriod", "86400", WORKS),
    (Source, "MessageRetentionPeriod", "60", &[Warns("MessageRetentionPeriod of 60 s")]),
    (Source, "RedrivePolicy", REDRIVE, WORKS),
    (Source, "SqsManagedSseEnabled", "true", WORKS),
    (Source, "KmsMasterKeyId", "alias/aws/sqs", WORKS),
    (Source, "KmsMasterKeyId", "alias/own", &[Unverified("kms:Decrypt")]),
    (FifoSource, "ContentBasedDeduplication", "true", WORKS),
    (SubscribedSource, "KmsMasterKeyId", "alias/aws/sqs", &[Warns("SNS can't use")]),
    (SubscribedSource, "MaximumMessageSize", "1024", &[Warns("never arrive")]),
    (SubscribedSource, "Policy", DENY, &[Refuses("Deny")]),
    (SubscribedSource, "Policy", "{}", &[Refuses("add the statement")]),
    (SubscribedSource, "Policy", "", &[Missing("Policy")]),
    (Subscription, "FilterPolicy", r#"{"kind":["order"]}"#, WORKS),
    (Subscription, "FilterPolicyScope", "MessageBody", WORKS),
    (Subscription, "RawMessageDelivery", "false", &[Refuses("RawMessageDelivery")]),
    (Subscription, "RedrivePolicy", REDRIVE, &[Unverified("unknown")]),
    (RedriveTarget, "MessageRetentionPeriod", "345600", WORKS),
    (RedriveTarget, "MessageRetentionPeriod", "86400", &[Warns("when it moves them")]),
    (Destination, "DelaySeconds", "900", WORKS),
    (Destination, "MaximumMessageSize", "1024", WORKS),
    (Destination, "MessageRetentionPeriod", "3600", &[Warns("3600 s")]),
    (Destination, "KmsMasterKeyId", "alias/own", &[Unverified("kms:GenerateDataKey")]),
    (Destination, "RedrivePolicy", REDRIVE, WORKS),
    (Destination, "RedriveAllowPolicy", r#"{"redrivePermission":"denyAll"}"#, WORKS),
];

async fn subject(endpoint: &str, provision: &str, keys: &str) -> Subject {
    let section = format!("[sqs]\nprovision = '{provision}'");
    Subject::new(SqsBroker::default(), connect(endpoint).await, &section, keys)
}

/// Lets the host create everything. Returns the keys for the host's configuration. They omit the
/// redrive policy (`native`), so that a test may change it on the queue.
async fn create(endpoint: &str, name: &str, place: Place) -> String {
    let suffix = if matches!(place, FifoSource) { ".fifo" } else { "" };
    let mut keys = format!(
        "source.sqs.queue = '{name}{suffix}'\ndead_letter.sqs.queue = '{name}-dead{suffix}'\n"
    );
    if matches!(place, SubscribedSource | Subscription) {
        keys += &format!("source.sqs.topic = '{name}'\n");
    }
    let native = format!(
        "native = {{ max_receive_count = 5, dead_letter.queue = '{name}-native{suffix}' }}"
    );
    let created = subject(endpoint, "create", &format!("{keys}{native}")).await;
    created.open().await.expect("created");
    created.assert_decides("what the host creates", WORKS).await;
    keys
}

async fn set(endpoint: &str, name: &str, place: Place, attribute: &str, value: &str) {
    let suffix = match place {
        Source | SubscribedSource => "",
        FifoSource => ".fifo",
        RedriveTarget => "-native",
        Destination => "-dead",
        Subscription => return set_on_subscription(endpoint, name, attribute, value).await,
    };
    fixture::set_attribute(endpoint, &format!("{name}{suffix}"), attribute, value).await;
}

async fn set_on_subscription(endpoint: &str, topic: &str, attribute: &str, value: &str) {
    let arn = &*fixture::subscription_arn(endpoint, topic).await;
    let input = [("SubscriptionArn", arn), ("AttributeName", attribute), ("AttributeValue", value)];
    fixture::call_sns(endpoint, "SetSubscriptionAttributes", &input).await;
}

#[tokio::test]
async fn each_attribute_works_or_causes_a_warning_or_is_refused() {
    let endpoint = fauxqs().await;
    for &(place, attribute, value, expected) in TABLE {
        let name = unique("theirs");
        let keys = create(&endpoint, &name, place).await;
        set(&endpoint, &name, place, attribute, &value.replace("NAME", &name)).await;
        let row = format!("{place:?}: {attribute} = {value}");
        subject(&endpoint, "validate", &keys).await.assert_decides(&row, expected).await;
    }
}

#[tokio::test]
async fn s_7_the_depth_of_a_redrive_target_that_cannot_be_read_is_unknown() {
    let (endpoint, name) = (fauxqs().await, unique("hidden"));
    let keys = create(&endpoint, &name, Source).await;
    let proxy = SqsProxy::start(&endpoint).await.expect("a proxy");
    for (operation, code) in
        [("GetQueueAttributes", "AccessDenied"), ("GetQueueUrl", "QueueDoesNotExist")]
    {
        let rule = proxy.on(operation).when(|request| format!("{request:?}").contains("-native"));
        rule.error(400, code, "no");
        let subject = subject(&proxy.endpoint(), "validate", &keys).await;
        subject.assert_decides(code, &[Unverified("their number is unknown")]).await;
    }
}

#[tokio::test]
async fn a_missing_queue_may_be_hidden_or_in_another_region() {
    let (endpoint, name) = (fauxqs().await, unique("absent"));
    let arn = fixture::queue_arn(&name);
    for (queue, expected) in [
        (name, Refuses("in us-east-1, or the host lacks sqs:GetQueueUrl")),
        (arn, Refuses("or the host may not see it")),
    ] {
        let keys = format!("source.sqs.queue = '{queue}'\ndead_letter.sqs.queue = 'dead'");
        subject(&endpoint, "validate", &keys).await.assert_decides(&queue, &[expected]).await;
    }
}

#[tokio::test]
async fn a_queue_must_take_the_largest_message_of_its_topic() {
    let (endpoint, name) = (fauxqs().await, unique("large"));
    let keys = create(&endpoint, &name, SubscribedSource).await;
    set(&endpoint, &name, SubscribedSource, "MaximumMessageSize", "262144").await;
    let topic = fixture::topic_arn(&name);
    // The emulator lacks this attribute, so a proxy makes it from another one of the same length.
    let input = [
        ("TopicArn", &*topic),
        ("AttributeName", "DisplayName"),
        ("AttributeValue", "-------1048576"),
    ];
    fixture::call_sns(&endpoint, "SetTopicAttributes", &input).await;
    let proxy = TcpProxy::start(endpoint.trim_start_matches("http://")).await.unwrap();
    let [old, new] = ["DisplayName</key><value>-------", "MaximumMessageSize</key><value>"];
    proxy.replace_in_answers(old.into(), new.into());

    let subject = subject(&format!("http://{}", proxy.address()), "validate", &keys).await;
    subject.assert_decides("a large topic", &[Warns("at least 1048576")]).await;
}

/// `CreateQueue` and `SetQueueAttributes` in SQS's API reference state these delays.
#[tokio::test]
async fn a_new_queue_and_its_policy_may_appear_late() {
    let (endpoint, name) = (fauxqs().await, unique("late"));
    let proxy = SqsProxy::start(&endpoint).await.expect("a proxy");
    proxy.on("GetQueueUrl").times(2).error(400, "QueueDoesNotExist", "not yet");
    proxy.on("GetQueueAttributes").rewrite(|_, response| {
        response["Attributes"].as_object_mut().unwrap().remove("Policy");
    });
    let sqs = connect(&proxy.endpoint()).await;
    let spec = SourceSpec { topic: Some(name.clone()), ..SourceSpec::new(name, Provision::Create) };

    assert!(sqs.source(spec.clone()).await.err().expect("too early").is_retryable());

    sqs.source(spec.clone()).await.expect("opened");
    sqs.source(SourceSpec { provision: Provision::Validate, ..spec }).await.expect("valid");
}
