//! Looks for other clients of a consumer group. A group has one position in a topic, so clients
//! with different tags skip each other's messages.

use rocketmq_protocol::RequestCode;
use serde_json::Value;

use super::admin::{Admin, BrokerNode, Call};
use super::findings::Findings;
use crate::settings::split_tags;
use crate::{ProvisionError, SourceSpec};

const GET_CONNECTED: Call =
    (RequestCode::GetConsumerConnectionList, "GET_CONSUMER_CONNECTION_LIST");
const GET_RECENT: Call =
    (RequestCode::QuerySubscriptionByConsumer, "QUERY_SUBSCRIPTION_BY_CONSUMER");

/// Refuses a group if a connected client has other tags, and warns about any other client. The
/// names in `spec` include the namespace.
pub(super) async fn check(
    admin: &Admin<'_>,
    broker: &BrokerNode,
    spec: &SourceSpec,
    findings: &mut Findings,
) {
    // A failure is only a warning, because the source works without the permission for these
    // requests.
    if compare_tags(admin, broker, spec, findings).await.is_err() {
        let text = format!(
            "the clients of group {} are unknown, and one with other tags would skip messages: allow GET on the group",
            spec.group
        );
        findings.add_unverified(broker, &text);
    }
}

async fn compare_tags(
    admin: &Admin<'_>,
    broker: &BrokerNode,
    spec: &SourceSpec,
    findings: &mut Findings,
) -> Result<(), ProvisionError> {
    let (topic, group) = (spec.topic.as_str(), spec.group.as_str());
    let tags = spec.tags.as_deref().unwrap_or("*");
    let differ = |other_tags: &String| split_tags(other_tags) != split_tags(tags);

    let (fields, pointer) = ([("consumerGroup", group)], format!("/subscriptionTable/{topic}"));
    if let Some(other_tags) = find_tags(admin, GET_CONNECTED, broker, &fields, &pointer).await? {
        if differ(&other_tags) {
            let text = format!(
                "another client of group {group} reads the tags {other_tags:?}, not {tags:?}, so each would skip the other's messages: stop it, or use another group"
            );
            findings.refuse(broker, &text);
        } else {
            let text = format!(
                "group {group} has other clients, so messages may be handled twice: stop them"
            );
            findings.warn(broker, &text);
        }
        return Ok(());
    }

    // Hosts receive with RocketMQ's POP requests, and such a client isn't listed as connected. But
    // the broker remembers the tags of the group's last POP request for ten minutes. If they
    // differ, only warn: that request may have been this host's own, before its configuration
    // changed.
    let fields = [("group", group), ("topic", topic)];
    let recent = find_tags(admin, GET_RECENT, broker, &fields, "/subscriptionData").await?;
    if let Some(other_tags) = recent.filter(differ) {
        let text = format!(
            "group {group} was recently read with other tags, {other_tags:?}, and messages are lost while both are in use: give all its clients the same tags"
        );
        findings.warn(broker, &text);
    }
    Ok(())
}

/// Sends a request, and returns the tags of the subscription at the JSON `pointer` in the response.
/// `None` if there is no such subscription.
async fn find_tags(
    admin: &Admin<'_>,
    call: Call,
    broker: &BrokerNode,
    fields: &[(&str, &str)],
    pointer: &str,
) -> Result<Option<String>, ProvisionError> {
    Ok(admin.query(call, broker, fields).await?.and_then(|response| {
        let body: Value = serde_json::from_slice(response.body()?).ok()?;
        Some(body.pointer(pointer)?.get("subString")?.as_str()?.to_owned())
    }))
}
