//! Calls that read and create topics and subscriptions.

use std::future::Future;
use std::time::Duration;

use google_cloud_gax::client_builder;
use google_cloud_gax::error::Error;
use google_cloud_gax::retry_policy::NeverRetry;
use google_cloud_pubsub::client::{SubscriptionAdmin, TopicAdmin};
use google_cloud_pubsub::model::{Subscription, Topic};
use tonic::Code;

use pumphouse_transport::ErrorKind;

use crate::calls::{Fault, of_library};
use crate::{ProvisionError, Pubsub};

/// The maximum number of pages to search for a topic's first subscription. Pages can be empty.
const MOST_PAGES: usize = 100;

/// Calls for one resource, which every error names.
pub(crate) struct Admin {
    topics: TopicAdmin,
    subscriptions: SubscriptionAdmin,
    /// The timeout of one call.
    limit: Duration,
    resource: String,
}

pub(crate) enum Made<T> {
    New(T),
    /// Someone else created it first.
    Already,
}

impl Admin {
    pub(crate) async fn new(pubsub: &Pubsub, resource: &str) -> Result<Self, ProvisionError> {
        let clients = pubsub.admin.get_or_try_init(|| clients(pubsub)).await;
        let (topics, subscriptions) =
            clients.cloned().map_err(|error| ProvisionError::Refused {
                resource: resource.to_owned(),
                call: "making a client",
                text: error.to_string(),
            })?;
        let (limit, resource) = (pubsub.timeouts.admin, resource.to_owned());
        Ok(Self { topics, subscriptions, limit, resource })
    }

    /// `None` if the topic doesn't exist.
    pub(crate) async fn topic(&self, name: &str) -> Result<Option<Topic>, ProvisionError> {
        let call = self.topics.get_topic().set_topic(name).send();
        self.found("GetTopic", self.bounded(call).await)
    }

    pub(crate) async fn create_topic(&self, name: &str) -> Result<Made<Topic>, ProvisionError> {
        let call = self.topics.create_topic().set_name(name).send();
        let made = self.made("CreateTopic", self.bounded(call).await)?;
        if matches!(made, Made::New(_)) {
            tracing::info!(topic = name, "topic created");
        }
        Ok(made)
    }

    pub(crate) async fn has_subscription(&self, topic: &str) -> Result<bool, ProvisionError> {
        let mut token = String::new();
        for _ in 0..MOST_PAGES {
            let call = self.topics.list_topic_subscriptions().set_topic(topic);
            let page = self.bounded(call.set_page_token(token).send()).await;
            let page = page.map_err(|fault| self.error("ListTopicSubscriptions", fault))?;
            if !page.subscriptions.is_empty() {
                return Ok(true);
            }
            token = page.next_page_token;
            if token.is_empty() {
                break;
            }
        }
        Ok(false)
    }

    /// `None` if the subscription doesn't exist.
    pub(crate) async fn subscription(
        &self,
        name: &str,
    ) -> Result<Option<Subscription>, ProvisionError> {
        let call = self.subscriptions.get_subscription().set_subscription(name).send();
        self.found("GetSubscription", self.bounded(call).await)
    }

    pub(crate) async fn create_subscription(
        &self,
        wanted: Subscription,
    ) -> Result<Made<Subscription>, ProvisionError> {
        self.made(CREATE_SUBSCRIPTION, self.send_subscription(wanted).await)
    }

    /// Creates a subscription with this retention. If the service rejects that, as the emulator does, it uses the
    /// default of 7 days.
    pub(crate) async fn create_keeping(
        &self,
        wanted: Subscription,
        longest: Duration,
    ) -> Result<Made<Subscription>, ProvisionError> {
        let long = wanted.clone().set_message_retention_duration(wire(longest));
        let answer = match self.send_subscription(long).await {
            Err(fault) if fault.kind == ErrorKind::Refused && !is_already(&fault) => {
                self.send_subscription(wanted).await
            }
            answer => answer,
        };
        self.made(CREATE_SUBSCRIPTION, answer)
    }

    async fn send_subscription(&self, wanted: Subscription) -> Result<Subscription, Fault> {
        let (name, topic) = (wanted.name.clone(), wanted.topic.clone());
        let call = self.subscriptions.create_subscription().with_request(wanted).send();
        let made = self.bounded(call).await?;
        tracing::info!(subscription = name, topic, "subscription created");
        Ok(made)
    }

    async fn bounded<T>(&self, call: impl Future<Output = Result<T, Error>>) -> Result<T, Fault> {
        match tokio::time::timeout(self.limit, call).await {
            Ok(answer) => answer.map_err(|error| of_library(&error)),
            Err(_) => Err(Fault::unavailable(format!("no answer within {:?}", self.limit))),
        }
    }

    fn found<T>(
        &self,
        call: &'static str,
        answer: Result<T, Fault>,
    ) -> Result<Option<T>, ProvisionError> {
        match answer {
            Ok(found) => Ok(Some(found)),
            Err(fault) if fault.kind == ErrorKind::Missing => Ok(None),
            Err(fault) => Err(self.error(call, fault)),
        }
    }

    fn made<T>(
        &self,
        call: &'static str,
        answer: Result<T, Fault>,
    ) -> Result<Made<T>, ProvisionError> {
        match answer {
            Ok(made) => Ok(Made::New(made)),
            Err(fault) if is_already(&fault) => Ok(Made::Already),
            Err(fault) => Err(self.error(call, fault)),
        }
    }

    fn error(&self, call: &'static str, fault: Fault) -> ProvisionError {
        ProvisionError::new(&self.resource, call, fault.kind, fault.text)
    }
}

/// Disables the library's unlimited retries, because callers retry.
async fn clients(
    pubsub: &Pubsub,
) -> Result<(TopicAdmin, SubscriptionAdmin), client_builder::Error> {
    let topics = TopicAdmin::builder()
        .with_endpoint(&pubsub.endpoint)
        .with_credentials(pubsub.credentials.clone())
        .with_retry_policy(NeverRetry);
    let subscriptions = SubscriptionAdmin::builder()
        .with_endpoint(&pubsub.endpoint)
        .with_credentials(pubsub.credentials.clone())
        .with_retry_policy(NeverRetry);
    Ok((topics.build().await?, subscriptions.build().await?))
}

const CREATE_SUBSCRIPTION: &str = "CreateSubscription";

fn is_already(fault: &Fault) -> bool {
    fault.status.as_ref().is_some_and(|status| status.code() == Code::AlreadyExists)
}

pub(crate) fn wire(duration: Duration) -> google_cloud_wkt::Duration {
    let seconds = i64::try_from(duration.as_secs()).unwrap_or(i64::MAX);
    let nanos = i32::try_from(duration.subsec_nanos()).unwrap_or(0);
    google_cloud_wkt::Duration::clamp(seconds, nanos)
}

/// `None` if the duration is missing or negative.
pub(crate) fn read(duration: Option<google_cloud_wkt::Duration>) -> Option<Duration> {
    duration.and_then(|it| Duration::try_from(it).ok())
}
