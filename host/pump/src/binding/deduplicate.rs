//! The keys by which duplicates are recognized (S-5): the message's id, or a header.
//!
//! A key's mark is in the handler's database if there is one, and otherwise in the store. A
//! redriven dead letter arrives under a new id.

use std::borrow::Cow;

use pumphouse_contract::Message;
use pumphouse_contract::copy::names;
use pumphouse_contract::host_headers::redrive_header;
use pumphouse_contract::ordering_key::abbreviate;
use pumphouse_contract::ports::Mark;
use pumphouse_contract::store::{IdHash, Key, KeyKind};

use crate::incoming::Incoming;
use crate::outbox::key_in;
use crate::settings::{BindingSettings, Deduplicate, DeduplicationKey};

/// Returns the name of the header that `deduplicate.key` names, if the message lacks that header.
pub(super) fn missing_header<'a>(
    binding: &'a BindingSettings,
    message: &Message,
) -> Option<&'a str> {
    let settings = binding.deduplicate.as_ref()?;
    let DeduplicationKey::Header(name) = &settings.key else { return None };
    // `deduplicate.key` may name the header `firstMessageId`. Only redriven messages have that
    // header, so its absence is normal and needs no warning.
    (name != names::FIRST_MESSAGE_ID && key_in_header(settings, message).is_none()).then_some(name)
}

/// The key in the store that a message shares with its duplicates and its redrives. Long keys are
/// shortened, so that senders can't fill the store.
pub(super) fn key(settings: &Deduplicate, incoming: &Incoming<'_>) -> Key {
    let in_header = key_in_header(settings, incoming.message);
    let name = abbreviate(in_header.as_deref().unwrap_or_else(|| id_at_source(incoming)));
    Key { kind: KeyKind::Deduplication, scope: settings.scope.clone(), name }
}

/// The message's mark in the handler's database, if the subscription deduplicates.
pub(super) fn mark(binding: &BindingSettings, incoming: &Incoming<'_>) -> Option<Mark> {
    let Deduplicate { scope, ttl, .. } = binding.deduplicate.as_ref()?;
    let key = identity(binding, incoming).into_owned();
    Some(Mark { scope: scope.clone(), key, id: id_hash(incoming), ttl: *ttl })
}

/// The message's deduplication key: the value of the configured header, or else its id at the
/// source. Its duplicates, redeliveries and redrives have the same key.
pub(super) fn identity<'a>(binding: &BindingSettings, incoming: &Incoming<'a>) -> Cow<'a, str> {
    let key = binding.deduplicate.as_ref().and_then(|it| key_in_header(it, incoming.message));
    key.unwrap_or_else(|| id_at_source(incoming).into())
}

/// The hash of the message's id at its source. Its redeliveries and redrives have the same hash,
/// but other messages with the same key don't.
pub(super) fn id_hash(incoming: &Incoming<'_>) -> IdHash {
    IdHash::of(id_at_source(incoming))
}

/// The message's id, or for a redriven message the id that its original had.
pub(super) fn id_at_source<'a>(incoming: &Incoming<'a>) -> &'a str {
    // A redrive sets `redrivenFrom` to the id that the source delivered. On other messages, a
    // sender could have forged that header, so it is ignored. The header `firstMessageId` also has
    // an earlier id, but can't be trusted even after a redrive: a sender can set it, and a redrive
    // keeps the sender's value.
    let message = incoming.message;
    let old_id =
        incoming.is_redriven().then(|| redrive_header(&message.headers, names::REDRIVEN_FROM));
    old_id.flatten().unwrap_or(&message.id)
}

/// The value of the header that `deduplicate.key` names. `None` if the key isn't a header, or if
/// the header is missing or empty.
pub(super) fn key_in_header<'a>(
    settings: &Deduplicate,
    message: &'a Message,
) -> Option<Cow<'a, str>> {
    let DeduplicationKey::Header(name) = &settings.key else { return None };
    key_in(&message.headers, name)
}
