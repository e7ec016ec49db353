//! Creates and checks a consumer group on one broker.

use serde_json::Value;

use super::admin::{Admin, BrokerNode};
use super::broker_config::BrokerConfig;
use super::clients;
use super::findings::{Findings, lower};
use super::topic::READABLE;
use crate::settings::split_group_topic;
use crate::{Kind, ProvisionError, SourceSpec};

/// Who may create a missing group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Creator {
    Host,
    /// Only the broker. With `autoCreateSubscriptionGroup`, it creates a missing group as soon as a
    /// client asks for that group's settings.
    Broker,
    /// For checks, which must change nothing.
    Nobody,
}

/// Checks the group on one broker, and creates it if `creator` allows that. The names in `spec`
/// include the namespace.
pub(super) async fn ensure(
    admin: &Admin<'_>,
    (broker, config): &(BrokerNode, BrokerConfig),
    spec: &SourceSpec,
    creator: Creator,
    findings: &mut Findings,
) -> Result<(), ProvisionError> {
    let group = &spec.group;
    let is_listed = check_list(admin, broker, spec, creator, findings).await?;
    // `find_group` can make the broker create a missing group, with default settings. So a mere
    // check stops here if that could happen, and the host creates an unlisted group before it asks.
    match (creator, is_listed) {
        (Creator::Nobody, None | Some(false)) if config.may_create_groups() => return Ok(()),
        (Creator::Host, None) if admin.find_group(broker, group).await?.is_some() => {}
        (Creator::Host, None | Some(false)) => admin.create_group(broker, group, spec.kind).await?,
        _ => {}
    }

    match admin.find_group(broker, group).await? {
        Some(settings) => {
            check_settings(&settings, broker, spec, findings);
            clients::check(admin, broker, spec, findings).await;
        }
        None => findings.add_missing(broker, &format!("group {group}")),
    }
    Ok(())
}

/// Returns whether the broker's list has the group, or `None` if the host may not read that list.
/// Refuses a group that is forbidden to read the topic.
async fn check_list(
    admin: &Admin<'_>,
    broker: &BrokerNode,
    spec: &SourceSpec,
    creator: Creator,
    findings: &mut Findings,
) -> Result<Option<bool>, ProvisionError> {
    let SourceSpec { topic, group, .. } = spec;
    let entry = match admin.rocketmq.group_lists.get(&broker.name, group) {
        Some(entry) if creator == Creator::Nobody => Ok(Some(entry)),
        _ => admin.find_in_group_list(broker, group).await,
    };
    if entry.as_ref().is_err_and(|error| !error.is_retryable()) {
        let text = format!(
            "the host may not list the groups, so it's unknown whether group {group} may read topic {topic}: allow GET on Group:*"
        );
        findings.add_unverified(broker, &text);
        return Ok(None);
    }

    let Some(forbidden) = entry? else { return Ok(Some(false)) };
    // The broker's `forbiddenTable` lists the topics that a group may not read. The broker enforces
    // it only for pull requests, and not for the POP requests with which the host receives. So the
    // host enforces it here.
    if forbidden.get(topic).and_then(Value::as_u64).is_some_and(|bits| bits & READABLE != 0) {
        let text = format!(
            "forbiddenTable keeps group {group} from reading it: make it readable, or use another group"
        );
        findings.refuse(broker, &text);
    }
    Ok(Some(true))
}

fn check_settings(
    settings: &Value,
    broker: &BrokerNode,
    spec: &SourceSpec,
    findings: &mut Findings,
) {
    let SourceSpec { topic, group, .. } = spec;
    let is_set = |name| settings.get(name) == Some(&Value::Bool(true));
    lower(&mut findings.info.advisory_limit, retry_limit(settings));

    if !is_set("consumeEnable") {
        findings.refuse(broker, &format!("group {group}: consumeEnable is false: set it to true"));
    }
    let is_unordered = spec.kind == Kind::Normal && split_group_topic(topic).is_none();
    if is_set("consumeMessageOrderly") && is_unordered {
        let text = format!(
            "group {group} has consumeMessageOrderly, but the host keeps no order in topic {topic}: set it to false, or use a FIFO topic and kind = \"fifo\""
        );
        findings.warn(broker, &text);
    }
}

/// The maximum number of deliveries for clients that apply the group's `retryMaxTimes`. The broker
/// doesn't apply it to POP requests, so it doesn't limit the host.
fn retry_limit(group: &Value) -> Option<u32> {
    u32::try_from(group.get("retryMaxTimes")?.as_u64()?.checked_add(1)?).ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_retry_limit_includes_the_first_delivery() {
        let parse = |retries: Value| retry_limit(&json!({ "retryMaxTimes": retries }));
        assert_eq!((parse(json!(16)), parse(json!(0))), (Some(17), Some(1)));
        assert_eq!([parse(json!(-1)), parse(json!("x")), retry_limit(&json!({}))], [None; 3]);
    }
}
