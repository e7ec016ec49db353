//! The description of a configuration key: its path, type, default and meaning.
//!
//! The parser, the suggestions for misspelled names and the documentation all use the table [`KEYS`].

use std::fmt;
use std::time::Duration;

pub use crate::table::KEYS;
use crate::units::{Readable, ReadableSize};

/// The type of a key's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `true` or `false`.
    Flag,
    /// An integer from `min` to `max`.
    Integer {
        /// The lowest value.
        min: i64,
        /// The highest value.
        max: i64,
    },
    /// A duration from `min` to `max`, in milliseconds.
    Duration {
        /// The shortest duration.
        min: u64,
        /// The longest duration.
        max: u64,
    },
    /// A size from `min` to `max`, in bytes.
    Size {
        /// The smallest size.
        min: u64,
        /// The largest size.
        max: u64,
    },
    /// One of these words.
    Word(&'static [&'static str]),
    /// Any text that isn't empty.
    Text,
    /// A path. A relative path starts at the configuration file's directory.
    Path,
    /// An IP address and a port, or `off`.
    Listen,
    /// An `http` or `https` URL without a user or a password.
    Url,
    /// A reference to a secret.
    Secret,
    /// A text, or a reference to a secret.
    Setting,
    /// A handler's full name.
    Handler,
    /// A queue of the embedded broker.
    EmbeddedQueue,
    /// An SQS queue.
    SqsQueue,
    /// An SNS topic.
    SnsTopic,
    /// A Google Cloud project.
    Project,
    /// A Pub/Sub topic.
    PubsubTopic,
    /// A Pub/Sub subscription.
    PubsubSubscription,
    /// RocketMQ name servers.
    NameServers,
    /// A RocketMQ namespace.
    RocketmqNamespace,
    /// A RocketMQ topic.
    RocketmqTopic,
    /// A RocketMQ consumer group.
    ConsumerGroup,
    /// Tags of RocketMQ messages.
    Tags,
    /// How duplicates are recognized.
    DeduplicationKey,
    /// A host for outgoing requests, or a pattern of hosts.
    HttpEndpoint,
    /// Methods of outgoing requests.
    Methods,
}

impl fmt::Display for Kind {
    /// The allowed values, for the documentation and for errors.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag => f.write_str("`true` or `false`"),
            Self::Integer { min: i64::MIN, .. } => f.write_str("integer"),
            Self::Integer { min, max } => write!(f, "integer from {min} to {max}"),
            Self::Duration { min, max } => write!(
                f,
                "duration from {} to {}",
                Readable(Duration::from_millis(*min)),
                Readable(Duration::from_millis(*max))
            ),
            Self::Size { min, max } => {
                write!(f, "size from {} to {}", ReadableSize(*min), ReadableSize(*max))
            }
            Self::Word(words) => {
                let quoted: Vec<String> =
                    words.iter().map(|word| format!("`\"{word}\"`")).collect();
                f.write_str(&quoted.join(", "))
            }
            Self::Text => f.write_str("text"),
            Self::Path => f.write_str("path"),
            Self::Listen => f.write_str("IP address and port, or `\"off\"`"),
            Self::Url => f.write_str("http or https URL"),
            Self::Secret => f.write_str("`{ env = \"NAME\" }` or `{ file = \"PATH\" }`"),
            Self::Setting => f.write_str("text, or `{ env = \"NAME\" }` or `{ file = \"PATH\" }`"),
            Self::Handler => f.write_str("`\"TENANT/HANDLER\"`"),
            Self::EmbeddedQueue => f.write_str("queue name"),
            Self::SqsQueue => f.write_str("queue name, URL or ARN"),
            Self::SnsTopic => f.write_str("topic name or ARN"),
            Self::Project => f.write_str("project id"),
            Self::PubsubTopic => f.write_str("topic id or `projects/PROJECT/topics/ID`"),
            Self::PubsubSubscription => {
                f.write_str("subscription id or `projects/PROJECT/subscriptions/ID`")
            }
            Self::NameServers => f.write_str("list of `\"HOST:PORT\"`"),
            Self::RocketmqNamespace => f.write_str("namespace"),
            Self::RocketmqTopic => f.write_str("topic name"),
            Self::ConsumerGroup => f.write_str("consumer group"),
            Self::Tags => f.write_str("tags, two vertical bars between them"),
            Self::DeduplicationKey => f.write_str("`\"id\"` or `\"header:NAME\"`"),
            Self::HttpEndpoint => f.write_str("`\"[SCHEME://]HOST[:PORT]\"`"),
            Self::Methods => f.write_str("list of methods, such as `[\"GET\", \"POST\"]`"),
        }
    }
}

/// The effect of leaving a key out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Given {
    /// An error: the key is required.
    Required,
    /// The key has this default, in TOML syntax.
    Default(&'static str),
    /// There is no default value. The text describes the effect.
    Absent(&'static str),
}

impl fmt::Display for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Required => f.write_str("required"),
            Self::Default(value) => write!(f, "`{value}`"),
            Self::Absent(meaning) => f.write_str(meaning),
        }
    }
}

/// One configuration key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Key {
    /// The names from the top level to the key, joined by dots. A name in `<>` matches any name. A name that ends in
    /// `[]` matches each table of a list.
    pub path: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The effect of leaving it out.
    pub given: Given,
    /// Its meaning, in one sentence.
    pub meaning: &'static str,
}

/// Whether a segment of a pattern matches any name.
pub(crate) fn is_any(segment: &str) -> bool {
    segment.starts_with('<')
}

/// Whether a segment of a pattern matches the tables of a list.
pub(crate) fn is_list(segment: &str) -> bool {
    segment.ends_with("[]")
}

/// A segment of a pattern without the `[]` of a list.
pub(crate) fn written(segment: &str) -> &str {
    segment.trim_end_matches("[]")
}

pub(crate) fn find(pattern: &str) -> Option<&'static Key> {
    KEYS.iter().find(|key| key.path == pattern)
}

/// The names that can follow a pattern, in the order of the table. An empty pattern means the top level.
pub(crate) fn below(pattern: &str) -> Vec<&'static str> {
    let mut names: Vec<&'static str> = Vec::new();
    for rest in KEYS.iter().filter_map(|key| remainder(key.path, pattern)) {
        let name = rest.split('.').next().unwrap_or(rest);
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// The relative paths from a pattern to the keys with this last name, such as `retry.backoff` in a subscription.
pub(crate) fn ways_down(pattern: &str, last: &str) -> Vec<&'static str> {
    KEYS.iter()
        .filter_map(|key| remainder(key.path, pattern))
        .filter(|rest| rest.rsplit('.').next() == Some(last) && !rest.contains(['<', '[']))
        .collect()
}

fn remainder(path: &'static str, pattern: &str) -> Option<&'static str> {
    if pattern.is_empty() {
        return Some(path);
    }
    path.strip_prefix(pattern)?.strip_prefix('.')
}

pub(crate) fn join(pattern: &str, name: &str) -> String {
    if pattern.is_empty() { name.to_owned() } else { format!("{pattern}.{name}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_stands_twice_nor_below_another() {
        for (index, one) in KEYS.iter().enumerate() {
            for other in KEYS.iter().skip(index + 1) {
                assert_ne!(one.path, other.path);
            }
            assert_eq!(below(one.path), Vec::<&str>::new(), "{}", one.path);
        }
    }

    #[test]
    fn a_level_knows_its_names() {
        assert_eq!(
            below(""),
            ["host", "embedded", "sqs", "pubsub", "rocketmq", "tenants", "subscriptions"]
        );
        assert_eq!(below("subscriptions"), ["<subscription>"]);
        assert_eq!(
            below("subscriptions.<subscription>.retry"),
            ["backoff", "max_backoff", "jitter", "window"]
        );
        assert_eq!(ways_down("subscriptions.<subscription>", "backoff"), ["retry.backoff"]);
    }
}
