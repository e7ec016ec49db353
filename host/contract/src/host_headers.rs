//! Keeps the host's headers apart from a sender's headers with the same names.
//!
//! Neither ever overwrites the other, because one of the two gets a prefix:
//!
//! - In a dead letter, other programs read the rejection metadata. So the sender's `rejectedBy`
//!   becomes `pumphouse-sent-rejectedBy`.
//! - A redriven message is for the sender's consumer. So the sender's `redriveCount` stays, and the
//!   host's becomes `pumphouse-redriveCount`.

use crate::header_names as names;
use crate::{Headers, Reason, Timestamp};

/// The prefix of the headers that the host and its brokers' adapters keep for themselves.
const OWN_PREFIX: &str = "pumphouse-";
/// The prefix of a sender's header that has made room for one of the host's.
pub const SENT_PREFIX: &str = "pumphouse-sent-";

/// Whether these are the headers of a dead letter: they have a `rejectionReason` that a host could
/// have written. Trust the answer only on a source that is meant to hold dead letters. On other
/// sources, any sender could have set the header (C-7).
#[must_use]
pub fn is_dead_letter(headers: &Headers) -> bool {
    let mut reasons = headers.iter().filter(|(name, _)| *name == names::REJECTION_REASON);
    reasons.any(|(_, value)| value.as_str().and_then(Reason::from_wire_name).is_some())
}

fn is_metadata(name: &str) -> bool {
    names::RESERVED.contains(&name) || name == names::DIAGNOSIS
}

/// Whether the name is that of rejection metadata, after any number of [`SENT_PREFIX`].
fn needs_prefix(name: &str) -> bool {
    is_metadata(name.trim_start_matches(SENT_PREFIX))
}

/// Renames a sender's headers that have the names of the rejection metadata.
#[must_use]
pub fn make_room_for_rejection(headers: &Headers) -> Headers {
    let rename = |name: &str| match needs_prefix(name) {
        true => format!("{SENT_PREFIX}{name}"),
        false => name.to_owned(),
    };
    headers.iter().map(|(name, value)| (rename(name), value.clone())).collect()
}

/// Returns the headers of a dead letter's original. Removes the rejection metadata, and reverses
/// [`make_room_for_rejection`].
#[must_use]
pub fn without_rejection(headers: &Headers) -> Headers {
    let has_metadata = is_dead_letter(headers);
    let sent = headers.iter().filter(|(name, _)| !(has_metadata && is_metadata(name)));
    sent.map(|(name, value)| {
        let original = name.strip_prefix(SENT_PREFIX).filter(|name| needs_prefix(name));
        (original.unwrap_or(name), value.clone())
    })
    .collect()
}

/// The name under which a redrive has written one of the headers in [`names::REDRIVE`].
#[must_use]
pub fn redrive_header_name<'a>(headers: &'a Headers, name: &'a str) -> &'a str {
    let mut all = headers.iter().map(|(other, _)| other);
    all.find(|other| other.strip_prefix(OWN_PREFIX) == Some(name)).unwrap_or(name)
}

/// The value that a redrive has written for one of the headers in [`names::REDRIVE`].
#[must_use]
pub fn redrive_header<'a>(headers: &'a Headers, name: &'a str) -> Option<&'a str> {
    headers.text(redrive_header_name(headers, name))
}

/// Whether the headers are those that a redrive writes. A sender can imitate them, but won't do so
/// by accident.
#[must_use]
pub fn is_redriven(headers: &Headers) -> bool {
    let first_rejection = redrive_header(headers, names::FIRST_REJECTION);
    redrive_header(headers, names::REDRIVEN_FROM).is_some()
        && first_rejection.and_then(|text| Timestamp::parse(text.split(' ').next()?)).is_some()
}

/// Removes these of the headers that a redrive has added, if the message was redriven.
pub fn remove_redrive_headers(headers: &mut Headers, which: &[&str]) {
    if is_redriven(headers) {
        for name in which {
            let name = redrive_header_name(headers, name).to_owned();
            headers.remove(&name);
        }
    }
}

/// Writes the headers of a redrive, in place of those of an earlier one. `values` are in the order
/// of [`names::REDRIVE`], and `None` if they are unknown.
pub fn set_redrive_headers(headers: &mut Headers, values: [Option<String>; 5]) {
    remove_redrive_headers(headers, &names::REDRIVE);

    for (name, value) in names::REDRIVE.into_iter().zip(values) {
        let prefixed = format!("{OWN_PREFIX}{name}");
        headers.remove(&prefixed);
        if headers.get(name).is_some() {
            // Write even an unknown value, or the sender's would be taken for it.
            headers.set(prefixed, value.unwrap_or_else(|| "unknown".to_owned()));
        } else if let Some(value) = value {
            headers.set(name, value);
        }
    }
}

/// False for the headers that a rejection or a redrive may add or remove.
pub(crate) fn survives_redrive(name: &str) -> bool {
    !(names::REDRIVE.contains(&name.strip_prefix(OWN_PREFIX).unwrap_or(name))
        || is_metadata(name)
        || names::COUNTERS.contains(&name)
        || name.starts_with(names::MOVED_PREFIX))
}

/// Whether the name, in any case, is one that only the host or a broker writes. Such a header says
/// how a message was stored or delivered, so it never applies to another message.
#[must_use]
pub fn is_internal(name: &str) -> bool {
    let has_prefix = |prefix: &str| {
        name.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
    };
    names::COUNTERS.iter().chain(&["pumphouse"]).any(|other| name.eq_ignore_ascii_case(other))
        || [OWN_PREFIX, names::MOVED_PREFIX].into_iter().any(has_prefix)
}

/// Whether a reader could mistake a header with this name for the host's metadata (P-6).
#[must_use]
pub fn is_reserved(name: &str) -> bool {
    let mut metadata = names::RESERVED.iter().chain(&names::REDRIVE);
    is_internal(name) || metadata.any(|other| name.eq_ignore_ascii_case(other))
}
