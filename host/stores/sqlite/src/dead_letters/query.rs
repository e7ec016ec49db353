//! Filters, groups and counts the entries in the index of dead letters.
//!
//! The column `state` has the numbers of `EntryState`: 0 is waiting, 1 resolved, 2 removed, and 3
//! missing.

use std::collections::BTreeMap;

use pumphouse_contract::Message;
use pumphouse_store::dead_letters::{
    BODY_START_BYTES, Entry, EntryCount, EntryState, Filter, Group, MAX_GROUPS, MAX_PAGE_BYTES,
    MAX_PAGE_MESSAGES, Owner, Query, cause_in, common_cause, stored_size,
};
use rusqlite::types::Value;
use rusqlite::{Connection, Result, Row, params_from_iter};
use serde_json::json;

use super::rows::{read_entry, read_position, select_message};
use crate::time::{from_sql, to_sql};

// Conditions for `select`. Each has one parameter, which is a JSON list. For the first two, it
// lists the destinations in the configuration. A waiting entry of any other destination counts as
// missing.

const IS_WAITING: &str = "state = 0 AND destination IN (SELECT value FROM json_each(?))";

const IS_MISSING: &str =
    "(state = 3 OR state = 0 AND destination NOT IN (SELECT value FROM json_each(?)))";

const IS_IN_DESTINATIONS: &str = "destination IN (SELECT value FROM json_each(?))";

const HAS_ID: &str = "sequence IN (
    SELECT sequence FROM json_each(?) AS wanted
    CROSS JOIN entries ON entries.id = wanted.value OR message_id = wanted.value
)";

/// Finds an example entry of the group `part` in `groups`. Append `=` and the hash of a cause.
const FROM_EXAMPLE: &str = "
    FROM entries WHERE destination = part.destination AND state IN (0, 3)
    AND group_id = part.group_id AND cause_hash";

/// Counts the entries of these destinations, or of all.
pub(super) fn counts(sql: &Connection, destinations: Option<&[String]>) -> Result<Vec<EntryCount>> {
    let condition = if destinations.is_some() { IS_IN_DESTINATIONS } else { "true" };
    let statement = format!(
        "SELECT destination, state, count(*), min(rejected_at)
        FROM entries INDEXED BY entries_by_group
        WHERE state != 2 AND {condition} GROUP BY destination, state"
    );
    let values = destinations.map(|names| json!(names).to_string());

    let read_count = |row: &Row<'_>| {
        let (destination, state, count, oldest): (String, i16, i64, i64) = row.try_into()?;
        let state = EntryState::from_number(state);
        Ok(EntryCount { destination, state, count: count.unsigned_abs(), oldest: from_sql(oldest) })
    };
    sql.prepare(&statement)?.query_map(params_from_iter(values), read_count)?.collect()
}

pub(super) fn count_matches(sql: &Connection, query: &Query) -> Result<BTreeMap<String, u64>> {
    let (matches, values) = select_for_grouping(query);
    let statement = format!("SELECT destination, count(*) {matches} GROUP BY destination");
    let read_count = |row: &Row<'_>| Ok((row.get(0)?, row.get::<_, i64>(1)?.unsigned_abs()));
    sql.prepare(&statement)?.query_map(params_from_iter(values), read_count)?.collect()
}

/// The largest groups of matching entries. The causes in a group may differ in numbers and ids. So
/// the statement picks two examples, with the lowest and the highest hash of their cause.
/// `read_group` then replaces the words in which they differ with `*`.
pub(super) fn groups(sql: &Connection, query: &Query) -> Result<Vec<Group>> {
    let (matches, values) = select_for_grouping(query);
    let statement = format!(
        "SELECT *,
            (SELECT handler {FROM_EXAMPLE} = min_hash) AS handler,
            (SELECT error {FROM_EXAMPLE} = min_hash) AS one_error,
            (SELECT error {FROM_EXAMPLE} = max_hash) AS other_error,
            (SELECT fault_offset {FROM_EXAMPLE} = min_hash) AS one_offset,
            (SELECT fault_offset {FROM_EXAMPLE} = max_hash) AS other_offset
        FROM (
            SELECT destination, group_id, count(*) AS count,
                min(rejected_at) AS first, max(rejected_at) AS last,
                min(cause_hash) AS min_hash, max(cause_hash) AS max_hash
            {matches} GROUP BY destination, group_id
            ORDER BY count DESC, first LIMIT {MAX_GROUPS}
        ) AS part
        ORDER BY count DESC, first"
    );
    sql.prepare(&statement)?.query_map(params_from_iter(values), read_group)?.collect()
}

pub(super) fn page(
    sql: &Connection,
    destination: Option<String>,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>> {
    let matches = match destination {
        Some(_) => "FROM entries INDEXED BY entries_by_destination WHERE destination = ?",
        None => "FROM entries INDEXED BY entries_by_time WHERE true",
    };
    read_page(sql, matches, Vec::from_iter(destination.map(Value::from)), after, limit)
}

pub(super) fn list(
    sql: &Connection,
    query: &Query,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>> {
    let is_for_tenant = query.filter.owner.is_some();
    let index = if is_for_tenant { "entries_by_destination" } else { "entries_by_time" };
    let (matches, values) = select(query, Some(index));
    read_page(sql, &matches, values, after, limit)
}

pub(super) fn list_with_messages(
    sql: &Connection,
    query: &Query,
    after: Option<String>,
) -> Result<Vec<(Entry, Option<Message>)>> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    for entry in list(sql, query, after, MAX_PAGE_MESSAGES)? {
        let message = select_message(sql, &entry)?;
        bytes += message.as_ref().map_or(0, stored_size);
        page.push((entry, message));
        if bytes >= MAX_PAGE_BYTES {
            break;
        }
    }
    Ok(page)
}

pub(super) fn body_starts(sql: &Connection, ids: &[String]) -> Result<BTreeMap<String, Vec<u8>>> {
    let statement = format!(
        "SELECT entries.id, coalesce(substr(body, 1, {BODY_START_BYTES}), x'') FROM json_each(?) AS wanted
        CROSS JOIN entries ON entries.id = wanted.value JOIN messages USING (sequence)"
    );
    sql.prepare(&statement)?.query_map([json!(ids).to_string()], |row| row.try_into())?.collect()
}

/// Reads the entries after the one with the id `after`, oldest first. `matches` has the clauses
/// `FROM` and `WHERE`, and `values` are their parameters.
fn read_page(
    sql: &Connection,
    matches: &str,
    mut values: Vec<Value>,
    after: Option<String>,
    limit: usize,
) -> Result<Vec<Entry>> {
    let (time, sequence) = read_position(sql, after)?;
    values.extend([time, sequence, limit.try_into().unwrap_or(i64::MAX)].map(Value::from));

    // The indexes for paging are partial. SQLite uses them only if the statement repeats their
    // condition, `state != 2`.
    let statement = format!(
        "SELECT * {matches} AND state != 2 AND (rejected_at, sequence) > (?, ?)
        ORDER BY rejected_at, sequence LIMIT ?"
    );
    sql.prepare(&statement)?.query_map(params_from_iter(values), read_entry)?.collect()
}

fn select_for_grouping(query: &Query) -> (String, Vec<Value>) {
    // `entries_by_group` lacks the columns that these filters need. Looking up each row in the
    // order of that index would be slower than scanning the table and sorting, unless only one
    // tenant's rows are wanted.
    let Filter { text, duplicates, owner, .. } = &query.filter;
    let scans_table = (text.is_some() || *duplicates) && owner.is_none();
    select(query, (!scans_table).then_some("entries_by_group"))
}

/// Returns the clauses `FROM` and `WHERE` for a query, and their parameters. `index` is the SQL
/// index to use. The statement names it, because SQLite has no statistics with which to choose one.
/// A query for ids ignores `index`, because `HAS_ID` gives it the primary keys of its rows.
fn select(Query { filter, configured }: &Query, index: Option<&str>) -> (String, Vec<Value>) {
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
    let owner = owner.as_ref();
    let conditions = [
        (if *missing { IS_MISSING } else { IS_WAITING }, json!(configured).to_string().into()),
        (HAS_ID, ids.as_ref().map(|ids| json!(ids).to_string()).into()),
        ("group_id = ?", group.clone().into()),
        ("subscription = ?", subscription.clone().into()),
        ("handler = ?", handler.clone().into()),
        ("reason = ?", reason.clone().into()),
        ("instr(error, ?) > 0", text.clone().into()),
        ("is_duplicate = ?", if *duplicates { Value::Integer(1) } else { Value::Null }),
        ("rejected_at >= ?", since.map(to_sql).into()),
        ("rejected_at <= ?", until.map(to_sql).into()),
        (IS_IN_DESTINATIONS, owner.map(|it| json!(it.destinations).to_string()).into()),
        ("(handler IS NULL OR instr(handler, ?) = 1)", owner.map(Owner::handler_prefix).into()),
    ];
    let (conditions, values): (Vec<&str>, Vec<Value>) =
        conditions.into_iter().filter(|(_, value)| *value != Value::Null).unzip();

    let access = match index {
        Some(index) if ids.is_none() => format!("INDEXED BY {index}"),
        _ => "NOT INDEXED".to_owned(),
    };
    (format!("FROM entries {access} WHERE {}", conditions.join(" AND ")), values)
}

fn read_group(row: &Row<'_>) -> Result<Group> {
    let (one, other): (String, String) = (row.get("one_error")?, row.get("other_error")?);
    let one = cause_in(&one, row.get("one_offset")?);
    let other = cause_in(&other, row.get("other_offset")?);
    Ok(Group {
        id: row.get("group_id")?,
        count: row.get::<_, i64>("count")?.unsigned_abs(),
        handler: row.get("handler")?,
        destination: row.get("destination")?,
        cause: common_cause(one, other),
        first: from_sql(row.get("first")?),
        last: from_sql(row.get("last")?),
    })
}
