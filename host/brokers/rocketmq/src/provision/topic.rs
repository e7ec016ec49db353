//! Compares a topic's settings with what the host needs.

use serde_json::Value;

use crate::Kind;

/// This and `WRITABLE` are bits of RocketMQ's permissions, such as a topic's `perm`.
pub(super) const READABLE: u64 = 4;
pub(super) const WRITABLE: u64 = 2;

/// The permissions of a new topic.
pub(super) const READ_WRITE: i32 = 6;

/// The attribute for the kind of the topic.
const MESSAGE_TYPE: &str = "message.type";

/// A topic is also normal if its type is `UNSPECIFIED` or missing.
const NORMAL: &str = "NORMAL";
const UNSPECIFIED: &str = "UNSPECIFIED";
const FIFO: &str = "FIFO";
/// Takes messages of every type.
const MIXED: &str = "MIXED";
/// These types differ from a normal topic only for senders. The host can send delayed messages,
/// but no transactional ones.
const DELAY: &str = "DELAY";
const TRANSACTION: &str = "TRANSACTION";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Permission {
    Read,
    Write,
}

/// The attributes of a new topic.
pub(super) fn attributes(kind: Kind) -> String {
    format!("+{MESSAGE_TYPE}={}", type_name(kind))
}

fn type_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Normal => NORMAL,
        Kind::Fifo => FIFO,
    }
}

/// Describes how a broker's topic differs from the configuration, and what to do about it.
pub(super) fn compare(settings: &Value, kind: Kind, permission: Permission) -> Vec<String> {
    let differences = [
        compare_type(settings, kind, permission),
        check_permission(settings, permission),
        if permission == Permission::Read { check_unread_queues(settings) } else { None },
    ];
    differences.into_iter().flatten().collect()
}

/// Describes settings that can lose messages or their order, although the topic can be used.
pub(super) fn warnings(settings: &Value, kind: Kind, permission: Permission) -> Vec<String> {
    let mut texts = Vec::new();
    if attribute(settings, "cleanup.policy") == Some("COMPACTION") {
        texts.push("its cleanup.policy is COMPACTION, so it refuses messages without KEYS, and keeps only the last one of each: use another topic".to_owned());
    }
    if kind == Kind::Normal && settings.get("order") == Some(&Value::Bool(true)) {
        texts.push("its order is true, but the host keeps no order in a normal topic: set it to false, or use a FIFO topic and kind = \"fifo\"".to_owned());
    }
    if permission == Permission::Write {
        texts.extend(check_permission(settings, Permission::Read));
        texts.extend(check_unread_queues(settings));
    } else if attribute(settings, "queue.type") == Some("BatchCQ") {
        texts.push("its queue.type is BatchCQ, and the host rejects each batch as undecodable: send single messages, or use another topic".to_owned());
    }
    texts
}

fn compare_type(settings: &Value, kind: Kind, permission: Permission) -> Option<String> {
    let (actual, expected) = (attribute(settings, MESSAGE_TYPE).unwrap_or(NORMAL), type_name(kind));
    let used_as = match actual {
        UNSPECIFIED | DELAY => NORMAL,
        MIXED => expected,
        TRANSACTION if permission == Permission::Read => NORMAL,
        _ => actual,
    };
    let advice = match used_as {
        // Don't advise `kind = "normal"` here. A dead-letter topic gets its kind from its source,
        // so the operator would have to change the source, which would lose its order.
        NORMAL if permission == Permission::Write => format!("set its {MESSAGE_TYPE}"),
        NORMAL | FIFO => format!("set kind = \"{}\"", used_as.to_lowercase()),
        _ => format!("set its {MESSAGE_TYPE}"),
    };
    (used_as != expected).then(|| {
        format!(
            "its {MESSAGE_TYPE} is {actual}, expected {expected}: {advice}, or use another topic"
        )
    })
}

fn check_permission(settings: &Value, permission: Permission) -> Option<String> {
    let (bit, field, action) = match permission {
        Permission::Read => (READABLE, "readQueueNums", "read"),
        Permission::Write => (WRITABLE, "writeQueueNums", "written to"),
    };
    let perm = number(settings, "perm").unwrap_or_default();
    if perm & bit == 0 {
        let expected = perm | bit;
        return Some(format!("its perm is {perm}, so it can't be {action}: set it to {expected}"));
    }
    (number(settings, field) == Some(0))
        .then(|| format!("its {field} is 0, so it can't be {action}: give it queues"))
}

/// Messages in queues that are written but not read would never be delivered.
fn check_unread_queues(settings: &Value) -> Option<String> {
    let (read, written) = (number(settings, "readQueueNums")?, number(settings, "writeQueueNums")?);
    (read > 0 && written > read).then(|| {
        format!(
            "its readQueueNums is {read}, but its writeQueueNums is {written}, so some queues are never read: raise readQueueNums to {written}"
        )
    })
}

/// The number of queues that consumers read.
pub(super) fn read_queues(settings: &Value) -> u64 {
    number(settings, "readQueueNums").unwrap_or_default()
}

fn attribute<'a>(settings: &'a Value, name: &str) -> Option<&'a str> {
    settings.get("attributes")?.get(name)?.as_str()
}

fn number(settings: &Value, field: &str) -> Option<u64> {
    settings.get(field)?.as_u64()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn topic(kind: Option<&str>, perm: u32, read: u32, write: u32) -> Value {
        let attributes = kind.map(|kind| json!({ MESSAGE_TYPE: kind })).unwrap_or(json!({}));
        json!({
            "topicName": "t", "perm": perm, "readQueueNums": read, "writeQueueNums": write,
            "attributes": attributes,
        })
    }

    /// Topics without a type are normal.
    #[test]
    fn every_difference_of_a_topic_is_named() {
        let cases = [
            (topic(Some(NORMAL), 6, 8, 8), Kind::Normal, Permission::Read, vec![]),
            (topic(None, 6, 8, 8), Kind::Normal, Permission::Write, vec![]),
            (topic(Some(UNSPECIFIED), 6, 8, 8), Kind::Normal, Permission::Read, vec![]),
            (topic(Some(FIFO), 6, 4, 4), Kind::Fifo, Permission::Read, vec![]),
            (topic(Some("DELAY"), 6, 8, 8), Kind::Normal, Permission::Read, vec![]),
            (topic(Some("TRANSACTION"), 6, 8, 8), Kind::Normal, Permission::Read, vec![]),
            (topic(Some("DELAY"), 6, 8, 8), Kind::Normal, Permission::Write, vec![]),
            (topic(Some("DELAY"), 6, 8, 8), Kind::Fifo, Permission::Read, vec!["\"normal\""]),
            (topic(Some(MIXED), 6, 8, 8), Kind::Fifo, Permission::Write, vec![]),
            (topic(None, 6, 8, 8), Kind::Fifo, Permission::Read, vec!["NORMAL, expected FIFO"]),
            (
                topic(Some(FIFO), 6, 8, 8),
                Kind::Normal,
                Permission::Read,
                vec!["FIFO, expected NORMAL"],
            ),
            (
                topic(Some("TRANSACTION"), 6, 8, 8),
                Kind::Normal,
                Permission::Write,
                vec!["TRANSACTION, expected"],
            ),
            (
                topic(None, 2, 8, 8),
                Kind::Normal,
                Permission::Read,
                vec!["perm is 2, so it can't be read: set it to 6"],
            ),
            (topic(None, 2, 8, 8), Kind::Normal, Permission::Write, vec![]),
            (
                topic(None, 4, 8, 8),
                Kind::Normal,
                Permission::Write,
                vec!["perm is 4, so it can't be written to"],
            ),
            (topic(None, 6, 0, 8), Kind::Normal, Permission::Read, vec!["readQueueNums is 0"]),
            (topic(None, 6, 8, 0), Kind::Normal, Permission::Write, vec!["writeQueueNums is 0"]),
            (
                topic(None, 6, 8, 16),
                Kind::Normal,
                Permission::Read,
                vec!["raise readQueueNums to 16"],
            ),
            (topic(None, 6, 8, 16), Kind::Normal, Permission::Write, vec![]),
            (
                topic(None, 2, 8, 8),
                Kind::Fifo,
                Permission::Read,
                vec!["NORMAL, expected", "perm is 2"],
            ),
        ];
        for (settings, kind, permission, expected) in cases {
            let differences = compare(&settings, kind, permission);
            let fits = differences.len() == expected.len()
                && differences
                    .iter()
                    .zip(&expected)
                    .all(|(difference, text)| difference.contains(text));
            assert!(fits, "{differences:#?}, expected {expected:#?}");
        }
    }
}
