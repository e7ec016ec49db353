//! Pub/Sub subscriptions and topics.

use toml_span::value::Value;

use super::{Place, Role, required};
use crate::diagnostic::Code;
use crate::keys::Kind;
use crate::report::{At, Note};
use crate::section::Section;
use crate::values::{Bad, text};
use crate::words::PubsubMode;

/// The minimum length of a topic's or subscription's id, in characters.
const SHORTEST_ID: usize = 3;
/// The maximum length, in characters.
const LONGEST_ID: usize = 255;

/// A place on Pub/Sub: messages come from a subscription and go to a topic.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum PubsubPlace {
    /// A subscription to read.
    Source(PubsubSource),
    /// A topic to publish to.
    Target(ResourceRef),
}

/// A subscription to read.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PubsubSource {
    /// `subscription`.
    pub subscription: ResourceRef,
    /// `topic`.
    pub topic: Option<ResourceRef>,
    /// `mode`.
    pub mode: PubsubMode,
    /// `ordered`.
    pub ordered: bool,
    /// `max_buffered`.
    pub max_buffered: u32,
}

/// A topic or subscription by id or by full name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ResourceRef {
    /// As written in the file.
    pub spelled: String,
    /// The id.
    pub id: String,
    /// The project, if the spelling has one.
    pub project: Option<String>,
}

/// The subscription or topic. None if it's missing or wrong.
pub(super) fn read(section: &Section<'_>, role: Role) -> Option<Place> {
    let place = match role {
        Role::Source => PubsubPlace::Source(read_source(section)?),
        Role::Destination(_) => PubsubPlace::Target(required(section, "topic", topic)?),
    };
    Some(Place::Pubsub(place))
}

fn read_source(section: &Section<'_>) -> Option<PubsubSource> {
    let name = required(section, "subscription", subscription);
    let mode = section.word("mode").unwrap_or(PubsubMode::Stream);
    if mode == PubsubMode::Pull && section.has("max_buffered") {
        let message = "`max_buffered` needs `mode = \"stream\"`: a pull never brings more than the handlers can take";
        section.error("max_buffered", At::Key, Note::new(Code::Contradiction, message));
    }
    let rest = PubsubSource {
        subscription: ResourceRef { spelled: String::new(), id: String::new(), project: None },
        topic: section.read("topic", topic),
        mode,
        ordered: section.flag("ordered"),
        max_buffered: section.count("max_buffered").unwrap_or_default(),
    };
    Some(PubsubSource { subscription: name?, ..rest })
}

/// A topic by id or full name.
pub(crate) fn topic(value: &Value<'_>, kind: &Kind) -> Result<ResourceRef, Bad> {
    resource(text(value, kind)?, "topics")
}

/// A subscription by id or full name.
fn subscription(value: &Value<'_>, kind: &Kind) -> Result<ResourceRef, Bad> {
    resource(text(value, kind)?, "subscriptions")
}

fn resource(spelled: String, collection: &str) -> Result<ResourceRef, Bad> {
    let parts: Vec<&str> = spelled.split('/').collect();
    let (project, id) = match parts.as_slice() {
        [id] => (None, *id),
        ["projects", project, which, id] if *which == collection && is_project(project) => {
            (Some((*project).to_owned()), *id)
        }
        _ => {
            return Err(Bad::value(format!(
                "invalid name {spelled:?}; use an id or `projects/PROJECT/{collection}/ID`"
            )));
        }
    };
    let id = checked_id(id)?;
    Ok(ResourceRef { project, id, spelled })
}

fn checked_id(id: &str) -> Result<String, Bad> {
    let plain = id
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '~' | '+' | '%'));
    let letter = id.starts_with(|c: char| c.is_ascii_alphabetic());
    if !(SHORTEST_ID..=LONGEST_ID).contains(&id.len()) || !plain || !letter {
        return Err(Bad::value(format!(
            "invalid id {id:?}; use {SHORTEST_ID} to {LONGEST_ID} letters, digits, `-`, `.`, `_`, `~`, `+` and `%`, starting with a letter"
        )));
    }
    if id.starts_with("goog") {
        return Err(Bad::value(format!(
            "invalid id {id:?}; Google reserves ids that start with `goog`"
        )));
    }
    Ok(id.to_owned())
}

/// A project by its id.
pub(crate) fn project(value: &Value<'_>, kind: &Kind) -> Result<String, Bad> {
    let text = text(value, kind)?;
    if is_project(&text) {
        return Ok(text);
    }
    Err(Bad::value(format!("invalid project id {text:?}")))
}

/// Accepts more than Google does: emulators allow it, and some old ids start with a domain.
fn is_project(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | ':' | '_');
    !text.is_empty() && text.len() <= LONGEST_ID && text.chars().all(plain)
}
