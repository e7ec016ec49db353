//! Creates topics and consumer groups on a RocketMQ test server.

use serde_json::json;

use super::RocketMq;
use crate::Error;
use crate::remoting::{call_ok, code};

const READ_WRITE: &str = "6";

/// The message type of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicKind {
    /// Messages without order.
    Normal,
    /// Messages are in order within their group.
    Fifo,
    /// Messages with a delayed delivery.
    Delay,
    /// Messages that are sent in a transaction.
    Transaction,
}

impl TopicKind {
    fn name(self) -> &'static str {
        match self {
            Self::Normal => "NORMAL",
            Self::Fifo => "FIFO",
            Self::Delay => "DELAY",
            Self::Transaction => "TRANSACTION",
        }
    }
}

impl RocketMq {
    /// Creates a topic with this many queues on every broker, or changes an existing one. With a
    /// login, this uses the Java client and takes a second.
    ///
    /// # Errors
    /// A broker doesn't answer, or rejects the request.
    pub async fn create_topic(
        &self,
        name: &str,
        queues: u32,
        kind: TopicKind,
    ) -> Result<(), Error> {
        if self.login.is_some() {
            let input = json!({
                "do": "topic", "topic": name, "queues": queues, "kind": kind.name(),
                "brokers": self.brokers(),
            });
            return self.java_client().manage(input).await;
        }
        let (queues, attributes) = (queues.to_string(), format!("+message.type={}", kind.name()));
        let fields = [
            ("topic", name),
            // RocketMQ's built-in template for new topics.
            ("defaultTopic", "TBW102"),
            ("readQueueNums", &queues),
            ("writeQueueNums", &queues),
            ("perm", READ_WRITE),
            ("topicFilterType", "SINGLE_TAG"),
            ("topicSysFlag", "0"),
            ("order", "false"),
            ("attributes", &attributes),
        ];
        self.call_all_brokers(code::UPDATE_AND_CREATE_TOPIC, &fields, &[]).await
    }

    /// Creates a consumer group on every broker, or changes an existing one. With a login, this
    /// uses the Java client and takes a second.
    ///
    /// # Errors
    /// A broker doesn't answer, or rejects the request.
    pub async fn create_group(&self, name: &str, is_ordered: bool) -> Result<(), Error> {
        if self.login.is_some() {
            let brokers = self.brokers();
            let input =
                json!({ "do": "group", "group": name, "inOrder": is_ordered, "brokers": brokers });
            return self.java_client().manage(input).await;
        }
        let group = json!({
            "groupName": name, "consumeEnable": true, "consumeMessageOrderly": is_ordered,
        });
        let group = group.to_string();
        self.call_all_brokers(code::UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, &[], group.as_bytes())
            .await
    }

    async fn call_all_brokers(
        &self,
        code: i32,
        fields: &[(&str, &str)],
        body: &[u8],
    ) -> Result<(), Error> {
        for broker in self.brokers() {
            call_ok(&broker, code, fields, body).await?;
        }
        Ok(())
    }
}
