//! Remembers, for each deduplication key, the id of the first message whose handler published
//! something. The host derives the `idempotency-key` header of each outgoing message from that id.
//! A duplicate with another id may be handled later, and its outgoing messages then get the same
//! headers as the first message's (P-3).

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::store::IdHash;

use crate::database::{Database, Result};
use crate::key_hash::KeyHash;

/// Stores each key's id, unless the key has one that hasn't expired. Returns the id that each key
/// then has. The keys must be sorted and distinct.
///
/// An existing row keeps its expiry. If each request extended it, the row could outlast the record
/// that its message was handled.
const RECORD: &str = "
    INSERT INTO pumphouse.first_ids AS stored
    SELECT unnest($1), unnest($2), now() + make_interval(secs => unnest($3))
    ON CONFLICT (key) DO UPDATE SET
        id_hash = CASE WHEN stored.expires_at > now() THEN stored.id_hash ELSE excluded.id_hash END,
        expires_at = CASE WHEN stored.expires_at > now() THEN stored.expires_at ELSE excluded.expires_at END
    RETURNING key, id_hash";

pub(crate) struct FirstId {
    pub(crate) key: KeyHash,
    pub(crate) id: IdHash,
    pub(crate) ttl: Duration,
}

/// Records the ids of the keys that have none. Returns the id of each request's key.
pub(crate) async fn record(database: Arc<Database>, requests: Vec<FirstId>) -> Result<Vec<IdHash>> {
    let by_key: BTreeMap<_, _> = requests.iter().map(|it| (&it.key[..], it)).collect();
    let keys = Vec::from_iter(by_key.keys().copied());
    let ids = Vec::from_iter(by_key.values().map(|it| it.id.0));
    let seconds = Vec::from_iter(by_key.values().map(|it| it.ttl.as_secs_f64()));

    let rows = database.query_prepared(RECORD, &[&keys, &ids, &seconds]).await?;
    let mut stored = HashMap::new();
    for row in &rows {
        stored.insert(row.get::<&[u8]>("key")?, IdHash(row.get("id_hash")?));
    }
    Ok(requests.iter().map(|it| stored.get(&it.key[..]).copied().unwrap_or(it.id)).collect())
}
