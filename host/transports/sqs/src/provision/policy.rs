//! Checks whether a queue's access policy lets a topic send to it.

use serde_json::{Value, json};

/// A policy that lets only this topic send to the queue.
pub(crate) fn policy_for(topic: &str, queue: &str) -> String {
    json!({
        "Version": "2012-10-17",
        "Statement": [{
            "Sid": "pumphouse-topic",
            "Effect": "Allow",
            "Principal": { "Service": "sns.amazonaws.com" },
            "Action": "sqs:SendMessage",
            "Resource": queue,
            "Condition": { "ArnEquals": { "aws:SourceArn": topic } },
        }],
    })
    .to_string()
}

/// Whether any statement lets the topic send. Ignores the principals.
pub(crate) fn allows(policy: &str, topic: &str) -> bool {
    let Ok(policy) = serde_json::from_str::<Value>(policy) else { return false };
    let statements = policy.get("Statement").map(as_list).unwrap_or_default();
    statements.into_iter().any(|statement| statement_allows(statement, topic))
}

fn statement_allows(statement: &Value, topic: &str) -> bool {
    let actions = statement.get("Action").map(as_list).unwrap_or_default();
    let allows_sending = actions
        .iter()
        .filter_map(|value| value.as_str())
        .any(|action| matches_glob(&action.to_ascii_lowercase(), "sqs:sendmessage"));
    let effect = statement.get("Effect").and_then(Value::as_str);
    effect == Some("Allow") && allows_sending && condition_allows(statement.get("Condition"), topic)
}

/// Conditions on `aws:SourceArn` must match the topic. Others can't be checked here and count as met.
fn condition_allows(condition: Option<&Value>, topic: &str) -> bool {
    let operators = condition.and_then(Value::as_object).into_iter().flatten();
    operators.filter_map(|(_, keys)| keys.as_object()).flatten().all(|(key, values)| {
        !key.eq_ignore_ascii_case("aws:SourceArn")
            || as_list(values)
                .iter()
                .filter_map(|value| value.as_str())
                .any(|value| matches_glob(value, topic))
    })
}

/// AWS allows a single value in place of a list.
fn as_list(value: &Value) -> Vec<&Value> {
    value.as_array().map_or_else(|| vec![value], |list| list.iter().collect())
}

/// Supports `*` only.
fn matches_glob(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(mut rest) = parts.next().and_then(|first| text.strip_prefix(first)) else {
        return false;
    };
    let parts: Vec<&str> = parts.collect();
    let Some((last, middle)) = parts.split_last() else { return rest.is_empty() };
    for part in middle {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: &str = "arn:aws:sns:eu-west-1:123456789012:orders";

    #[test]
    fn the_generated_policy_allows_only_its_topic() {
        let policy = policy_for(TOPIC, "arn:aws:sqs:eu-west-1:123456789012:orders");
        assert!(allows(&policy, TOPIC));
        assert!(!allows(&policy, "arn:aws:sns:eu-west-1:123456789012:other"));
    }

    #[test]
    fn wildcards_and_conditions_are_evaluated() {
        let policy = |action: &str, condition: &str| {
            format!(r#"{{"Statement": {{"Effect": "Allow", "Action": {action} {condition}}}}}"#)
        };
        let arn = r#", "Condition": {"ArnLike": {"AWS:SourceArn": ["x", "arn:aws:sns:*:orders"]}}"#;
        let account = r#", "Condition": {"StringEquals": {"aws:SourceAccount": "1"}}"#;
        let other = r#", "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:sns:*:other"}}"#;
        assert!(allows(&policy(r#""SQS:SendMessage""#, arn), TOPIC));
        assert!(allows(&policy(r#"["sqs:Receive*", "sqs:*"]"#, account), TOPIC));
        assert!(allows(&policy(r#""*""#, ""), TOPIC));
        assert!(!allows(&policy(r#""sqs:SendMessage""#, other), TOPIC));
        assert!(!allows(&policy(r#""sqs:ReceiveMessage""#, ""), TOPIC));
        assert!(!allows("", TOPIC) && !allows("{}", TOPIC));
    }
}
