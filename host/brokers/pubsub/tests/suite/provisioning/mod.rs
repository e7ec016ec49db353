//! Creating and checking topics, subscriptions and roles.

mod creating;
mod destinations;
mod differences;
mod iam;
mod iam_server;

use std::time::Duration;

use google_cloud_auth::credentials::anonymous;
use google_cloud_pubsub::client::{SubscriptionAdmin, TopicAdmin};
use google_cloud_pubsub::model::Subscription;
use pumphouse_pubsub::{NativeDeadLetter, Provision, ProvisionError, Pubsub, SourceSpec};
pub(crate) use pumphouse_test_brokers::unique;
use pumphouse_test_support::assert_each;

use crate::common::{connect, emulator, settings, subscription, topic};

/// Nothing listens here.
pub(crate) const UNREACHABLE: &str = "http://127.0.0.1:9";

/// A subscription whose topic has the same name.
pub(crate) fn spec(name: &str, provision: Provision) -> SourceSpec {
    SourceSpec { topic: Some(name.into()), ..SourceSpec::new(name, provision) }
}

pub(crate) fn native(attempts: u32, dead_letter: &str) -> Option<NativeDeadLetter> {
    Some(NativeDeadLetter {
        max_delivery_attempts: attempts,
        dead_letter: dead_letter.into(),
        service_agent: None,
    })
}

/// Opens a source that must fail its checks, and returns the differences that it reports.
pub(crate) async fn differences(pubsub: &Pubsub, spec: SourceSpec) -> Vec<String> {
    let error = pubsub.source(spec).await.err().expect("it differs");
    let ProvisionError::Differs { differences, .. } = error else { panic!("{error}") };
    differences.iter().map(ToString::to_string).collect()
}

/// Calls Pub/Sub without this crate, as another program would.
pub(crate) struct RawAdmin {
    pub(crate) topics: TopicAdmin,
    pub(crate) subscriptions: SubscriptionAdmin,
}

impl RawAdmin {
    pub(crate) async fn connect(endpoint: &str) -> Self {
        // Google's library needs a crypto provider, which our connection installs.
        connect(endpoint).await;
        let anonymous = || anonymous::Builder::new().build();
        let topics = TopicAdmin::builder().with_endpoint(endpoint).with_credentials(anonymous());
        let subscriptions =
            SubscriptionAdmin::builder().with_endpoint(endpoint).with_credentials(anonymous());
        Self {
            topics: topics.build().await.expect("a client"),
            subscriptions: subscriptions.build().await.expect("a client"),
        }
    }

    pub(crate) async fn create_topic(&self, id: &str) {
        self.topics.create_topic().set_name(topic(id)).send().await.expect("created");
    }

    pub(crate) async fn create_subscription(&self, config: Subscription) {
        let call = self.subscriptions.create_subscription().with_request(config);
        call.send().await.expect("created");
    }

    pub(crate) async fn read(&self, id: &str) -> Option<Subscription> {
        let call = self.subscriptions.get_subscription().set_subscription(subscription(id));
        call.send().await.ok()
    }

    pub(crate) async fn has_topic(&self, id: &str) -> bool {
        self.topics.get_topic().set_topic(topic(id)).send().await.is_ok()
    }
}

pub(crate) fn seconds(duration: Option<google_cloud_wkt::Duration>) -> Option<u64> {
    duration.and_then(|it| Duration::try_from(it).ok()).map(|it| it.as_secs())
}

/// Connects to the emulator with and without this crate.
async fn clients() -> (Pubsub, RawAdmin) {
    let endpoint = emulator().await;
    (connect(&endpoint).await, RawAdmin::connect(&endpoint).await)
}
