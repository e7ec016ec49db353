//! The condition under which a handler gets a message: `when` in the configuration.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use serde::Deserializer;
use serde::de::{MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::Message;
use crate::text::without_byte_order_mark;

/// The part of a message that a condition looks at.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    /// The header with exactly this name.
    Header(String),
    /// A field of a JSON body, by the names of the objects that lead to it, outermost first.
    Body(Vec<String>),
}

/// Lists the allowed values of some fields. A message matches if each of these fields has one of
/// its allowed values. Without fields, it matches every message.
///
/// Values are compared as text, so `2` equals `"2"` but not `2.0`. A missing field matches no
/// value. If the body isn't JSON, all its fields count as missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MessageCondition(pub BTreeMap<Field, Vec<String>>);

impl MessageCondition {
    /// Whether it matches every message.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it matches this message.
    pub fn matches<'a>(&'a self, message: &mut MessageFields<'a>) -> bool {
        self.0.iter().all(|(field, allowed)| {
            message.get(field).is_some_and(|value| allowed.iter().any(|it| it == value))
        })
    }
}

/// Reads the fields of one message for several conditions.
pub struct MessageFields<'a> {
    message: &'a Message,
    /// Caches the fields that were looked up in the body, by their paths. Conditions usually look
    /// at the same field, and each search reads the whole body.
    found_in_body: BTreeMap<&'a [String], Result<Option<Cow<'a, str>>, NotJson>>,
}

/// The body isn't a JSON object.
struct NotJson;

impl<'a> MessageFields<'a> {
    /// Wraps a message. Its body is parsed only when a condition needs it.
    #[must_use]
    pub fn new(message: &'a Message) -> Self {
        Self { message, found_in_body: BTreeMap::new() }
    }

    /// Whether a condition needed a field of the body, and the body isn't a JSON object.
    #[must_use]
    pub fn has_unreadable_body(&self) -> bool {
        self.found_in_body.values().any(Result::is_err)
    }

    fn get(&mut self, field: &'a Field) -> Option<&str> {
        let Message { headers, body, .. } = self.message;
        match field {
            Field::Header(name) => headers.text(name),
            Field::Body(path) => {
                let found = self.found_in_body.entry(path).or_insert_with(|| find(body, path));
                found.as_ref().ok()?.as_deref()
            }
        }
    }
}

/// Returns the text of the field at `path` in a JSON body, or `None` if it has no value. Doesn't
/// parse the body into a tree, because a sender could craft a body whose tree is a hundred times as
/// large.
fn find<'a>(body: &'a [u8], path: &[String]) -> Result<Option<Cow<'a, str>>, NotJson> {
    let Some((first, rest)) = path.split_first() else { return Ok(None) };
    let json = str::from_utf8(without_byte_order_mark(body)).or(Err(NotJson))?;

    let mut value = member(json, first)?;
    for name in rest {
        value = value.and_then(|object| member(object, name).ok()?);
    }
    Ok(value.and_then(to_text))
}

/// Returns the unparsed JSON of an object's member, or `None` if there is no such member.
fn member<'a>(object: &'a str, name: &str) -> Result<Option<&'a str>, NotJson> {
    let mut parser = serde_json::Deserializer::from_str(object);
    let value = parser.deserialize_map(FindMember(name)).or(Err(NotJson))?;
    parser.end().or(Err(NotJson))?;
    Ok(value.map(RawValue::get))
}

fn to_text(json: &str) -> Option<Cow<'_, str>> {
    match json.bytes().next()? {
        b'"' => serde_json::from_str::<String>(json).ok().map(Cow::Owned),
        b'{' | b'[' | b'n' => None, // an object, an array or null
        _ => Some(Cow::Borrowed(json)),
    }
}

/// Finds the member of an object with this name. If there are several, the last one counts, as it
/// does for the JSON parsers of handlers.
struct FindMember<'a>(&'a str);

impl<'de> Visitor<'de> for FindMember<'_> {
    type Value = Option<&'de RawValue>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self::Value, A::Error> {
        let mut found = None;
        while let Some((name, value)) = members.next_entry::<String, &RawValue>()? {
            if name == self.0 {
                found = Some(value);
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(path: &str) -> Field {
        Field::Body(path.split('.').map(str::to_owned).collect())
    }

    fn message(body: &str) -> Message {
        Message { body: body.to_owned().into(), ..Message::default() }
    }

    #[test]
    fn a_field_of_the_body_is_read_as_text() {
        let deep = format!(r#"{{"x": {}{}, "a": 1}}"#, "[".repeat(100_000), "]".repeat(100_000));
        let cases = [
            (r#"{"detail-type": "placed"}"#, "detail-type", Some("placed")),
            (r#" {"a": {"b": 1}, "c": {"b" : 2 } } "#, "c.b", Some("2")),
            (r#"{"a": true}"#, "a", Some("true")),
            (r#"{"\u0061": "\u00e9"}"#, "a", Some("é")),
            (r#"{"a": 1, "a": 2}"#, "a", Some("2")),
            (&deep, "a", Some("1")),
            ("\u{feff}{\"a\": 1}", "a", Some("1")),
            (r#"{"a": null}"#, "a", None),
            (r#"{"a": ["x"]}"#, "a", None),
            (r#"{"a": "x"}"#, "a.b", None),
            (r#"{"b": {"a": 1}}"#, "a", None),
            (r#"{"a": 1, "#, "a", None),
            (r#"{"a": 1} {}"#, "a", None),
            ("", "a", None),
        ];
        for (body, path, expected) in cases {
            let (message, field) = (message(body), field(path));
            assert_eq!(MessageFields::new(&message).get(&field), expected, "{path} in {body:.50}");
        }
    }

    #[test]
    fn each_field_must_have_one_of_its_values() {
        let condition = MessageCondition(BTreeMap::from([
            (Field::Header("type".into()), vec!["order".into()]),
            (field("state"), vec!["paid".into(), "free".into()]),
        ]));
        let matches = |header: &str, state: &str| {
            let mut message = message(&format!(r#"{{"state": "{state}"}}"#));
            message.headers.set(header, "order");
            condition.matches(&mut MessageFields::new(&message))
        };

        assert!(matches("type", "paid") && matches("type", "free"));
        assert!(!matches("type", "open") && !matches("kind", "paid"));
    }
}
