//! Calls that read and create topics and subscriptions.

use std::error::Error as _;

use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    GetSubscriptionRequest, GetTopicRequest, ListTopicSubscriptionsRequest, Subscription, Topic,
};
use pumphouse_broker_common::{none_if_missing, with_timeout};
use pumphouse_contract::with_causes;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::calls::{CallError, from_status, status_code};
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
        let (message, mut client) = (GetTopicRequest { topic: name.to_owned() }, self.topics());
        let call = self.call(message, ("topic", name), |it| client.get_topic(it));
        none_if_missing(call.await).map_err(self.error_of("GetTopic"))
    }

    /// Succeeds if the topic already exists.
    pub(crate) async fn create_topic(&self, name: &str) -> Result<(), ProvisionError> {
        let message = Topic { name: name.to_owned(), ..Topic::default() };
        let mut client = self.topics();
        match self.call(message, ("name", name), |it| client.create_topic(it)).await {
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
        let (mut token, mut client) = (String::new(), self.topics());
        for _ in 0..MAX_PAGES {
            let message = ListTopicSubscriptionsRequest {
                topic: topic.to_owned(),
                page_token: token,
                ..Default::default()
            };
            let call =
                self.call(message, ("topic", topic), |it| client.list_topic_subscriptions(it));
            let page = call.await.map_err(self.error_of("ListTopicSubscriptions"))?;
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
        let message = GetSubscriptionRequest { subscription: name.to_owned() };
        let mut client = self.pubsub.settle_client();
        let call = self.call(message, ("subscription", name), |it| client.get_subscription(it));
        none_if_missing(call.await).map_err(self.error_of("GetSubscription"))
    }

    /// If the subscription already exists, returns the existing one, which may have other settings.
    pub(crate) async fn create_subscription(
        &self,
        subscription: Subscription,
    ) -> Result<Option<Subscription>, ProvisionError> {
        let name = subscription.name.clone();
        let mut client = self.pubsub.settle_client();
        let call = self.call(subscription, ("name", &name), |it| client.create_subscription(it));
        match call.await {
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

    fn topics(&self) -> PublisherClient<Channel> {
        PublisherClient::new(self.pubsub.channel.clone())
    }

    /// The timeout includes the wait for an access token.
    async fn call<M, T, F: Future<Output = Result<Response<T>, Status>>>(
        &self,
        message: M,
        route: (&str, &str),
        send: impl FnOnce(Request<M>) -> F,
    ) -> Result<T, CallError> {
        let call = async {
            let request = self.pubsub.request(message, route).await?;
            send(request).await.map(Response::into_inner).map_err(to_error)
        };
        // Boxed, so that it doesn't enlarge the future of every publish.
        with_timeout(self.pubsub.timeouts.admin, Box::pin(call)).await
    }

    /// Returns a function that adds the names of the resource and the call to an error.
    fn error_of(&self, call: &'static str) -> impl Fn(CallError) -> ProvisionError {
        move |error| error.into_provision_error(self.resource, call)
    }
}

/// These calls are the first after a start, so their errors say why a connection failed.
fn to_error(status: Status) -> CallError {
    let cause = status.source().map(with_causes);
    let error = from_status(status);
    CallError { text: cause.unwrap_or(error.text), ..error }
}
