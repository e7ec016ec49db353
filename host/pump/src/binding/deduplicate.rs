//! Recognizes duplicates (S-5).

use pumphouse_contract::Message;
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::Mark;
use pumphouse_contract::store::{Key, KeyKind};

use super::Input;
use crate::settings::{BindingSettings, Deduplicate, DeduplicationKey};

/// The key in the state store that a message shares with its duplicates.
pub(super) fn key(settings: &Deduplicate, message: &Message) -> Key {
    let name = key_in_header(settings, message).unwrap_or(&message.id);
    Key { kind: KeyKind::Deduplication, scope: settings.scope.clone(), name: name.to_owned() }
}

/// The message's mark in the handler's database, if the subscription deduplicates.
pub(super) fn mark(binding: &BindingSettings, input: &impl Input) -> Option<Mark> {
    let Deduplicate { scope, ttl, .. } = binding.deduplicate.as_ref()?;
    Some(Mark { scope: scope.clone(), key: identity(binding, input).to_owned(), ttl: *ttl })
}

/// What a message shares with its duplicates, its redeliveries and its redrives.
pub(super) fn identity<'a, I: Input>(binding: &BindingSettings, input: &'a I) -> &'a str {
    let message = input.message();
    let key = binding.deduplicate.as_ref().and_then(|it| key_in_header(it, message));

    // A redrive sets this header to the id that the source delivered. On other messages, a sender
    // could have forged it. So could `firstMessageId`, which a redrive passes on.
    let id_at_source = I::IS_REDRIVEN.then(|| message.headers.text(names::REDRIVEN_FROM));
    key.or(id_at_source.flatten()).unwrap_or(&message.id)
}

fn key_in_header<'a>(settings: &Deduplicate, message: &'a Message) -> Option<&'a str> {
    match &settings.key {
        DeduplicationKey::Id => None,
        // An empty header would make unrelated messages duplicates of each other.
        DeduplicationKey::Header(name) => message.headers.text(name).filter(|key| !key.is_empty()),
    }
}
