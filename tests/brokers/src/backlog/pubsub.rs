//! Lists the unacknowledged messages of a Pub/Sub subscription, for tests.
//!
//! Pub/Sub has no call for this. But a snapshot of a subscription contains all its unacknowledged
//! messages, including leased and delayed ones. A second subscription of the same topic, the
//! *probe*, delivers exactly these after a seek to the snapshot. So each queue needs a probe from
//! the beginning. Reading the probe acknowledges nothing, and doesn't affect the first
//! subscription.
//!
//! This is only for tests. A host would have to create resources, and make at least five calls for
//! each count.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{raw, unique};

/// Maximum number of messages of one pull.
const MAX_MESSAGES: u32 = 1_000;

/// The messages of a queue, which is a topic and a subscription with the same name.
pub struct Backlog {
    endpoint: String,
    project: String,
    queue: String,
}

impl Backlog {
    /// Names a queue, without sending a request.
    pub fn new(endpoint: &str, project: &str, queue: &str) -> Self {
        Self { endpoint: endpoint.to_owned(), project: project.to_owned(), queue: queue.to_owned() }
    }

    /// Creates the probe, the second subscription. The queue must still be empty.
    ///
    /// # Errors
    /// The server doesn't answer, or lacks the topic.
    pub async fn create_probe(&self) -> Result<()> {
        let topic = self.full_name(&format!("topics/{}", self.queue));
        self.call("PUT", &self.probe(), json!({ "topic": topic, "ackDeadlineSeconds": 600 }))
            .await?;
        Ok(())
    }

    /// Returns the unacknowledged messages, in the format of the REST API.
    ///
    /// # Errors
    /// The server doesn't answer, or lacks one of the subscriptions.
    pub async fn messages(&self) -> Result<Vec<Value>> {
        let snapshot = unique(&format!("snapshots/{}", self.queue));
        let subscription = self.full_name(&format!("subscriptions/{}", self.queue));
        self.call("PUT", &snapshot, json!({ "subscription": subscription })).await?;
        let input = json!({ "snapshot": self.full_name(&snapshot) });
        self.call("POST", &format!("{}:seek", self.probe()), input).await?;

        let mut messages = BTreeMap::new();
        while self.pull(&mut messages).await? > 0 {}
        self.call("DELETE", &snapshot, Value::Null).await?;
        Ok(messages.into_values().collect())
    }

    /// Pulls once and adds the received messages by their ids. Returns their number.
    async fn pull(&self, messages: &mut BTreeMap<String, Value>) -> Result<usize> {
        let input = json!({ "maxMessages": MAX_MESSAGES, "returnImmediately": true });
        let answer = self.call("POST", &format!("{}:pull", self.probe()), input).await?;
        let received = answer.get("receivedMessages").and_then(Value::as_array);
        let received = received.map(Vec::as_slice).unwrap_or_default();
        for delivery in received {
            let message = delivery.get("message").context("a delivery has no message")?;
            let id = message.get("messageId").context("a message has no id")?;
            messages.insert(id.to_string(), message.clone());
        }
        Ok(received.len())
    }

    fn probe(&self) -> String {
        format!("subscriptions/{}-backlog", self.queue)
    }

    fn full_name(&self, resource: &str) -> String {
        format!("projects/{}/{resource}", self.project)
    }

    async fn call(&self, method: &str, resource: &str, input: Value) -> Result<Value> {
        let raw::Answer { status, body } =
            raw::pubsub(&self.endpoint, method, &self.full_name(resource), &input).await?;
        ensure!(status == 200, "{method} of {resource} failed with {status}: {body}");
        Ok(body)
    }
}
