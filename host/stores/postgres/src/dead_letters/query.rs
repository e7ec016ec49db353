//! Reads, filters, groups and counts the entries in the index of dead letters.
//!
//! The column `state` has the numbers of `EntryState`: 0 is waiting, 1 resolved, 2 removed, and 3
//! missing.

use std::collections::{BTreeMap, HashMap};

use pumphouse_contract::Message;
use pumphouse_store::dead_letters::{
    BODY_START_BYTES, DeadLetter, Entry, EntryCount, EntryState, Filter, Group, MAX_GROUPS,
    MAX_PAGE_BYTES, MAX_PAGE_MESSAGES, Query, Stored, cause_in, common_cause, is_job_share,
};
use pumphouse_store::envelope;

use crate::database::{Database, Result, Row};
use crate::parameter::{Parameter, all_as_bytes, as_bytes, to_bigint};

const ENTRY_COLUMNS: &str = "
    id, destination, message_id, subscription, handler, version, reason, error, attempts,
    rejected_at, ordering_key, redrives, first_error, redrive_error, moved_from, state,
    is_committed, is_undecodable, is_duplicate, fault_offset";

/// The conditions of a [`Query`]. PostgreSQL drops those that aren't set before it chooses a plan.
///
/// The function `run` binds the parameters:
/// - `$1` says whether to select missing entries instead of waiting ones.
/// - `$2` lists the destinations in the configuration. A waiting entry of any other destination
///   counts as missing.
/// - `$3` to `$10` are the filter's `ids`, `group`, `subscription`, `handler`, `reason`, `text`,
///   `since` and `until`.
/// - `$11` and `$12` limit the result to one tenant: its destinations, and its handlers' prefix.
/// - `$13` says whether to select only duplicates.
const MATCHES: &str = "
    CASE WHEN $1 THEN state = 3 OR state = 0 AND destination != ALL ($2)
        ELSE state = 0 AND destination = ANY ($2) END
    AND ($3 IS NULL OR id = ANY ($3) OR message_id = ANY ($3))
    AND ($4 IS NULL OR group_id = $4)
    AND ($5 IS NULL OR subscription = $5)
    AND ($6 IS NULL OR handler = $6)
    AND ($7 IS NULL OR reason = $7)
    AND ($8 IS NULL OR position($8 IN error) > 0)
    AND ($9 IS NULL OR rejected_at >= $9)
    AND ($10 IS NULL OR rejected_at <= $10)
    AND ($11 IS NULL OR destination = ANY ($11) AND (handler IS NULL OR position($12 IN handler) = 1))
    AND (NOT $13 OR is_duplicate)";

const SELECT_COUNTS: &str = "
    SELECT destination, state, count(*), min(rejected_at) AS oldest FROM pumphouse.dead_letters
    WHERE state != 2 AND ($1::text[] IS NULL OR destination = ANY ($1)) GROUP BY destination, state";

const SELECT_STORED: &str =
    "SELECT id, size IS NOT NULL AS has_message FROM pumphouse.dead_letters WHERE id = ANY ($1)";

const SELECT_SIZES: &str = "
    SELECT coalesce(size, 0) AS size FROM unnest($1::bytea[]) WITH ORDINALITY AS wanted (id, place)
    LEFT JOIN pumphouse.dead_letters USING (id) ORDER BY place";

pub(super) async fn entries(database: &Database, ids: &[String]) -> Result<Vec<Entry>> {
    let statement =
        format!("SELECT {ENTRY_COLUMNS} FROM pumphouse.dead_letters WHERE id = ANY ($1)");
    let rows = database.query(&statement, &[&all_as_bytes(ids)]).await?;
    rows.iter().map(read_entry).collect()
}

pub(super) async fn stored(database: &Database, ids: &[String]) -> Result<Vec<Stored>> {
    let rows = database.query(SELECT_STORED, &[&all_as_bytes(ids)]).await?;
    let mut has_message = HashMap::new();
    for row in &rows {
        has_message.insert(read_text(row, "id")?, row.get::<bool>("has_message")?);
    }

    let stored = |id: &String| match has_message.get(id) {
        None => Stored::Nothing,
        Some(false) => Stored::Entry,
        Some(true) => Stored::Message,
    };
    Ok(ids.iter().map(stored).collect())
}

pub(super) async fn message_sizes(database: &Database, ids: &[String]) -> Result<Vec<usize>> {
    let rows = database.query(SELECT_SIZES, &[&all_as_bytes(ids)]).await?;
    rows.iter().map(|row| Ok(row.unsigned("size")?.try_into().unwrap_or(usize::MAX))).collect()
}

/// For each id, the dead letter that has it, or else one whose original message has it. Finds only
/// those whose message is stored.
pub(super) async fn letters(
    database: &Database,
    ids: &[String],
) -> Result<Vec<Option<DeadLetter>>> {
    let statement = format!(
        "SELECT found.* FROM unnest($1::bytea[]) WITH ORDINALITY AS list (wanted, place)
        LEFT JOIN LATERAL (
            SELECT {ENTRY_COLUMNS}, share, envelope, body FROM pumphouse.dead_letters
            WHERE (id = wanted OR message_id = wanted) AND size IS NOT NULL
            ORDER BY id != wanted, state, sequence LIMIT 1
        ) AS found ON true ORDER BY place"
    );
    let rows = database.query(&statement, &[&all_as_bytes(ids)]).await?;
    let read = |row: &Row<'_>| {
        let is_found = row.get::<Option<&[u8]>>("id")?.is_some();
        is_found.then(|| read_letter(database, row)).transpose()
    };
    rows.iter().map(read).collect()
}

pub(super) async fn page(
    database: &Database,
    destination: Option<String>,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>> {
    let condition = "state != 2 AND ($1 IS NULL OR destination = $1)";
    let statement = select_page(ENTRY_COLUMNS, condition, "$2", limit);
    let after = as_bytes(&after);
    let rows = database.query(&statement, &[&destination, &after]).await?;
    rows.iter().map(read_entry).collect()
}

pub(super) async fn list(
    database: &Database,
    query: &Query,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>> {
    let statement = select_page(ENTRY_COLUMNS, MATCHES, "$14", limit);
    let rows = run(database, &statement, query, &[&as_bytes(&after)]).await?;
    rows.iter().map(read_entry).collect()
}

pub(super) async fn list_with_messages(
    database: &Database,
    query: &Query,
    after: Option<String>,
) -> Result<Vec<(Entry, Option<Message>)>> {
    let columns = format!("{ENTRY_COLUMNS}, sequence, size, envelope, body");
    let page = select_page(&columns, MATCHES, "$14", MAX_PAGE_MESSAGES);
    let statement = format!(
        "SELECT * FROM (
            SELECT *, sum(size) OVER (ORDER BY rejected_at, sequence) - coalesce(size, 0) AS before
            FROM ({page}) AS page
        ) AS page WHERE coalesce(before, 0) < {MAX_PAGE_BYTES} ORDER BY rejected_at, sequence"
    );
    let rows = run(database, &statement, query, &[&as_bytes(&after)]).await?;
    let read = |row: &Row<'_>| {
        let (entry, size) = (read_entry(row)?, row.get::<Option<i64>>("size")?);
        let message = size.map(|_| read_message(database, row, &entry)).transpose()?;
        Ok((entry, message))
    };
    rows.iter().map(read).collect()
}

pub(super) async fn body_starts(
    database: &Database,
    ids: &[String],
) -> Result<BTreeMap<String, Vec<u8>>> {
    let statement = format!(
        "SELECT id, substring(body FOR {BODY_START_BYTES}) AS start FROM pumphouse.dead_letters
        WHERE id = ANY ($1) AND size IS NOT NULL"
    );
    let rows = database.query(&statement, &[&all_as_bytes(ids)]).await?;
    rows.iter().map(|row| Ok((read_text(row, "id")?, row.get("start")?))).collect()
}

/// The largest groups of matching entries. The causes in a group may differ in numbers and ids. So
/// the statement picks two examples, `one` and `other`, with the lowest and the highest hash of
/// their cause. `read_group` then replaces the words in which they differ with `*`.
pub(super) async fn groups(database: &Database, query: &Query) -> Result<Vec<Group>> {
    // `ORDER BY` steers PostgreSQL to the index `dead_letters_by_group`. With `LIMIT 1` alone, it
    // might search the whole table for each small group.
    let example = |hash| {
        format!(
            "SELECT destination, handler, error, fault_offset FROM pumphouse.dead_letters
            WHERE group_id = part.group_id AND cause_hash = {hash} AND state != 2
            ORDER BY state, rejected_at LIMIT 1"
        )
    };
    let (one, other) = (example("min_hash"), example("max_hash"));
    let statement = format!(
        "SELECT part.*, one.*, other.error AS other_error, other.fault_offset AS other_offset
        FROM (
            SELECT group_id, count(*), min(rejected_at) AS first, max(rejected_at) AS last,
                min(cause_hash) AS min_hash, max(cause_hash) AS max_hash
            FROM pumphouse.dead_letters WHERE {MATCHES} GROUP BY group_id
            ORDER BY count(*) DESC, first LIMIT {MAX_GROUPS}
        ) AS part, LATERAL ({one}) AS one, LATERAL ({other}) AS other
        ORDER BY part.count DESC, first"
    );
    let rows = run(database, &statement, query, &[]).await?;
    rows.iter().map(read_group).collect()
}

pub(super) async fn count_matches(
    database: &Database,
    query: &Query,
) -> Result<BTreeMap<String, u64>> {
    let statement = format!(
        "SELECT destination, count(*) FROM pumphouse.dead_letters
        WHERE {MATCHES} GROUP BY destination"
    );
    let rows = run(database, &statement, query, &[]).await?;
    rows.iter().map(|row| Ok((row.get("destination")?, row.unsigned("count")?))).collect()
}

/// Counts the entries of these destinations, or of all.
pub(super) async fn counts(
    database: &Database,
    destinations: Option<Vec<String>>,
) -> Result<Vec<EntryCount>> {
    let rows = database.query(SELECT_COUNTS, &[&destinations]).await?;
    rows.iter().map(read_count).collect()
}

/// Builds the statement for one page of entries, oldest first. `after` is the placeholder, such as
/// `$2`, for the id of the previous page's last entry.
fn select_page(columns: &str, condition: &str, after: &str, limit: usize) -> String {
    let previous = format!("FROM pumphouse.dead_letters WHERE id = {after}");
    format!(
        "SELECT {columns} FROM pumphouse.dead_letters
        WHERE {condition} AND (rejected_at, sequence) > (
            coalesce((SELECT rejected_at {previous}), -1), coalesce((SELECT sequence {previous}), 0)
        )
        ORDER BY rejected_at, sequence LIMIT {}",
        to_bigint(limit)
    )
}

/// Runs a statement that contains [`MATCHES`]. `others` are the parameters from `$14` on.
async fn run<'a>(
    database: &'a Database,
    statement: &str,
    Query { filter, configured }: &Query,
    others: &[Parameter<'_>],
) -> Result<Vec<Row<'a>>> {
    let Filter {
        ids,
        group,
        subscription,
        handler,
        reason,
        text,
        search: _,
        since,
        until,
        duplicates,
        missing,
        owner,
    } = filter;
    let ids = ids.as_ref().map(all_as_bytes);
    let texts = [group, subscription, handler, reason, text].map(as_bytes);
    let times = [since, until].map(|time| time.map(|time| to_bigint(time.0)));
    let destinations = owner.as_ref().map(|owner| Vec::from_iter(&owner.destinations));
    let prefix = owner.as_ref().map(|owner| owner.handler_prefix().into_bytes());

    // The order is that of `$1` to `$13` in `MATCHES`.
    let mut parameters: Vec<Parameter<'_>> = vec![missing, configured, &ids];
    parameters.extend(texts.iter().map(|text| text as Parameter<'_>));
    parameters.extend(times.iter().map(|time| time as Parameter<'_>));
    parameters.extend_from_slice(&[&destinations, &prefix, duplicates]);
    parameters.extend_from_slice(others);
    database.query(statement, &parameters).await
}

fn read_entry(row: &Row<'_>) -> Result<Entry> {
    let to_u32 = |number: i64| number.try_into().unwrap_or(u32::MAX);
    Ok(Entry {
        id: read_text(row, "id")?,
        destination: row.get("destination")?,
        message_id: read_text(row, "message_id")?,
        subscription: read_optional_text(row, "subscription")?,
        handler: read_optional_text(row, "handler")?,
        version: read_optional_text(row, "version")?,
        reason: read_optional_text(row, "reason")?,
        error: read_text(row, "error")?,
        fault_offset: read_offset(row, "fault_offset")?,
        attempts: row.get::<Option<i64>>("attempts")?.map(to_u32),
        rejected_at: row.time("rejected_at")?,
        ordering_key: read_optional_text(row, "ordering_key")?,
        redrives: to_u32(row.get("redrives")?),
        first_error: read_optional_text(row, "first_error")?,
        redrive_error: read_optional_text(row, "redrive_error")?,
        moved_from: read_optional_text(row, "moved_from")?,
        state: EntryState::from_number(row.get("state")?),
        is_committed: row.get("is_committed")?,
        is_undecodable: row.get("is_undecodable")?,
        is_duplicate: row.get("is_duplicate")?,
    })
}

fn read_message(database: &Database, row: &Row<'_>, entry: &Entry) -> Result<Message> {
    let mut message = envelope::decode(row.get("envelope")?, row.get("body")?)
        .ok_or_else(|| database.failure(format!("dead letter {} is damaged", entry.id)))?;
    message.ordering_key = message.ordering_key.or_else(|| entry.ordering_key.clone());
    Ok(message)
}

fn read_letter(database: &Database, row: &Row<'_>) -> Result<DeadLetter> {
    let entry = read_entry(row)?;
    let message = read_message(database, row, &entry)?;
    // `is_own` means that the rejecting host recorded the message, so its metadata can't be forged.
    // The column `share` shows that. It names the quota that the message counts towards, and the
    // messages that jobs read from a destination have separate quotas.
    Ok(DeadLetter { entry, message, is_own: !is_job_share(&row.get::<String>("share")?) })
}

fn read_offset(row: &Row<'_>, column: &'static str) -> Result<Option<u32>> {
    let offset = row.get::<Option<i64>>(column)?;
    Ok(offset.and_then(|offset| offset.try_into().ok()))
}

fn read_group(row: &Row<'_>) -> Result<Group> {
    let (one, other) = (read_text(row, "error")?, read_text(row, "other_error")?);
    let one = cause_in(&one, read_offset(row, "fault_offset")?);
    let other = cause_in(&other, read_offset(row, "other_offset")?);
    Ok(Group {
        id: read_text(row, "group_id")?,
        count: row.unsigned("count")?,
        handler: read_optional_text(row, "handler")?,
        destination: row.get("destination")?,
        cause: common_cause(one, other),
        first: row.time("first")?,
        last: row.time("last")?,
    })
}

fn read_count(row: &Row<'_>) -> Result<EntryCount> {
    Ok(EntryCount {
        destination: row.get("destination")?,
        state: EntryState::from_number(row.get("state")?),
        count: row.unsigned("count")?,
        oldest: row.time("oldest")?,
    })
}

fn read_optional_text(row: &Row<'_>, column: &str) -> Result<Option<String>> {
    let bytes: Option<Vec<u8>> = row.get(column)?;
    Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
}

fn read_text(row: &Row<'_>, column: &str) -> Result<String> {
    Ok(read_optional_text(row, column)?.unwrap_or_default())
}
