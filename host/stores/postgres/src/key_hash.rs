//! Hashes the keys of locks and messages to the 16 bytes that the database stores. The hash
//! functions are part of the schema: after a change, no existing row would be found again.

use pumphouse_contract::routing::MessageKey;
use pumphouse_contract::store::{Key, KeyKind};
use sha2::{Digest, Sha256};

pub(crate) type KeyHash = [u8; 16];

pub(crate) fn hash(key: &Key) -> KeyHash {
    let kind = match key.kind {
        KeyKind::Deduplication => "d",
        KeyKind::Suspect => "s",
        KeyKind::Destination => "j",
    };
    // The zero byte separates the scope from the name. A scope consists of names from the
    // configuration, so it never contains one.
    let digest = Sha256::new().chain_update(kind).chain_update(&*key.scope).chain_update([0]);
    digest.chain_update(&key.name).finalize().first_chunk().copied().unwrap_or_default()
}

pub(crate) fn hash_message(key: &MessageKey) -> KeyHash {
    let digest = Sha256::new().chain_update(key.hash).chain_update(&*key.scope).finalize();
    digest.first_chunk().copied().unwrap_or_default()
}
