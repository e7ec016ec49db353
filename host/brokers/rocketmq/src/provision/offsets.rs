//! Reads and sets a consumer group's position in a topic.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use pumphouse_broker_common::{Bookmark, Position, StartingPoint};
use pumphouse_contract::Timestamp;
use rocketmq_protocol::RequestCode;

use super::admin::{Admin, BrokerNode, Call, request_with_fields};
use super::topic;
use crate::calls::CallError;
use crate::settings::{DEAD_LETTER_GROUP, RETRY_PREFIX};
use crate::{ProvisionError, Rocketmq, SourceSpec, Start};

const GET_MIN: Call = (RequestCode::GetMinOffset, "GET_MIN_OFFSET");
const GET_MAX: Call = (RequestCode::GetMaxOffset, "GET_MAX_OFFSET");
const SEARCH: Call = (RequestCode::SearchOffsetByTimestamp, "SEARCH_OFFSET_BY_TIMESTAMP");
const GET_POSITION: Call = (RequestCode::QueryConsumerOffset, "QUERY_CONSUMER_OFFSET");
const SET_POSITION: Call = (RequestCode::UpdateConsumerOffset, "UPDATE_CONSUMER_OFFSET");

/// One queue of a topic. The names include the namespace.
struct Queue<'a> {
    admin: &'a Admin<'a>,
    broker: BrokerNode,
    topic: &'a str,
    id: String,
}

/// A bookmark, which stores have as JSON: when it was saved, in milliseconds since 1970, and the
/// group's position by the queue's name.
type Saved = (u64, BTreeMap<String, u64>);

/// Moves a group to its bookmark, or else to the end of the topic, unless it already has a position
/// in one of the queues. So if the topic later gets another queue, the group reads that queue from
/// its first message. Saves the group's position as the new bookmark.
pub(super) async fn start_at_latest(
    admin: &Admin<'_>,
    topic: &str,
    group: &str,
    bookmark: &dyn Bookmark,
    now: Timestamp,
) -> Result<(), ProvisionError> {
    let queues = list_queues(admin, topic).await?;

    // Read the queues' ends before the group's positions, because another host may be starting the
    // same new group. If we then find no position, that host hadn't finished its start when we read
    // the ends. So we can't skip a message that was sent after its start.
    let ends = try_join_all(queues.iter().map(|queue| queue.bound(GET_MAX))).await?;
    let mut positions = try_join_all(queues.iter().map(|queue| queue.position(group))).await?;

    if !queues.is_empty() && positions.iter().all(Option::is_none) {
        let saved = bookmark.read().await?;
        let saved: Option<Saved> = saved.map(|it| serde_json::from_str(&it).unwrap_or_default());
        let starts = match &saved {
            Some(saved) => try_join_all(queues.iter().map(|it| it.find_bookmark(saved))).await?,
            None => ends,
        };

        // Set the positions one at a time. If a broker gets a group's first positions concurrently,
        // it can confirm all and keep only one (`ConsumerOffsetManager.commitOffset` in RocketMQ
        // 5.5).
        for (queue, start) in queues.iter().zip(&starts) {
            queue.set_position(group, *start).await?;
        }
        positions = starts.into_iter().map(Some).collect();
        if saved.is_some() {
            tracing::warn!(topic, group, "lost consumer group restored; messages may run again");
        } else {
            tracing::info!(topic, group, "new consumer group started after the existing messages");
        }
    }

    let named = queues.iter().zip(positions).filter_map(|(queue, at)| Some((queue.name(), at?)));
    let saved: Saved = (now.0, named.collect());
    bookmark.save(serde_json::json!(saved).to_string()).await;
    Ok(())
}

/// Where the group would start, and how many messages wait. That number includes messages with
/// other tags, and omits those that wait for a retry.
pub(crate) async fn read_position(
    rocketmq: &Rocketmq,
    spec: &SourceSpec,
) -> Result<Position, ProvisionError> {
    let (topic, group) = (rocketmq.namespaced(&spec.topic), rocketmq.namespaced(&spec.group));
    let (messages, has_position) =
        count_unread(&Admin::new(rocketmq, &topic), &topic, &group).await?;
    let (start, waiting) = match spec.start {
        _ if has_position => (StartingPoint::Unfinished, messages),
        Start::Earliest => (StartingPoint::Earliest, messages),
        Start::Latest => (StartingPoint::Latest, 0),
    };
    Ok(Position { start, waiting: Some(waiting), ..Position::default() })
}

/// Returns how many messages the group hasn't read, and whether it has a position in any queue.
async fn count_unread(
    admin: &Admin<'_>,
    topic: &str,
    group: &str,
) -> Result<(u64, bool), ProvisionError> {
    let (mut messages, mut has_position) = (0_u64, false);
    for queue in list_queues(admin, topic).await? {
        let position = queue.position(group).await?;
        has_position |= position.is_some();
        let next = position.unwrap_or_default().max(queue.bound(GET_MIN).await?);
        messages = messages.saturating_add(queue.bound(GET_MAX).await?.saturating_sub(next));
    }
    Ok((messages, has_position))
}

impl Rocketmq {
    /// The number of messages that wait in a consumer group's `%RETRY%` or `%DLQ%` topic. 0 if it
    /// doesn't exist.
    ///
    /// # Errors
    /// The brokers can't be asked.
    pub async fn backlog(&self, topic: &str) -> Result<u64, ProvisionError> {
        let group = self.namespaced(topic.strip_prefix(RETRY_PREFIX).unwrap_or(DEAD_LETTER_GROUP));
        let topic = self.namespaced(topic);
        Ok(count_unread(&Admin::new(self, &topic), &topic, &group).await?.0)
    }
}

/// The topic's readable queues on all brokers. Empty if the topic doesn't exist.
async fn list_queues<'a>(
    admin: &'a Admin<'a>,
    topic: &'a str,
) -> Result<Vec<Queue<'a>>, ProvisionError> {
    let mut queues = Vec::new();
    for broker in admin.find_route(topic).await?.unwrap_or_default() {
        let settings = admin.find_topic(&broker, topic).await?.unwrap_or_default();
        for id in 0..topic::read_queues(&settings) {
            queues.push(Queue { admin, broker: broker.clone(), topic, id: id.to_string() });
        }
    }
    Ok(queues)
}

impl Queue<'_> {
    fn name(&self) -> String {
        format!("{}/{}", self.broker.name, self.id)
    }

    /// The offset at which a group continues. A topic that was created again reuses its offsets, so
    /// the result is never after the first message that was stored since the bookmark was saved.
    async fn find_bookmark(&self, (time, positions): &Saved) -> Result<u64, ProvisionError> {
        let fields =
            [("topic", self.topic), ("queueId", &self.id), ("timestamp", &time.to_string())];
        let first_newer = self.read_offset(SEARCH, &fields).await?;
        Ok(first_newer.min(positions.get(&self.name()).copied()).unwrap_or_default())
    }

    /// With `GET_MIN`, the offset of the oldest message. With `GET_MAX`, the offset that the next
    /// message will get.
    async fn bound(&self, call: Call) -> Result<u64, ProvisionError> {
        let fields = [("topic", self.topic), ("queueId", &self.id)];
        Ok(self.read_offset(call, &fields).await?.unwrap_or_default())
    }

    /// The offset of the group's next message. `None` if the group has never read the queue.
    async fn position(&self, group: &str) -> Result<Option<u64>, ProvisionError> {
        let fields = [
            ("topic", self.topic),
            ("queueId", &self.id),
            ("consumerGroup", group),
            ("setZeroIfNotFound", "false"),
        ];
        self.read_offset(GET_POSITION, &fields).await
    }

    async fn set_position(&self, group: &str, offset: u64) -> Result<(), ProvisionError> {
        let offset = offset.to_string();
        let fields = [
            ("topic", self.topic),
            ("queueId", &self.id),
            ("consumerGroup", group),
            ("commitOffset", &offset),
        ];
        let (code, call) = SET_POSITION;
        self.admin.write(call, &self.broker, request_with_fields(code, &fields)).await
    }

    async fn read_offset(
        &self,
        call: Call,
        fields: &[(&str, &str)],
    ) -> Result<Option<u64>, ProvisionError> {
        let Some(response) = self.admin.query(call, &self.broker, fields).await? else {
            return Ok(None);
        };
        let text = response.ext_fields().and_then(|fields| fields.get("offset"));
        let Some(offset) = text.and_then(|text| text.parse::<i64>().ok()) else {
            let error = CallError::unavailable("the response has no offset");
            return Err(self.admin.broker_error(call.1, &self.broker, error));
        };
        // A queue that never had a message may report -1.
        Ok(Some(u64::try_from(offset).unwrap_or_default()))
    }
}
