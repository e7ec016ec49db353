//! Converts between entries and messages. Streams hold messages in this format, so it must not
//! change.
//!
//! An entry is a list of fields. One of them is the body, and the others are the headers. A message
//! that was read from an entry turns back into the same fields (D-10).

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use pumphouse_broker_common::attributes::{CONTENT_TYPE, metadata_to_send, take_content_type};
use pumphouse_contract::copy::names;
use pumphouse_contract::{HeaderValue, Message, Outgoing, TextError, Timestamp, text_error};

use crate::settings::{Role, Stream};

/// The field for a message's ordering key. Redis keeps no order by key, but a handler may forward
/// the message to a broker that does.
const ORDERING_KEY: &str = "pumphouse-ordering-key";
/// A header that lists, as a JSON array, the fields whose values aren't UTF-8. A handler sees those
/// values in base64, and couldn't tell them from text. Entries don't have this field.
const BASE64_FIELDS: &str = "pumphouse-base64-fields";
/// The prefix of a header's name if the field's name isn't UTF-8. The field's name follows in
/// hexadecimal.
const HEX_NAME: &str = "pumphouse-field-";

/// The start of 2017. Streams didn't exist before, so a lower number in an id isn't a time.
const MIN_TIME: Timestamp = Timestamp(1_483_228_800_000);
/// How far the server's clock may be ahead of ours.
const MAX_CLOCK_SKEW: Duration = Duration::from_hours(24);

/// A name and a value, as the server sends them.
pub(crate) type Field = (Vec<u8>, Vec<u8>);
type BorrowedField<'a> = (Cow<'a, [u8]>, Cow<'a, [u8]>);

/// The largest entry that the host reads or writes. Redis itself allows 1 GiB.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    /// The size of all names and values.
    pub(crate) bytes: usize,
    pub(crate) fields: usize,
}

impl Limits {
    const MESSAGES: Self = Self { bytes: 16 << 20, fields: 10_000 };
    /// Higher than `MESSAGES`, because a dead letter is a message plus the fields about its
    /// rejection.
    pub(crate) const DEAD_LETTERS: Self = Self { bytes: 17 << 20, fields: 11_000 };

    pub(crate) fn of(stream: &Stream) -> Self {
        if stream.role == Role::DeadLetters { Self::DEAD_LETTERS } else { Self::MESSAGES }
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} MiB or {} fields", self.bytes >> 20, self.fields)
    }
}

/// Whether the host uses this name itself, so that it can't be the `body_field`.
pub(crate) fn is_reserved(name: &str) -> bool {
    name.starts_with("pumphouse")
        || [CONTENT_TYPE, names::IDEMPOTENCY_KEY].contains(&name)
        || names::RESERVED.contains(&name)
}

/// Returns the message without its id and time.
pub(crate) fn decode(mut fields: Vec<Field>, body_field: &str) -> Message {
    // An empty body field stays a header. If it became an empty body, a redrive couldn't tell
    // whether the original entry had that field. A dead letter is different: `encode` always gives
    // it a body field first, even an empty one, so we always take that field as the body.
    let is_dead_letter = fields.iter().any(|(name, _)| name == names::REJECTION_REASON.as_bytes());
    let body = take_first(&mut fields, body_field, |value| is_dead_letter || !value.is_empty());
    let is_text = |value: &[u8]| !value.is_empty() && str::from_utf8(value).is_ok();
    let ordering_key = take_first(&mut fields, ORDERING_KEY, is_text);

    let mut headers = Vec::from_iter(fields.into_iter().map(to_header));
    headers.retain(|(name, _)| name != BASE64_FIELDS && !names::COUNTERS.contains(&name.as_str()));
    let binary = headers.iter().filter(|(_, value)| matches!(value, HeaderValue::Binary(_)));
    let binary = Vec::from_iter(binary.map(|(name, _)| name.clone()));
    if !binary.is_empty() {
        headers.push((BASE64_FIELDS.to_owned(), serde_json::json!(binary).to_string().into()));
    }

    Message {
        content_type: take_content_type(&mut headers),
        headers: headers.into_iter().collect(),
        ordering_key: ordering_key.and_then(|key| String::from_utf8(key).ok()),
        body: body.unwrap_or_default().into(),
        ..Message::default()
    }
}

/// Removes the first field with this name, if its value is accepted.
fn take_first(
    fields: &mut Vec<Field>,
    name: &str,
    accepts: impl Fn(&[u8]) -> bool,
) -> Option<Vec<u8>> {
    let (index, (_, value)) = fields.iter().enumerate().find(|(_, it)| it.0 == name.as_bytes())?;
    accepts(value).then(|| fields.remove(index).1)
}

fn to_header((name, value): Field) -> (String, HeaderValue) {
    let name =
        plain_name(&name).map_or_else(|| HEX_NAME.to_owned() + &hex::encode(&name), str::to_owned);
    let value = match String::from_utf8(value) {
        Ok(text) => HeaderValue::Text(text),
        Err(error) => HeaderValue::Binary(error.into_bytes().into()),
    };
    (name, value)
}

/// The field's name, if a header can have it unchanged. `None` if it isn't UTF-8, or looks like an
/// encoded name.
fn plain_name(name: &[u8]) -> Option<&str> {
    str::from_utf8(name).ok().filter(|name| !name.starts_with(HEX_NAME))
}

/// Decodes a hexadecimal name only if [`to_header`] would have encoded it. Otherwise a sender on
/// another broker could forge a field such as `rejectionReason`, by spelling its name in
/// hexadecimal.
fn to_field_name(header: &str) -> Cow<'_, [u8]> {
    let decoded = header.strip_prefix(HEX_NAME).and_then(|text| hex::decode(text).ok());
    decoded.filter(|name| plain_name(name).is_none()).map_or(header.as_bytes().into(), Cow::Owned)
}

/// Returns the fields of the entry, or why the stream can't take the message.
pub(crate) fn encode<'a>(
    message: &'a Outgoing,
    stream: &'a Stream,
) -> Result<Vec<BorrowedField<'a>>, TextError> {
    if message.delay.is_some() {
        return Err("a Redis stream can't delay messages".into());
    }

    // Refuse a header with the name of the body's field, because most clients would show that
    // header instead of the body. We refuse only a message that a handler publishes. A dead letter
    // must be stored in any case, so it gets both fields.
    let (body_field, is_published) = (&stream.body_field, stream.role == Role::Publishing);
    if is_published && !message.body.is_empty() && message.headers.get(body_field).is_some() {
        return Err(text_error!("header {body_field:?}: the field with this name gets the body"));
    }

    let field = |name: &'a str, value: &'a [u8]| (to_field_name(name), Cow::Borrowed(value));
    let mut fields = Vec::new();
    fields.extend(message.content_type.iter().map(|it| field(CONTENT_TYPE, it.as_bytes())));
    fields.extend(message.ordering_key.iter().map(|it| field(ORDERING_KEY, it.as_bytes())));
    let headers = message.headers.iter().filter(|(name, _)| *name != BASE64_FIELDS);
    fields.extend(headers.map(|(name, value)| field(name, value.as_bytes())));

    let metadata = metadata_to_send(message);
    let pairs = metadata.iter().flat_map(|metadata| metadata.pairs());
    fields.extend(pairs.map(|(name, value)| (name.as_bytes().into(), value.into_bytes().into())));

    // Omit an empty body, except in a dead letter, or if the entry would have no field at all,
    // which Redis doesn't allow.
    if !message.body.is_empty() || metadata.is_some() || fields.is_empty() {
        fields.insert(0, field(body_field, &message.body));
    }

    let (count, limits) = (fields.len(), Limits::of(stream));
    let bytes: usize = fields.iter().map(|(name, value)| name.len() + value.len()).sum();
    if bytes > limits.bytes || count > limits.fields {
        return Err(text_error!(
            "message too large: {bytes} bytes in {count} fields, limit {limits}"
        ));
    }
    Ok(fields)
}

/// The time in an entry's id. An id that the server has chosen starts with the time in
/// milliseconds. `None` if the sender has chosen an id that can't be a time.
pub(crate) fn time_in_id(id: &str, now: Timestamp) -> Option<Timestamp> {
    let time = Timestamp(id.split_once('-')?.0.parse().ok()?);
    (time >= MIN_TIME && time.since(now) <= MAX_CLOCK_SKEW).then_some(time)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use pumphouse_contract::Count;
    use pumphouse_test_support::{reject_message, sample_copy, sample_message};

    use super::*;
    use crate::settings::BODY_FIELD;

    fn stream(body_field: &str, role: Role) -> Stream {
        Stream { name: "orders".to_owned(), body_field: body_field.to_owned(), role }
    }

    fn to_entry(message: &Outgoing, body_field: &str) -> Vec<Field> {
        let stream = stream(body_field, Role::DeadLetters);
        let fields = encode(message, &stream).unwrap().into_iter();
        fields.map(|(name, value)| (name.into_owned(), value.into_owned())).collect()
    }

    fn entry(fields: &[(&[u8], &[u8])]) -> Vec<Field> {
        fields.iter().map(|(name, value)| (name.to_vec(), value.to_vec())).collect()
    }

    #[test]
    fn one_field_is_the_body_and_the_others_are_headers() {
        let fields = entry(&[
            (b"type", b"order"),
            (b"data", b"\xff{}"),
            (b"content-type", b"a/b"),
            (b"pumphouse-ordering-key", b"key"),
            (b"\xff\x00", b"\xfe"),
            (b"pumphouse-base64-fields", b"[\"type\"]"),
        ]);
        let expected = Message {
            headers: [
                ("type", HeaderValue::from("order")),
                ("pumphouse-field-ff00", HeaderValue::Binary(b"\xfe"[..].into())),
                ("pumphouse-base64-fields", r#"["pumphouse-field-ff00"]"#.into()),
            ]
            .into_iter()
            .collect(),
            content_type: Some("a/b".into()),
            ordering_key: Some("key".into()),
            body: b"\xff{}"[..].into(),
            ..Message::default()
        };
        assert_eq!(decode(fields, "data"), expected);
    }

    #[test]
    fn p_6_a_hexadecimal_name_cannot_forge_metadata() {
        let forged = format!("{HEX_NAME}{}", hex::encode(names::REJECTION_REASON));
        let copy = sample_copy([(forged, "Forged")].into_iter().collect(), b"body");
        let read = decode(to_entry(&copy, BODY_FIELD), BODY_FIELD);
        assert_eq!(read.headers.text(names::REJECTION_REASON), Some("DeliveryError"));
    }

    #[test]
    fn p_5_a_handlers_header_cannot_replace_its_body() {
        let message = sample_message([("data", "forged")].into_iter().collect());
        assert!(encode(&message, &stream("data", Role::Publishing)).is_err());
        assert!(encode(&message, &stream("body", Role::Publishing)).is_ok());
    }

    #[test]
    fn only_a_plausible_id_is_a_time() {
        let now = Timestamp(1_800_000_000_000);
        assert_eq!(time_in_id("1799999999000-3", now), Some(Timestamp(1_799_999_999_000)));
        assert_eq!(time_in_id("7-0", now), None);
        assert_eq!(time_in_id("18446744073709551615-0", now), None);
    }

    fn any_field() -> impl Strategy<Value = Field> {
        let bytes = || proptest::collection::vec(any::<u8>(), 0..3);
        let special = vec!["body", "data", "pumphouse", "pumphouse-field-ff", "pumphouse-field-61"];
        (prop_oneof![bytes(), proptest::sample::select(special).prop_map(Vec::from)], bytes())
    }

    proptest! {
        #[test]
        fn d_10_an_entry_comes_back_from_its_dead_letter(
            mut sent in proptest::collection::vec(any_field(), 1..6),
            body_field in "body|data",
        ) {
            let copy = reject_message(&decode(sent.clone(), &body_field), Count(0), "why");
            let mut read = decode(to_entry(&copy, BODY_FIELD), BODY_FIELD);
            read.headers.retain(|name| !names::RESERVED.contains(&name));
            let mut redriven = to_entry(&read.into(), &body_field);

            // Fields with the same name keep their order.
            sent.sort_by(|a, b| a.0.cmp(&b.0));
            redriven.sort_by(|a, b| a.0.cmp(&b.0));
            prop_assert_eq!(redriven, sent);
        }
    }
}
