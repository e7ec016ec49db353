//! Reads and creates topics and subscriptions, with Google's library.

use futures_util::{FutureExt, TryFutureExt};
use google_cloud_gax::error::Error;
use google_cloud_pubsub::model::{Subscription, Topic};
use pumphouse_broker_common::{none_if_missing, with_timeout};
use pumphouse_contract::with_causes;
use tonic::Code;

use crate::admin_clients::AdminClients;
use crate::calls::{CallError, from_library, status_code};
use crate::{ProvisionError, Pubsub};

/// The maximum number of pages to search for a topic's first subscription. Pages can be empty.
const MAX_PAGES: usize = 100;

/// Makes the calls that provision one resource. Every error names that resource.
pub(crate) struct Admin<'a> {
    pubsub: &'a Pubsub,
    resource: &'a str,
}

impl<'a> Admin<'a> {
    pub(crate) fn new(pubsub: &'a Pubsub, resource: &'a str) -> Self {
        Self { pubsub, resource }
    }

    /// `None` if the topic doesn't exist.
    pub(crate) async fn find_topic(&self, name: &str) -> Result<Option<Topic>, ProvisionError> {
        let call = self.clients().await?.topics.get_topic().set_topic(to_path(name)).send();
        none_if_missing(self.call(call).await).map_err(self.error_of("GetTopic"))
    }

    /// Succeeds if the topic already exists.
    pub(crate) async fn create_topic(&self, name: &str) -> Result<(), ProvisionError> {
        let call = self.clients().await?.topics.create_topic().set_name(to_path(name)).send();
        match self.call(call).await {
            Ok(_) => tracing::info!(topic = name, "topic created"),
            Err(error) if status_code(&error) == Some(Code::AlreadyExists) => {}
            Err(error) => return Err(error.into_provision_error(self.resource, "CreateTopic")),
        }
        Ok(())
    }

    pub(crate) async fn has_subscription(&self, topic: &str) -> Result<bool, ProvisionError> {
        Ok(self.search_subscriptions(topic, |_| true).await?.is_some())
    }

    /// The full name of the topic's first subscription that `is_wanted` accepts.
    pub(crate) async fn search_subscriptions(
        &self,
        topic: &str,
        mut is_wanted: impl FnMut(&String) -> bool,
    ) -> Result<Option<String>, ProvisionError> {
        let (topics, mut token) = (&self.clients().await?.topics, String::new());
        for _ in 0..MAX_PAGES {
            let call = topics.list_topic_subscriptions().set_topic(to_path(topic));
            let page = self.call(call.set_page_token(token).send()).await;
            let page = page.map_err(self.error_of("ListTopicSubscriptions"))?;
            if let Some(name) = page.subscriptions.into_iter().find(&mut is_wanted) {
                return Ok(Some(name));
            }
            token = page.next_page_token;
            if token.is_empty() {
                break;
            }
        }
        Ok(None)
    }

    /// `None` if the subscription doesn't exist.
    pub(crate) async fn find_subscription(
        &self,
        name: &str,
    ) -> Result<Option<Subscription>, ProvisionError> {
        let call = self.clients().await?.subscriptions.get_subscription();
        let call = call.set_subscription(to_path(name)).send();
        none_if_missing(self.call(call).await).map_err(self.error_of("GetSubscription"))
    }

    /// If the subscription already exists, returns the existing one, which may have other settings.
    pub(crate) async fn create_subscription(
        &self,
        subscription: Subscription,
    ) -> Result<Option<Subscription>, ProvisionError> {
        let name = subscription.name.clone();
        let call = self.clients().await?.subscriptions.create_subscription();
        let call = call.with_request(subscription).set_name(to_path(&name)).send();
        match self.call(call).await {
            Ok(created) => {
                tracing::info!(subscription = name, topic = created.topic, "subscription created");
                Ok(Some(created))
            }
            Err(error) if status_code(&error) == Some(Code::AlreadyExists) => {
                self.find_subscription(&name).await
            }
            Err(error) => Err(error.into_provision_error(self.resource, "CreateSubscription")),
        }
    }

    /// Builds the clients at their first use, because a host that provisions nothing needs none.
    async fn clients(&self) -> Result<&'a AdminClients, ProvisionError> {
        // Without the box, the future of a publish exceeds the compiler's recursion limit.
        let build = || AdminClients::build(&self.pubsub.endpoint, &self.pubsub.credentials).boxed();
        let clients = self.pubsub.admin.get_or_try_init(build).await;
        clients.map_err(|error| ProvisionError::Refused {
            resource: self.resource.to_owned(),
            call: "connecting",
            text: with_causes(&error),
        })
    }

    /// Waits for a call, with the timeout for administration. That includes the wait for an access
    /// token.
    fn call<T>(
        &self,
        call: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> impl Future<Output = Result<T, CallError>> {
        // Boxed, so that it doesn't enlarge the future of every publish.
        with_timeout(self.pubsub.timeouts.admin, call.map_err(from_library).boxed())
    }

    /// Returns a function that adds the names of the resource and the call to an error.
    fn error_of(&self, call: &'static str) -> impl Fn(CallError) -> ProvisionError {
        move |error| error.into_provision_error(self.resource, call)
    }
}

/// Escapes a name for a URL, because Google's library copies it there unchanged. Of the characters
/// that an id may contain, only `%` has another meaning in a URL.
fn to_path(name: &str) -> String {
    name.replace('%', "%25")
}
