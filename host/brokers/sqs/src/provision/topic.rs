//! Creates and checks topics and their subscriptions.

use std::collections::HashMap;

use aws_sdk_sqs::types::QueueAttributeName;
use pumphouse_broker_common::{Difference, Warning, none_if_missing};

use super::policy::{allows, denies, policy_for};
use super::queue::{Admin, Queue, missing};
use super::warnings::{of_sizes, of_subscription};
use crate::name::{Arn, is_fifo, topic_arn};
use crate::{Envelope, ProvisionError};

const RAW_DELIVERY: &str = "RawMessageDelivery";
/// The maximum number of pages to search for a subscription. A page has 100.
const MAX_PAGES: usize = 1_000;
/// The limit of a topic that reports no `MaximumMessageSize`.
const DEFAULT_MAX_MESSAGE_BYTES: usize = 256 << 10;

fn max_message_bytes(attributes: &HashMap<String, String>) -> usize {
    let max_bytes = attributes.get("MaximumMessageSize").and_then(|text| text.parse().ok());
    max_bytes.unwrap_or(DEFAULT_MAX_MESSAGE_BYTES)
}

impl Admin<'_> {
    /// Creates or checks the topic, the queue's access policy and the subscription. Returns the
    /// problems that keep the topic from sending to the queue, and adds lesser ones to `warnings`.
    pub(super) async fn ensure_topic(
        &self,
        topic: &str,
        queue: &Queue,
        envelope: Envelope,
        warnings: &mut Vec<Warning>,
    ) -> Result<Vec<Difference>, ProvisionError> {
        let arn = match Arn::parse(topic) {
            Some(_) => topic.to_owned(),
            None if self.may_create => self.create_topic(topic).await?,
            None => topic_arn(queue.arn(), topic),
        };
        let Some(attributes) = self.topic_attributes(&arn).await? else {
            return Ok(vec![missing("topic", topic)]);
        };
        warnings.extend(of_sizes(&arn, max_message_bytes(&attributes), queue));
        let access = self.ensure_access_policy(&arn, queue).await?;
        let subscription = self.ensure_subscription(&arn, queue, envelope, warnings).await?;
        Ok(access.into_iter().chain(subscription).collect())
    }

    /// The ARN of the configured topic. SNS can't look up a name, so we build the ARN from the
    /// connection's region and the host's own account. Asking STS for that account needs no
    /// permission.
    pub(crate) async fn find_topic_arn(&self) -> Result<String, ProvisionError> {
        let topic = self.resource;
        if Arn::parse(topic).is_some() {
            return Ok(topic.to_owned());
        }

        let identity = self.call(self.sqs.sts.get_caller_identity().send()).await;
        let identity = identity.map_err(self.error_of("GetCallerIdentity"))?;
        let Arn { partition, account, .. } =
            identity.arn().and_then(Arn::parse).ok_or_else(|| {
                ProvisionError::invalid(
                    topic,
                    "STS reports no account: use the topic's ARN".to_owned(),
                )
            })?;
        Ok(format!("arn:{partition}:sns:{}:{account}:{topic}", self.sqs.region))
    }

    /// Finds or creates the configured topic. Returns its limit on the size of a message, in bytes.
    pub(crate) async fn ensure_destination_topic(
        &self,
        arn: &str,
    ) -> Result<usize, ProvisionError> {
        let topic = self.resource;
        let attributes = match self.topic_attributes(arn).await? {
            Some(attributes) => attributes,
            None if self.may_create && topic != arn => {
                self.create_topic(topic).await?;
                tracing::info!(topic, "topic created");
                HashMap::new()
            }
            None => {
                let differences = vec![missing("topic", topic)];
                return Err(ProvisionError::Differs { resource: topic.to_owned(), differences });
            }
        };
        Ok(max_message_bytes(&attributes))
    }

    /// Warns if messages for a topic would have to wait for a subscriber.
    pub(crate) async fn check_subscribers(
        &self,
        arn: &str,
    ) -> Result<Option<Warning>, ProvisionError> {
        let topic = self.resource;
        match self.keeps_messages(arn).await {
            Ok(true) => Ok(None),
            Ok(false) => Ok(Some(Warning::Setting(format!(
                "topic {topic} has no subscriber, so the handlers that publish to it wait: subscribe a queue to it"
            )))),
            Err(ProvisionError::Denied { .. }) => Ok(Some(Warning::Unverified(format!(
                "whether topic {topic} has a subscription: allow sns:ListSubscriptionsByTopic"
            )))),
            Err(error) => Err(error),
        }
    }

    /// Whether a topic exists, and has a subscriber or an archive.
    pub(crate) async fn keeps_messages(&self, arn: &str) -> Result<bool, ProvisionError> {
        let request = self.sns(arn).list_subscriptions_by_topic().topic_arn(arn);
        let page = none_if_missing(self.call(request.send()).await);
        let Some(page) = page.map_err(self.error_of("ListSubscriptionsByTopic"))? else {
            return Ok(false);
        };

        // An unconfirmed subscription has a placeholder instead of an ARN, and gets no messages.
        let mut arns = page.subscriptions().iter().filter_map(|it| it.subscription_arn());
        if arns.any(|arn| arn.starts_with("arn:")) || page.next_token().is_some() {
            return Ok(true);
        }

        // Only a FIFO topic can have an archive.
        let attributes = if is_fifo(arn) { self.topic_attributes(arn).await? } else { None };
        let policy = attributes.as_ref().and_then(|it| it.get("ArchivePolicy"));
        Ok(policy.is_some_and(|it| it.contains("MessageRetentionPeriod")))
    }

    /// `None` if the topic doesn't exist.
    async fn topic_attributes(
        &self,
        arn: &str,
    ) -> Result<Option<HashMap<String, String>>, ProvisionError> {
        let response = self.call(self.sns(arn).get_topic_attributes().topic_arn(arn).send()).await;
        let response = none_if_missing(response).map_err(self.error_of("GetTopicAttributes"))?;
        Ok(response.map(|response| response.attributes.unwrap_or_default()))
    }

    /// The SNS client for the region in this ARN. A topic can be in another region than its queue.
    fn sns(&self, arn: &str) -> aws_sdk_sns::Client {
        self.sqs.for_resource(arn).sns
    }

    /// Creates the topic unless it exists, and returns its ARN.
    async fn create_topic(&self, name: &str) -> Result<String, ProvisionError> {
        let mut request = self.sqs.sns.create_topic().name(name);
        if is_fifo(name) {
            request = request.attributes("FifoTopic", "true");
        }
        let response = self.call(request.send()).await.map_err(self.error_of("CreateTopic"))?;
        Ok(response.topic_arn.unwrap_or_default())
    }

    /// Checks that the queue's access policy lets the topic send, and adds a missing policy if
    /// `may_create` is true. Returns the problem, if there is one.
    async fn ensure_access_policy(
        &self,
        topic: &str,
        queue: &Queue,
    ) -> Result<Option<Difference>, ProvisionError> {
        let required = policy_for(topic, queue.arn());
        Ok(match queue.attribute(&QueueAttributeName::Policy) {
            Some(policy) if denies(policy, topic) => Some(Difference::Other(format!(
                "a Deny statement in the queue's Policy keeps topic {topic} from sending: exempt the topic from it"
            ))),
            Some(policy) if allows(policy, topic) => None,
            Some(_) => Some(Difference::Other(format!(
                "the queue's Policy does not let topic {topic} send: add the statement in {required}"
            ))),
            None if self.may_create => {
                self.set_attribute(queue, QueueAttributeName::Policy, required).await?;
                None
            }
            None => Some(Difference::missing("the queue's Policy", &required)),
        })
    }

    /// Checks the queue's subscription to the topic, and creates a missing one if `may_create` is
    /// true. Returns the problem, if there is one.
    async fn ensure_subscription(
        &self,
        topic: &str,
        queue: &Queue,
        envelope: Envelope,
        warnings: &mut Vec<Warning>,
    ) -> Result<Option<Difference>, ProvisionError> {
        let expects_raw = envelope == Envelope::Raw;
        let name = format!("the subscription of queue {} to topic {topic}", queue.name());
        let mut attributes = HashMap::new();
        let problem = match self.find_subscription(topic, queue.arn()).await? {
            None if self.may_create => {
                self.subscribe(topic, queue.arn(), expects_raw).await?;
                None
            }
            None => return Ok(Some(Difference::Missing(name))),
            // SNS returns `PendingConfirmation` until the queue's owner confirms.
            Some(arn) if !arn.starts_with("arn:") => Some(format!("{name} is not yet confirmed")),
            Some(arn) => {
                attributes = self.subscription_attributes(&arn).await?;
                let is_raw =
                    attributes.get(RAW_DELIVERY).is_some_and(|it| it.eq_ignore_ascii_case("true"));
                (is_raw != expects_raw)
                    .then(|| format!("{RAW_DELIVERY} of {arn} is {is_raw}, expected {expects_raw}"))
            }
        };
        warnings.extend(of_subscription(topic, queue, &attributes));
        Ok(problem.map(Difference::Other))
    }

    /// Returns the subscription's ARN.
    async fn find_subscription(
        &self,
        topic: &str,
        queue: &str,
    ) -> Result<Option<String>, ProvisionError> {
        let mut token = None;
        for _ in 0..MAX_PAGES {
            let request = self.sns(topic).list_subscriptions_by_topic().topic_arn(topic);
            let page = self.call(request.set_next_token(token).send()).await;
            let page = page.map_err(self.error_of("ListSubscriptionsByTopic"))?;
            for subscription in page.subscriptions.unwrap_or_default() {
                if subscription.protocol() == Some("sqs") && subscription.endpoint() == Some(queue)
                {
                    return Ok(Some(subscription.subscription_arn.unwrap_or_default()));
                }
            }
            token = page.next_token.filter(|token| !token.is_empty());
            if token.is_none() {
                break;
            }
        }
        Ok(None)
    }

    async fn subscribe(&self, topic: &str, queue: &str, raw: bool) -> Result<(), ProvisionError> {
        let request = self.sns(topic).subscribe().topic_arn(topic).protocol("sqs").endpoint(queue);
        let request =
            request.attributes(RAW_DELIVERY, raw.to_string()).return_subscription_arn(true);
        self.call(request.send()).await.map_err(self.error_of("Subscribe"))?;
        tracing::info!(topic, queue, "queue subscribed to topic");
        Ok(())
    }

    async fn subscription_attributes(
        &self,
        subscription: &str,
    ) -> Result<HashMap<String, String>, ProvisionError> {
        let request =
            self.sns(subscription).get_subscription_attributes().subscription_arn(subscription);
        let response =
            self.call(request.send()).await.map_err(self.error_of("GetSubscriptionAttributes"))?;
        Ok(response.attributes.unwrap_or_default())
    }
}
