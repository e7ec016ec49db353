//! Checks whether a queue's access policy lets a topic send to it.

use serde_json::{Value, json};

const SNS: &str = "sns.amazonaws.com";

/// A policy that lets only this topic send to the queue.
pub(crate) fn policy_for(topic: &str, queue: &str) -> String {
    json!({
        "Version": "2012-10-17",
        "Statement": [{
            "Sid": "pumphouse-topic",
            "Effect": "Allow",
            "Principal": { "Service": SNS },
            "Action": "sqs:SendMessage",
            "Resource": queue,
            "Condition": { "ArnEquals": { "aws:SourceArn": topic } },
        }],
    })
    .to_string()
}

/// Whether any statement might allow the topic to send. Ignores the principals. Conditions that
/// can't be checked here count as met.
pub(crate) fn allows(policy: &str, topic: &str) -> bool {
    statements_about_sending(policy, "Allow")
        .iter()
        .any(|statement| conditions(statement, topic).all(|is_met| is_met != Some(false)))
}

/// Whether any statement certainly keeps the topic from sending. Such a statement overrides all
/// that allow sending.
pub(crate) fn denies(policy: &str, topic: &str) -> bool {
    statements_about_sending(policy, "Deny").iter().any(|statement| {
        includes_sns(statement) && conditions(statement, topic).all(|is_met| is_met == Some(true))
    })
}

fn statements_about_sending(policy: &str, effect: &str) -> Vec<Value> {
    let policy: Value = serde_json::from_str(policy).unwrap_or_default();
    let statements = policy.get("Statement").map(as_list).unwrap_or_default();
    let has_effect = |statement: &Value| statement.get("Effect").is_some_and(|it| it == effect);
    statements.into_iter().filter(|it| has_effect(it) && includes_sending(it)).cloned().collect()
}

fn includes_sending(statement: &Value) -> bool {
    let has_send = |actions| {
        texts(actions).any(|action| matches_glob(&action.to_ascii_lowercase(), "sqs:sendmessage"))
    };
    match statement.get("NotAction") {
        Some(actions) => !has_send(actions),
        None => statement.get("Action").is_some_and(has_send),
    }
}

fn includes_sns(statement: &Value) -> bool {
    let Some(principal) = statement.get("Principal") else { return false };
    let has = |kind, name| principal.get(kind).is_some_and(|it| texts(it).any(|it| it == name));
    principal == "*" || has("AWS", "*") || has("Service", SNS)
}

/// Whether the topic meets each condition. `None` for those that can't be checked here.
fn conditions(statement: &Value, topic: &str) -> impl Iterator<Item = Option<bool>> {
    let operators = statement.get("Condition").and_then(Value::as_object).into_iter().flatten();
    operators.flat_map(move |(operator, keys)| {
        let keys = keys.as_object().into_iter().flatten();
        keys.map(move |(key, values)| {
            let compares_texts = operator.contains("Arn") || operator.contains("String");
            if !compares_texts || !key.eq_ignore_ascii_case("aws:SourceArn") {
                return None;
            }
            let is_listed = texts(values).any(|value| matches_glob(value, topic));
            Some(is_listed != operator.contains("Not"))
        })
    })
}

fn texts(value: &Value) -> impl Iterator<Item = &str> {
    as_list(value).into_iter().filter_map(Value::as_str)
}

/// AWS allows a single value in place of a list.
fn as_list(value: &Value) -> Vec<&Value> {
    value.as_array().map_or_else(|| vec![value], |list| list.iter().collect())
}

/// Whether the text matches the pattern. The only wildcard is `*`.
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
    fn only_a_deny_that_certainly_applies_is_reported() {
        let condition = |operator: &str, arn: &str| json!({ operator: { "aws:SourceArn": arn } });
        let table = [
            (json!({}), true),
            (json!({ "Principal": { "Service": ["sns.amazonaws.com"] } }), true),
            (json!({ "Principal": { "AWS": "*" } }), true),
            (json!({ "Principal": { "AWS": "arn:aws:iam::1:root" } }), false),
            (json!({ "Action": "sqs:DeleteQueue" }), false),
            (json!({ "NotAction": "sqs:SendMessage" }), false),
            (json!({ "Condition": condition("ArnEquals", TOPIC) }), true),
            (json!({ "Condition": condition("ArnEquals", "other") }), false),
            (json!({ "Condition": condition("ArnNotEquals", TOPIC) }), false),
            (json!({ "Condition": condition("ArnNotEquals", "other") }), true),
            (json!({ "Condition": { "Bool": { "aws:SecureTransport": "false" } } }), false),
        ];
        for (changes, expected) in table {
            let mut statement = json!({ "Effect": "Deny", "Principal": "*", "Action": "sqs:*" });
            for (key, value) in changes.as_object().expect("an object") {
                statement[key] = value.clone();
            }
            let policy = json!({ "Statement": [statement] }).to_string();
            assert_eq!(denies(&policy, TOPIC), expected, "{policy}");
        }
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
