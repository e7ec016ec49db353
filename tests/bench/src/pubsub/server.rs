//! A local emulator, and subscriptions filled with messages.

use std::time::Duration;

use anyhow::Result;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::publisher_client::PublisherClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::subscriber_client::SubscriberClient;
use googleapis_tonic_google_pubsub_v1::google::pubsub::v1::{
    DeleteSubscriptionRequest, DeleteTopicRequest, PublishRequest, PubsubMessage, Subscription,
    Topic,
};
use pumphouse_test_brokers::PubsubEmulator;
use tonic::transport::{Channel, Endpoint};

use crate::message;

const PROJECT: &str = "bench";
const PUBLISHERS: usize = 4;
const PUBLISH_BATCH: usize = 500;

pub(super) struct Server {
    emulator: PubsubEmulator,
    publisher: PublisherClient<Channel>,
    subscriber: SubscriberClient<Channel>,
}

/// The full names of a topic and its subscription.
pub(super) struct ResourceNames {
    topic: String,
    pub(super) subscription: String,
}

impl Server {
    pub(super) async fn start() -> Result<Self> {
        let emulator = PubsubEmulator::start_as_shipped().await?;
        let channel = connect(&emulator.endpoint()).await?;
        let publisher = PublisherClient::new(channel.clone());
        Ok(Self { emulator, publisher, subscriber: SubscriberClient::new(channel) })
    }

    pub(super) fn endpoint(&self) -> String {
        self.emulator.endpoint()
    }

    /// The line for a host's configuration.
    pub(super) fn settings(&self) -> String {
        format!("pubsub = {{ project = '{PROJECT}', endpoint = '{}' }}", self.endpoint())
    }

    /// Creates a topic and a subscription with this number of messages.
    pub(super) async fn create_filled(
        &self,
        name: &str,
        lease: Duration,
        messages: usize,
    ) -> Result<ResourceNames> {
        let names = ResourceNames {
            topic: format!("projects/{PROJECT}/topics/{name}"),
            subscription: format!("projects/{PROJECT}/subscriptions/{name}"),
        };
        let topic = Topic { name: names.topic.clone(), ..Topic::default() };
        self.publisher.clone().create_topic(topic).await?;
        let subscription = Subscription {
            name: names.subscription.clone(),
            topic: names.topic.clone(),
            ack_deadline_seconds: i32::try_from(lease.as_secs())?,
            ..Subscription::default()
        };
        self.subscriber.clone().create_subscription(subscription).await?;
        let batches = (0..messages).step_by(PUBLISH_BATCH);
        let batches = batches.map(|from| PUBLISH_BATCH.min(messages - from));
        let sent = stream::iter(batches).map(|count| self.publish(&names.topic, count));
        sent.buffer_unordered(PUBLISHERS).try_for_each(|()| async { Ok(()) }).await?;
        Ok(names)
    }

    async fn publish(&self, topic: &str, count: usize) -> Result<()> {
        let (name, value) = message::HEADER;
        let message = PubsubMessage {
            data: message::text().into(),
            attributes: [(name.to_owned(), value.to_owned())].into(),
            ..PubsubMessage::default()
        };
        let messages = vec![message; count];
        let request = PublishRequest { topic: topic.to_owned(), messages };
        self.publisher.clone().publish(request).await?;
        Ok(())
    }

    /// Deletes a topic and its subscription, because old messages slow the emulator down.
    pub(super) async fn delete(&self, names: ResourceNames) -> Result<()> {
        let ResourceNames { topic, subscription } = names;
        let request = DeleteSubscriptionRequest { subscription };
        self.subscriber.clone().delete_subscription(request).await?;
        self.publisher.clone().delete_topic(DeleteTopicRequest { topic }).await?;
        Ok(())
    }
}

/// Connects with the same options as the host.
pub(super) async fn connect(endpoint: &str) -> Result<Channel> {
    Ok(Endpoint::from_shared(endpoint.to_owned())?.tcp_nodelay(true).connect().await?)
}
