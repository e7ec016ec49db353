//! Recognizes duplicates (S-5).

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::Message;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Mark;
use pumphouse_contract::store::{Key, KeyKind};

use super::Input;
use crate::settings::{BindingSettings, Deduplicate, DeduplicationKey};

/// The key in the state store that a message shares with its duplicates.
pub(super) fn key(settings: &Deduplicate, message: &Message) -> Key {
    let name = key_in_header(settings, message).map_or_else(|| message.id.clone(), Cow::into_owned);
    Key { kind: KeyKind::Deduplication, scope: settings.scope.clone(), name }
}

/// The message's mark in the handler's database, if the subscription deduplicates.
pub(super) fn mark(binding: &BindingSettings, input: &impl Input) -> Option<Mark> {
    let Deduplicate { scope, ttl, .. } = binding.deduplicate.as_ref()?;
    Some(Mark { scope: scope.clone(), key: identity(binding, input).into_owned(), ttl: *ttl })
}

/// What a message shares with its duplicates, its redeliveries and its redrives.
pub(super) fn identity<'a, I: Input>(binding: &BindingSettings, input: &'a I) -> Cow<'a, str> {
    let message = input.message();
    let key = binding.deduplicate.as_ref().and_then(|it| key_in_header(it, message));

    // A redrive sets this header to the id that the source delivered. On other messages, a sender
    // could have forged it. So could `firstMessageId`, which a redrive passes on.
    let id_at_source = I::IS_REDRIVEN.then(|| message.headers.text(names::REDRIVEN_FROM));
    key.unwrap_or_else(|| id_at_source.flatten().unwrap_or(&message.id).into())
}

/// Encodes a binary value as base64, which is what the handler sees.
fn key_in_header<'a>(settings: &Deduplicate, message: &'a Message) -> Option<Cow<'a, str>> {
    let DeduplicationKey::Header(name) = &settings.key else { return None };
    // An empty header would make unrelated messages duplicates of each other.
    let value = message.headers.get(name).filter(|value| !value.is_empty())?;
    Some(value.as_str().map_or_else(|| BASE64.encode(value.as_bytes()).into(), Cow::from))
}
