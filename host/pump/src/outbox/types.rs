//! Gives a handler's headers their types. They leave the sandbox as text, so a header that the
//! handler forwards takes its type from the incoming message. An SDK names the types of new headers
//! in [`NEW_TYPES`].

use std::collections::BTreeMap;

use pumphouse_contract::lambda::TYPES_HEADER;
use pumphouse_contract::ports::HeaderTypes;
use pumphouse_contract::{HeaderValue, Headers};

use super::headers::to_text;

/// Has the form of [`TYPES_HEADER`], and never leaves the host.
const NEW_TYPES: &str = "pumphouse-new-types";

/// The names of data types, such as `Number` or `String.Array`, by header.
pub(super) type TypeNames = BTreeMap<String, String>;

/// Returns the types that the handler has named, and removes the headers about types. A forwarded
/// [`TYPES_HEADER`] doesn't count, because the handler may have changed the values that it describes.
pub(super) fn take_names(headers: &mut Headers) -> TypeNames {
    let names = headers.get(NEW_TYPES).map(parse).unwrap_or_default();
    headers.retain(|name| name != NEW_TYPES && name != TYPES_HEADER);
    names
}

fn parse(value: &HeaderValue) -> TypeNames {
    serde_json::from_slice(value.as_bytes()).unwrap_or_default()
}

/// Applies the types that the destination supports.
pub(super) fn apply(
    headers: &mut Headers,
    mut names: TypeNames,
    incoming: &Headers,
    supported: HeaderTypes,
) {
    if supported == HeaderTypes::Text {
        return;
    }

    let has_names = supported == HeaderTypes::Named;
    let mut incoming_names = incoming.get(TYPES_HEADER).map(parse).unwrap_or_default();
    let typed = headers.iter().map(|(name, value)| {
        let sent = incoming.get(name).filter(|sent| to_text(sent) == to_text(value));
        if sent.is_some() && !names.contains_key(name) {
            names.extend(incoming_names.remove_entry(name));
        }

        let is_number = names.get(name).is_some_and(|it| it.starts_with("Number"));
        let value = match sent {
            _ if has_names && is_number => HeaderValue::Number(to_text(value).into_owned()),
            Some(sent) if has_names || sent.as_str().is_none() => sent.clone(),
            _ => value.clone(),
        };
        (name, value)
    });
    *headers = typed.collect();

    names.retain(|_, name| name.contains('.'));
    if has_names && !names.is_empty() {
        headers.set(TYPES_HEADER, serde_json::json!(names).to_string());
    }
}
