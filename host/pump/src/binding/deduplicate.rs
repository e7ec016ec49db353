//! Recognizes duplicates (S-5).

use pumphouse_contract::Message;
use pumphouse_contract::store::{Key, KeyKind};

use crate::settings::{Deduplicate, DeduplicationKey};

/// The key that a message shares with its duplicates.
pub(super) fn key(settings: &Deduplicate, message: &Message) -> Key {
    let name = match &settings.key {
        DeduplicationKey::Id => message.id.as_str(),
        // An empty header would make unrelated messages duplicates of each other.
        DeduplicationKey::Header(name) => {
            message.headers.text(name).filter(|key| !key.is_empty()).unwrap_or(&message.id)
        }
    };
    Key { kind: KeyKind::Deduplication, scope: settings.scope.clone(), name: name.to_owned() }
}
