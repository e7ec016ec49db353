//! Finds, creates and compares queues.

use std::collections::HashMap;
use std::error::Error;
use std::str::FromStr;
use std::time::Duration;

use aws_sdk_sqs::config::http::HttpResponse;
use aws_sdk_sqs::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_sqs::types::QueueAttributeName;
use pumphouse_broker_common::{Difference, Endpoint, none_if_missing};
use serde_json::{Value, json};

use crate::calls::{CallError, call_aws};
use crate::name::{is_fifo, resolve_url, short_name};
use crate::{Provision, ProvisionError, QueueProperties, Sqs};

/// SQS's maximum retention, 14 days.
const MAX_RETENTION_SECONDS: u64 = 14 * 24 * 60 * 60;

/// Makes the calls that provision one source or destination.
pub(crate) struct Admin<'a> {
    pub(super) sqs: &'a Sqs,
    /// The configured queue or topic. Every error names it, even if the call is about a queue's
    /// topic or dead-letter queue.
    pub(super) resource: &'a str,
    /// Whether the `ensure_` methods create what is missing.
    pub(super) may_create: bool,
}

impl<'a> Admin<'a> {
    pub(crate) fn new(sqs: &'a Sqs, resource: &'a str, provision: Provision) -> Self {
        Self { sqs, resource, may_create: provision == Provision::Create }
    }

    /// The queue's URL, or `None` if the queue doesn't exist. A configured URL is returned without
    /// checking it.
    pub(crate) async fn find_url(&self, queue: &str) -> Result<Option<String>, ProvisionError> {
        let url = resolve_url(&self.sqs.client, queue, self.sqs.timeouts.admin).await;
        none_if_missing(url).map_err(self.error_of("GetQueueUrl"))
    }

    pub(crate) async fn find_queue(&self, queue: &str) -> Result<Option<Queue>, ProvisionError> {
        let Some(url) = self.find_url(queue).await? else { return Ok(None) };
        let request = self.sqs.client.get_queue_attributes().queue_url(&url);
        let response = self.call(request.attribute_names(QueueAttributeName::All).send()).await;
        let response = none_if_missing(response).map_err(self.error_of("GetQueueAttributes"))?;
        let Some(response) = response else { return Ok(None) };

        let mut attributes = response.attributes.unwrap_or_default();
        self.sqs.recent_changes.complete(&url, &mut attributes);
        Ok(Some(Queue { url, attributes }))
    }

    /// Finds or creates a queue that the host sends to, or the dead-letter queue of a redrive
    /// policy. A new queue keeps messages for as long as SQS allows.
    pub(crate) async fn ensure_destination(
        &self,
        name: &str,
    ) -> Result<Option<Queue>, ProvisionError> {
        let seconds = MAX_RETENTION_SECONDS.to_string();
        self.ensure_queue(name, Some((QueueAttributeName::MessageRetentionPeriod, seconds))).await
    }

    /// Finds or creates a source's queue. With `may_create`, also adds the redrive policy to an
    /// existing queue that has none.
    pub(super) async fn ensure_source(
        &self,
        name: &str,
        redrive: Option<&RedrivePolicy>,
    ) -> Result<Option<Queue>, ProvisionError> {
        let policy = redrive.map(|policy| (QueueAttributeName::RedrivePolicy, policy.to_json()));
        match (self.ensure_queue(name, policy.clone()).await?, policy) {
            (Some(queue), Some((key, json)))
                if self.may_create && queue.attribute(&key).is_none() =>
            {
                self.set_attribute(&queue, key, json).await?;
                self.find_queue(name).await
            }
            (queue, _) => Ok(queue),
        }
    }

    /// Finds a queue. Creates a missing one if `may_create` is true, unless `name` is a URL or an
    /// ARN. `attribute` is only set on a new queue. `None` if the queue is still missing.
    async fn ensure_queue(
        &self,
        name: &str,
        attribute: Option<(QueueAttributeName, String)>,
    ) -> Result<Option<Queue>, ProvisionError> {
        let queue = self.find_queue(name).await?;
        if queue.is_some() || !self.may_create || name != short_name(name) {
            return Ok(queue);
        }
        let fifo = is_fifo(name).then(|| (QueueAttributeName::FifoQueue, "true".to_owned()));
        let attributes = attribute.into_iter().chain(fifo).collect();
        let request = self.sqs.client.create_queue().queue_name(name);
        match self.call(request.set_attributes(Some(attributes)).send()).await {
            Ok(_) => tracing::info!(queue = name, "queue created"),
            // Someone else created it in the meantime. Treat it like any queue that already
            // existed.
            Err(error) if error.status.as_deref().is_some_and(already_exists) => {}
            Err(error) => return Err(error.into_provision_error(self.resource, "CreateQueue")),
        }

        // SQS needs about a second until it shows a new queue. The caller tries again later.
        let text = "the new queue isn't visible yet; if that lasts, allow sqs:GetQueueUrl";
        let queue = self.find_queue(name).await?;
        queue.map(Some).ok_or_else(|| self.error_of("CreateQueue")(CallError::unavailable(text)))
    }

    pub(super) async fn set_attribute(
        &self,
        queue: &Queue,
        name: QueueAttributeName,
        value: String,
    ) -> Result<(), ProvisionError> {
        let request = self.sqs.client.set_queue_attributes().queue_url(&queue.url);
        let response = self.call(request.attributes(name.clone(), &value).send()).await;
        response.map_err(self.error_of("SetQueueAttributes"))?;
        self.sqs.recent_changes.add(&queue.url, name, value);
        Ok(())
    }

    pub(super) async fn call<T, E: ProvideErrorMetadata + Error + 'static>(
        &self,
        call: impl Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    ) -> Result<T, CallError> {
        call_aws(self.sqs.timeouts.admin, call).await
    }

    /// Returns a function that adds the names of the queue and the call to an error.
    pub(super) fn error_of(&self, call: &'static str) -> impl Fn(CallError) -> ProvisionError {
        move |error| error.into_provision_error(self.resource, call)
    }

    pub(crate) fn missing_error(&self) -> ProvisionError {
        let differences = vec![missing("queue", self.resource)];
        ProvisionError::Differs { resource: self.resource.to_owned(), differences }
    }
}

/// Describes a missing resource. Suggests `provision = "create"` only if it is configured by name,
/// because the host can't create it from a URL or an ARN.
pub(super) fn missing(kind: &str, name: &str) -> Difference {
    if name == short_name(name) {
        return Difference::missing(kind, name);
    }
    Difference::Other(format!(
        "{kind} {name} does not exist, or the host may not see it: create it, or correct the permissions"
    ))
}

/// SQS also reports a queue as missing if it is in another region, or if the caller may not see it.
/// Adds those causes to the error, unless the host is going to create the queue.
pub(crate) fn explain_missing(
    sqs: &Sqs,
    endpoint: &Endpoint,
    mut error: ProvisionError,
) -> ProvisionError {
    let region = sqs.for_resource(&endpoint.name).region;
    if let ProvisionError::Differs { differences, .. } = &mut error
        && endpoint.provision != Provision::Create
    {
        for difference in differences {
            if let Difference::Missing(queue) = difference
                && queue.trim_start_matches("dead-letter ").starts_with("queue ")
            {
                *difference = Difference::Other(format!(
                    "{queue} does not exist in {region}, or the host lacks sqs:GetQueueUrl on it: correct the region or the permission, create the queue, or set provision = \"create\""
                ));
            }
        }
    }
    error
}

fn already_exists(code: &str) -> bool {
    code.ends_with("QueueNameExists") || code.ends_with("QueueAlreadyExists")
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RedrivePolicy {
    pub(super) max_receive_count: u32,
    pub(super) target_arn: String,
}

impl RedrivePolicy {
    fn to_json(&self) -> String {
        json!({ "deadLetterTargetArn": self.target_arn, "maxReceiveCount": self.max_receive_count })
            .to_string()
    }

    /// Parses the attribute `RedrivePolicy`. Accepts the count as a string too, because some tools
    /// write it so.
    fn parse(text: &str) -> Option<Self> {
        let policy: Value = serde_json::from_str(text).ok()?;
        let count = policy.get("maxReceiveCount")?;
        let number = count.as_u64().or_else(|| count.as_str()?.parse().ok())?;
        let target_arn = policy.get("deadLetterTargetArn")?.as_str()?.to_owned();
        Some(Self { max_receive_count: number.try_into().ok()?, target_arn })
    }
}

/// An existing queue.
pub(crate) struct Queue {
    pub(crate) url: String,
    attributes: HashMap<QueueAttributeName, String>,
}

impl Queue {
    pub(super) fn attribute(&self, name: &QueueAttributeName) -> Option<&str> {
        self.attributes.get(name).map(String::as_str).filter(|text| !text.is_empty())
    }

    fn number<T: FromStr>(&self, name: &QueueAttributeName) -> Option<T> {
        self.attribute(name)?.parse().ok()
    }

    pub(super) fn name(&self) -> &str {
        short_name(&self.url)
    }

    pub(super) fn arn(&self) -> &str {
        self.attribute(&QueueAttributeName::QueueArn).unwrap_or_default()
    }

    pub(crate) fn properties(&self) -> QueueProperties {
        let retention = self.number(&QueueAttributeName::MessageRetentionPeriod);
        QueueProperties {
            arn: self.attribute(&QueueAttributeName::QueueArn).map(str::to_owned),
            native_limit: self.redrive_policy().map(|policy| policy.max_receive_count),
            native_dead_letter: self.redrive_policy().map(|policy| policy.target_arn),
            retention: retention.map(Duration::from_secs),
            visibility_timeout: self
                .number(&QueueAttributeName::VisibilityTimeout)
                .map(Duration::from_secs),
            max_message_bytes: self.number(&QueueAttributeName::MaximumMessageSize),
        }
    }

    /// Describes how the queue's redrive policy differs from `expected`. `None` if it doesn't.
    pub(super) fn compare_redrive_policy(&self, expected: &RedrivePolicy) -> Option<Difference> {
        let Some(RedrivePolicy { max_receive_count: count, target_arn: arn }) =
            self.redrive_policy()
        else {
            return Some(Difference::missing("the RedrivePolicy of queue", self.name()));
        };
        let mut parts = Vec::new();
        if count != expected.max_receive_count {
            parts.push(format!(
                "maxReceiveCount is {count}, expected {}",
                expected.max_receive_count
            ));
        }
        if arn != expected.target_arn {
            parts.push(format!("deadLetterTargetArn is {arn}, expected {}", expected.target_arn));
        }
        (!parts.is_empty())
            .then(|| Difference::Other(format!("RedrivePolicy: {}", parts.join("; "))))
    }

    fn redrive_policy(&self) -> Option<RedrivePolicy> {
        self.attribute(&QueueAttributeName::RedrivePolicy).and_then(RedrivePolicy::parse)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn max_receive_count_can_be_a_number_or_a_string() {
        for text in [
            r#"{"deadLetterTargetArn":"arn:x","maxReceiveCount":5}"#,
            r#"{"deadLetterTargetArn":"arn:x","maxReceiveCount":"5"}"#,
        ] {
            let expected = RedrivePolicy { max_receive_count: 5, target_arn: "arn:x".into() };
            assert_eq!(RedrivePolicy::parse(text), Some(expected.clone()));
            assert_eq!(RedrivePolicy::parse(&expected.to_json()), Some(expected));
        }
        for wrong in ["", "{}", r#"{"deadLetterTargetArn":"arn:x","maxReceiveCount":"many"}"#] {
            assert_eq!(RedrivePolicy::parse(wrong), None, "{wrong}");
        }
    }
}
