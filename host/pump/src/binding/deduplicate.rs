//! Recognizes duplicates (S-5).

use std::borrow::Cow;
use std::sync::atomic::Ordering;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::Message;
use pumphouse_contract::copy::names;
use pumphouse_contract::ordering_key::abbreviate;
use pumphouse_contract::ports::{Event, Mark};
use pumphouse_contract::store::{IdHash, Key, KeyKind};

use super::database::FoundMark;
use super::{Attempt, Binding, Input, MustRelease};
use crate::log;
use crate::settings::{BindingSettings, Deduplicate, DeduplicationKey};

impl Binding {
    /// Reports a message that lacks the header with its key, because its duplicates go unnoticed.
    pub(super) fn report_missing_key(&self, input: &impl Input) {
        let Some(settings) = &self.settings.deduplicate else { return };
        let DeduplicationKey::Header(name) = &settings.key else { return };
        // Only redriven messages are meant to have `firstMessageId`.
        if name == names::FIRST_MESSAGE_ID || key_in_header(settings, input.message()).is_some() {
            return;
        }

        if input.is_first_delivery() {
            self.settings.observer.record(Event::KeyMissing);
        }
        if !self.warned_missing_key.swap(true, Ordering::Relaxed) {
            log::missing_key(&self.subscription.name, name, input.message());
        }
    }

    /// Returns the duplicate that has begun to publish before this message, if the marks are in the
    /// store. Its host may have died before it could mark the key (P-3).
    pub(super) async fn find_earlier_duplicate(
        &self,
        input: &mut impl Input,
        attempt: &mut Attempt,
    ) -> Result<Option<IdHash>, MustRelease> {
        let Some(settings) = self.settings.deduplication_in_store() else { return Ok(None) };
        if key_in_header(settings, input.message()).is_none() {
            return Ok(None);
        }

        let (key, id) = (key(settings, input.message()), id_hash(input));
        let request = self.store.retry(|| settings.state.first_id(&key, id, settings.ttl));
        let first = self.store.after_call(input, &mut attempt.slot, request).await?;
        Ok((first != id).then_some(first))
    }

    /// Whether the handler's database has this very message's mark. `None` if the database is
    /// unavailable.
    pub(crate) async fn has_mark(&self, input: &impl Input) -> Option<bool> {
        match self.database.as_ref().zip(mark(&self.settings, input)) {
            Some((database, mark)) => Some(database.find_mark(mark).await? == FoundMark::Own),
            None => Some(false),
        }
    }
}

/// The key in the state store that a message shares with its duplicates. It outlives the message,
/// so its sender must not choose its size.
pub(super) fn key(settings: &Deduplicate, message: &Message) -> Key {
    let name = abbreviate(key_in_header(settings, message).as_deref().unwrap_or(&message.id));
    Key { kind: KeyKind::Deduplication, scope: settings.scope.clone(), name }
}

/// The message's mark in the handler's database, if the subscription deduplicates.
pub(super) fn mark(binding: &BindingSettings, input: &impl Input) -> Option<Mark> {
    let Deduplicate { scope, ttl, .. } = binding.deduplicate.as_ref()?;
    let key = identity(binding, input).into_owned();
    Some(Mark { scope: scope.clone(), key, id: id_hash(input), ttl: *ttl })
}

/// What a message shares with its duplicates, its redeliveries and its redrives.
pub(super) fn identity<'a>(binding: &BindingSettings, input: &'a impl Input) -> Cow<'a, str> {
    let key = binding.deduplicate.as_ref().and_then(|it| key_in_header(it, input.message()));
    key.unwrap_or_else(|| id_at_source(input).into())
}

/// What a message shares with its redeliveries and its redrives, but not with its duplicates.
pub(super) fn id_hash(input: &impl Input) -> IdHash {
    IdHash::of(id_at_source(input))
}

fn id_at_source<I: Input>(input: &I) -> &str {
    // A redrive sets this header to the id that the source delivered. On other messages, a sender
    // could have forged it. So could `firstMessageId`, which a redrive passes on.
    let message = input.message();
    let old_id = I::IS_REDRIVEN.then(|| message.headers.text(names::REDRIVEN_FROM));
    old_id.flatten().unwrap_or(&message.id)
}

/// Encodes a binary value as base64, which is what the handler sees.
fn key_in_header<'a>(settings: &Deduplicate, message: &'a Message) -> Option<Cow<'a, str>> {
    let DeduplicationKey::Header(name) = &settings.key else { return None };
    // An empty header would make unrelated messages duplicates of each other.
    let value = message.headers.get(name).filter(|value| !value.is_empty())?;
    Some(value.as_str().map_or_else(|| BASE64.encode(value.as_bytes()).into(), Cow::from))
}
