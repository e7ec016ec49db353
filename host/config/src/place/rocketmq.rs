//! RocketMQ topics.

use toml_span::value::Value;

use super::{Place, Role, required};
use crate::diagnostic::Code;
use crate::keys::Kind;
use crate::report::{At, Note};
use crate::section::Section;
use crate::values::{Bad, text};
use crate::words::TopicKind;

/// The maximum length of a topic's name, including its namespace, in characters.
pub(crate) const LONGEST_TOPIC: usize = 127;
/// The maximum length of a consumer group's name, including its namespace, in characters.
pub(crate) const LONGEST_GROUP: usize = 120;
const LONGEST_HOST: usize = 253;
/// Topics that the broker reserves for itself.
const KEPT: [&str; 7] = [
    "TBW102",
    "SCHEDULE_TOPIC_XXXX",
    "BenchmarkTest",
    "SELF_TEST_TOPIC",
    "OFFSET_MOVED_EVENT",
    "TRANS_CHECK_MAX_TIME_TOPIC",
    "CHECKPOINT_TOPIC",
];

/// A RocketMQ topic. A source also has a consumer group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RocketmqPlace {
    /// `topic`, without the namespace.
    pub topic: String,
    /// `kind`. A destination has the same as its source.
    pub kind: TopicKind,
    /// The consumer group and the tags. None for a destination.
    pub reader: Option<RocketmqReader>,
}

/// The messages that a source receives from its topic.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct RocketmqReader {
    /// `group`, without the namespace.
    pub group: String,
    /// `tags`. None: all messages.
    pub tags: Option<String>,
}

/// Reads a topic. None if it's missing or wrong.
pub(super) fn read(section: &Section<'_>, role: Role) -> Option<Place> {
    let topic = required(section, "topic", topic);
    let (reader, kind) = match role {
        Role::Source => (Some(reader(section)), section.word("kind").unwrap_or(TopicKind::Normal)),
        Role::Destination(kind) => (None, kind),
    };
    let (topic, reader) = (topic?, reader.map_or(Some(None), |read| read.map(Some))?);
    Some(Place::Rocketmq(RocketmqPlace { topic, kind, reader }))
}

fn reader(section: &Section<'_>) -> Option<RocketmqReader> {
    let tags = section.read("tags", tags);
    if !section.has("group") {
        let message = "`group` is missing: a topic is read as a consumer group";
        section.error("group", At::Key, Note::new(Code::Missing, message));
    }
    let group = section.read("group", group)?;
    Some(RocketmqReader { group, tags })
}

fn topic(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let topic = named(text(value, kind)?, "topic", LONGEST_TOPIC)?;
    if KEPT.contains(&topic.as_str()) || topic.to_ascii_lowercase().starts_with("rmq_sys_") {
        return Err(Bad::value(format!("{topic:?} is reserved by the broker")));
    }
    Ok(topic)
}

fn group(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    named(text(value, kind)?, "consumer group", LONGEST_GROUP)
}

pub(crate) fn namespace(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    named(text(value, kind)?, "namespace", LONGEST_TOPIC)
}

fn named(name: String, what: &str, longest: usize) -> Result<String, Bad> {
    if name.contains('%') {
        return Err(Bad::value(format!(
            "invalid {what} {name:?}; set the namespace with `rocketmq.namespace` instead"
        )));
    }
    let odd = |c: char| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_'));
    if name.len() > longest || name.contains(odd) {
        return Err(Bad::value(format!(
            "invalid {what} {name:?}; use letters, digits, `-` and `_`, at most {longest}"
        )));
    }
    Ok(name)
}

/// Tags, as `a || b`.
fn tags(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let text = text(value, kind)?;
    let tags: Vec<&str> = text.split("||").map(str::trim).collect();
    let odd = |tag: &&str| {
        tag.is_empty() || tag.contains(|c: char| c.is_whitespace() || c.is_control() || c == '|')
    };
    if tags.contains(&"*") {
        return Err(Bad::value("`*` means every tag; remove `tags`"));
    }
    if tags.iter().any(odd) {
        return Err(Bad::value(format!("invalid tags {text:?}; separate them with `||`")));
    }
    Ok(tags.join(" || "))
}

pub(crate) fn name_servers(value: &Value<'_>, _: &Kind) -> Result<Vec<String>, Bad> {
    let list = value.as_array().ok_or_else(|| Bad::kind("a list of texts", value))?;
    if list.is_empty() {
        return Err(Bad::value("the list is empty; add a name server"));
    }
    list.iter().map(name_server).collect()
}

fn name_server(value: &Value<'_>) -> Result<String, Bad> {
    let address = value.as_str().ok_or_else(|| Bad::kind("a text in the list", value))?;
    let sound = address.rsplit_once(':').is_some_and(|(host, port)| {
        is_host(host) && port.parse::<u16>().is_ok_and(|port| port != 0)
    });
    if sound {
        return Ok(address.to_owned());
    }
    Err(Bad::value(format!(
        "invalid address {address:?}; use a host with a port, such as `\"127.0.0.1:9876\"`"
    )))
}

/// A name, an IPv4 address, or an IPv6 address in brackets.
fn is_host(host: &str) -> bool {
    let inner = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    if let Some(inner) = inner {
        return inner.parse::<std::net::Ipv6Addr>().is_ok();
    }
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    !host.is_empty() && host.len() <= LONGEST_HOST && host.chars().all(plain)
}
