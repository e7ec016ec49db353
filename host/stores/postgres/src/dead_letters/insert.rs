//! Adds dead letters to the index, each as one row with its entry and, if there is room, its
//! message. A message normally counts towards its tenant's share.

use std::collections::HashMap;

use pumphouse_contract::Message;
use pumphouse_contract::ordering_key::is_long;
use pumphouse_contract::store::KeyLock;
use pumphouse_store::dead_letters::{StoredLetter, stored_size};
use pumphouse_store::envelope;

use super::fence::write_if_held;
use crate::database::{Database, Result};
use crate::parameter::{Parameter, Scalar, Typed, as_bytes, to_bigint};

const COLUMNS: &str = "
    id, state, destination, group_id, cause_hash, rejected_at, message_id, subscription, handler,
    version, reason, error, attempts, ordering_key, redrives, first_error, redrive_error,
    moved_from, is_committed, is_undecodable, is_duplicate, fault_offset, share, size, envelope,
    body";

/// Merges a dead letter that the index already has. The row keeps its first message. Its
/// `EntryState` only moves forward: from `Missing` (3) to `Waiting` (0), and from either to
/// `Resolved` (1) or `Removed` (2).
const ON_CONFLICT: &str = "
    ON CONFLICT (id) DO UPDATE SET
        seen_at = now(),
        state = CASE WHEN known.state IN (0, 3) AND excluded.state != 3
            THEN excluded.state ELSE known.state END,
        redrives = greatest(known.redrives, excluded.redrives),
        redrive_error = coalesce(known.redrive_error, excluded.redrive_error),
        is_committed = known.is_committed OR excluded.is_committed,
        is_duplicate = CASE WHEN known.redrive_error IS NULL
            THEN excluded.is_duplicate ELSE known.is_duplicate END,
        share = coalesce(known.share, excluded.share),
        size = coalesce(known.size, excluded.size),
        envelope = coalesce(known.envelope, excluded.envelope),
        body = coalesce(known.body, excluded.body)";

/// Stores the dead letters, without checking that their shares have room. Safe to repeat. A job
/// passes its lock.
///
/// The statement doesn't return the dead letters, on purpose. PostgreSQL can't finish a statement
/// until the client has read most of a large result. So a host that froze at that moment would keep
/// its row locks.
pub(super) async fn insert(
    database: &Database,
    lock: Option<&KeyLock>,
    letters: &[StoredLetter],
) -> Result<()> {
    let columns = [
        column(letters, |it| it.entry.id.as_bytes()),
        column(letters, |it| it.entry.state as i16),
        column(letters, |it| &it.entry.destination),
        column(letters, |it| it.entry.group_id().into_bytes()),
        column(letters, |it| i64::from(it.entry.cause_hash())),
        column(letters, |it| to_bigint(it.entry.rejected_at.0)),
        column(letters, |it| it.entry.message_id.as_bytes()),
        column(letters, |it| as_bytes(&it.entry.subscription)),
        column(letters, |it| as_bytes(&it.entry.handler)),
        column(letters, |it| as_bytes(&it.entry.version)),
        column(letters, |it| as_bytes(&it.entry.reason)),
        column(letters, |it| it.entry.error.as_bytes()),
        column(letters, |it| it.entry.attempts.map(i64::from)),
        column(letters, |it| as_bytes(&it.entry.ordering_key)),
        column(letters, |it| i64::from(it.entry.redrives)),
        column(letters, |it| as_bytes(&it.entry.first_error)),
        column(letters, |it| as_bytes(&it.entry.redrive_error)),
        column(letters, |it| as_bytes(&it.entry.moved_from)),
        column(letters, |it| it.entry.is_committed),
        column(letters, |it| it.entry.is_undecodable),
        column(letters, |it| it.entry.is_duplicate),
        column(letters, |it| it.entry.fault_offset.map(i64::from)),
        column(letters, |it| it.message.is_some().then(|| it.share())),
        column(letters, |it| it.message.as_ref().map(stored_size)),
        column(letters, |it| it.message.as_ref().map(encode_envelope)),
        column(letters, |it| it.message.as_ref().map(|message| &*message.body)),
    ];
    let parameters: Vec<Parameter<'_>> = columns.iter().map(|values| &**values as _).collect();
    let arrays = Vec::from_iter((1..=columns.len()).map(|number| format!("${number}"))).join(", ");
    let condition = if lock.is_some() { "WHERE EXISTS (TABLE held)" } else { "" };

    // The inner query numbers the dead letters in their given order. The outer one inserts them in
    // the order of their ids, so that concurrent statements lock rows in the same order.
    let statement = format!(
        "INSERT INTO pumphouse.dead_letters AS known (sequence, {COLUMNS})
        SELECT DISTINCT ON (id) * FROM (
            SELECT nextval('pumphouse.dead_letters_sequence_seq') AS sequence, *
            FROM unnest({arrays}) AS letter ({COLUMNS}) {condition}
        ) AS letter
        ORDER BY id, sequence {ON_CONFLICT}"
    );
    match lock {
        Some(lock) => write_if_held(database, lock, &statement, &parameters).await.map(drop),
        None => database.query(&statement, &parameters).await.map(drop),
    }
}

/// The bytes that each share uses.
pub(super) async fn read_shares(database: &Database) -> Result<HashMap<String, i64>> {
    let rows = database.query("SELECT share, size FROM pumphouse.shares", &[]).await?;
    rows.iter().map(|row| Ok((row.get("share")?, row.get("size")?))).collect()
}

/// Builds the array for one column, with the value of each dead letter.
fn column<'a, T: Scalar + Send + 'a>(
    letters: &'a [StoredLetter],
    value: impl Fn(&'a StoredLetter) -> T,
) -> Box<dyn Typed + Send + 'a> {
    Box::new(Vec::from_iter(letters.iter().map(value)))
}

/// The envelope has the ordering key only if the column `ordering_key` has just an abbreviation.
fn encode_envelope(message: &Message) -> Vec<u8> {
    envelope::encode(message, message.ordering_key.as_deref().filter(|key| is_long(key)))
}
