//! Looks for other clients of a consumer group. A group has one position in a topic, so clients
//! with different tags skip each other's messages.

use crate::settings::split_tags;
use rocketmq_protocol::RequestCode;
use serde_json::Value;

use super::admin::{Admin, BrokerNode, Call};

const GET_CONNECTED: Call =
    (RequestCode::GetConsumerConnectionList, "GET_CONSUMER_CONNECTION_LIST");
const GET_RECENT: Call =
    (RequestCode::QuerySubscriptionByConsumer, "QUERY_SUBSCRIPTION_BY_CONSUMER");

/// Whether a check logs what is only suspicious. Repeated checks don't.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Warnings {
    Log,
    Skip,
}

/// Returns the problem if a connected client has other tags, and logs what is only suspicious. The
/// names include the namespace.
pub(super) async fn check(
    admin: &Admin<'_>,
    broker: &BrokerNode,
    topic: &str,
    group: &str,
    tags: &str,
    warnings: Warnings,
) -> Option<String> {
    let differ = |other_tags: &str| split_tags(other_tags) != split_tags(tags);

    let (fields, pointer) = ([("consumerGroup", group)], format!("/subscriptionTable/{topic}"));
    let connected = find_tags(admin, GET_CONNECTED, broker, &fields, &pointer).await;
    if let Some(other_tags) = &connected
        && differ(other_tags)
    {
        return Some(format!(
            "another client of group {group} reads the tags {other_tags:?}, not {tags:?}, so each would skip the other's messages: stop it, or use another group"
        ));
    }
    if warnings == Warnings::Skip {
        return None;
    }
    if connected.is_some() {
        tracing::warn!(
            topic,
            group,
            "consumer group has other clients: messages may be handled twice"
        );
        return None;
    }

    // A POP client doesn't register, but the broker remembers the last pop for ten minutes. That
    // pop may have been this host's, before its tags changed.
    let fields = [("group", group), ("topic", topic)];
    let other_tags = find_tags(admin, GET_RECENT, broker, &fields, "/subscriptionData").await?;
    if differ(&other_tags) {
        tracing::warn!(
            topic,
            group,
            tags,
            other_tags,
            "consumer group was recently read with other tags: messages are lost while both are in use"
        );
    }
    None
}

/// The tags of the subscription at this place in the response. Ignores errors: the source works
/// without the permission to ask.
async fn find_tags(
    admin: &Admin<'_>,
    call: Call,
    broker: &BrokerNode,
    fields: &[(&str, &str)],
    pointer: &str,
) -> Option<String> {
    let response = admin.query(call, broker, fields).await.ok()??;
    let body: Value = serde_json::from_slice(response.body()?).ok()?;
    Some(body.pointer(pointer)?.get("subString")?.as_str()?.to_owned())
}
