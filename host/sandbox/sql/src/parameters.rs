//! Encodes the parameters of a handler's statement.
//!
//! Most parameters are text, and pass unchanged. A parameter given as bytes may be meant for a
//! `bytea`, but may also be text or JSON, such as a message's body. So its encoding depends on the
//! type that the server infers for it.

use std::borrow::Cow;

use pumphouse_contract::ports::Parameter;

const BYTEA: u32 = 17;
/// The OID of the type `unknown`, with which a handler marks a parameter as bytes. The server
/// infers the real type of such a parameter.
const UNTYPED_BYTES: u32 = 705;
/// Types from this OID on belong to users and extensions.
const FIRST_CUSTOM_TYPE: u32 = 16_384;

/// The protocol's format codes.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Text = 0,
    Binary = 1,
}

/// A value as the server gets it. `None` is `NULL`.
pub(crate) type Encoded<'a> = (Format, Option<Cow<'a, [u8]>>);

/// Whether [`encode`] needs the types that the server has inferred.
pub(crate) fn needs_types(parameters: &[Parameter]) -> bool {
    parameters.iter().any(|parameter| parameter.type_oid == UNTYPED_BYTES)
}

pub(crate) fn encode<'a>(parameters: &'a [Parameter], inferred_types: &[u32]) -> Vec<Encoded<'a>> {
    let inferred_type = |index| inferred_types.get(index).copied();
    let parameters = parameters.iter().enumerate();
    parameters.map(|(index, parameter)| encode_one(parameter, inferred_type(index))).collect()
}

fn encode_one(parameter: &Parameter, inferred_type: Option<u32>) -> Encoded<'_> {
    match untyped_bytes(parameter).zip(inferred_type) {
        Some((bytes, type_oid)) => (format_of_bytes(&bytes, type_oid), Some(bytes.into())),
        None => (Format::Text, parameter.value.as_ref().map(|text| text.as_bytes().into())),
    }
}

fn untyped_bytes(parameter: &Parameter) -> Option<Vec<u8>> {
    if parameter.type_oid != UNTYPED_BYTES {
        return None;
    }
    let value = parameter.value.as_ref()?;
    hex::decode(value.strip_prefix("\\x")?).ok()
}

fn format_of_bytes(bytes: &[u8], type_oid: u32) -> Format {
    match type_oid {
        BYTEA => Format::Binary,
        // A custom type may be a domain over `bytea`. In the text format, the server would then
        // take a backslash for an escape, and refuse bytes that aren't text.
        FIRST_CUSTOM_TYPE.. if !is_plain_text(bytes) => Format::Binary,
        _ => Format::Text,
    }
}

fn is_plain_text(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(|text| !text.contains(['\\', '\0']))
}
