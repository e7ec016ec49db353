//! Remembers how far each handler has come with a message that several handlers get (C-20). A row's
//! key is a hash of the subscription's scope and the message.
//!
//! Concurrent requests of the same kind share one statement. Saves lock their rows in the order of
//! the primary key, and deletions skip locked rows, so hosts can't deadlock.
//!
//! The statements compare `expires_at` with `clock_timestamp()`. PostgreSQL can't use that function
//! in an index condition. With `now()` it can, so the planner might scan the index on `expires_at`
//! instead of looking up the key.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use pumphouse_contract::routing::{BindingState, BindingStates, MessageKey, STATE_TTL};
use pumphouse_contract::store::StoreResult;

use crate::batch::Batcher;
use crate::database::{Database, Result, Row};
use crate::key_hash::{KeyHash, hash_message};
use crate::parameter::Parameter;

/// Reads the states for the keys in `$1`. `= ANY` forces a plan that looks up each key, where a
/// plain `=` would allow other joins. `seconds` is negative if a handler is overdue, and null if it
/// is done.
const LOAD: &str = "
    SELECT number, handler, extract(epoch FROM due_at - clock_timestamp())::float8 AS seconds
    FROM unnest($1) WITH ORDINALITY AS request (key, number)
    JOIN pumphouse.binding_states AS states ON states.key = ANY (ARRAY[request.key])
    WHERE expires_at > clock_timestamp()";

/// Saves states, but never replaces an unexpired "done", whose `due_at` is null. A statement can
/// change each row only once. So if a batch has several saves for one row, it applies only one: a
/// "done" if there is one, and otherwise the last save.
const SAVE: &str = "
    INSERT INTO pumphouse.binding_states AS states (key, handler, scope, due_at, expires_at)
    SELECT DISTINCT ON (key, handler) key, handler, scope,
        clock_timestamp() + make_interval(secs => seconds),
        clock_timestamp() + make_interval(secs => $5)
    FROM unnest($1, $2, $3, $4) WITH ORDINALITY AS save (key, handler, scope, seconds, number)
    ORDER BY key, handler, seconds IS NOT NULL, number DESC
    ON CONFLICT (key, handler) DO UPDATE
    SET due_at = excluded.due_at, expires_at = excluded.expires_at
    WHERE states.due_at IS NOT NULL OR states.expires_at <= clock_timestamp()";

/// Deletes the states for the keys in `$1`. A locked row can be skipped: another statement is
/// either deleting it, or saving it for another delivery of the message.
const FORGET: &str = "
    DELETE FROM pumphouse.binding_states WHERE ctid = ANY (ARRAY(
        SELECT ctid FROM pumphouse.binding_states WHERE key = ANY ($1) FOR UPDATE SKIP LOCKED
    ))";

/// Lists the handlers that have states in each scope of `$1`. It steps through the index from one
/// handler to the next, so it reads only one row for each handler.
const HANDLERS: &str = r#"
    WITH RECURSIVE found (number, scope, handler) AS (
        SELECT number, scope, '' COLLATE "C"
        FROM unnest($1) WITH ORDINALITY AS request (scope, number)
        UNION ALL
        SELECT number, scope, next.handler FROM found, LATERAL (
            SELECT handler FROM pumphouse.binding_states AS states
            WHERE states.scope = found.scope AND states.handler > found.handler
                AND expires_at > clock_timestamp()
            ORDER BY handler LIMIT 1
        ) AS next
    )
    SELECT number, handler FROM found WHERE handler <> ''"#;

type States = BTreeMap<String, BindingState>;

struct Save {
    key: MessageKey,
    handler: String,
    state: BindingState,
}

pub(crate) struct PostgresBindingStates {
    loads: Batcher<KeyHash, States>,
    saves: Batcher<Save, ()>,
    forgets: Batcher<KeyHash, ()>,
    /// The requests for a scope's handlers. They are batched because a host starts all its
    /// subscriptions concurrently, and each sends one.
    scopes: Batcher<String, Vec<String>>,
}

impl PostgresBindingStates {
    pub(crate) fn new(database: Arc<Database>) -> Self {
        Self {
            loads: Batcher::spawn(&database, load),
            saves: Batcher::spawn(&database, save),
            forgets: Batcher::spawn(&database, forget),
            scopes: Batcher::spawn(&database, handlers),
        }
    }

    /// Waits for the earlier calls of `forget`. Requests are applied in order, so this queues one
    /// for an unused key, and waits for that.
    pub(crate) async fn flush(&self) {
        let _ = self.forgets.request(KeyHash::default()).await;
    }
}

impl BindingStates for PostgresBindingStates {
    fn load<'a>(&'a self, key: &'a MessageKey) -> StoreResult<'a, States> {
        Box::pin(self.loads.request(hash_message(key)))
    }

    fn save<'a>(
        &'a self,
        key: &'a MessageKey,
        handler: &'a str,
        state: BindingState,
    ) -> StoreResult<'a, ()> {
        Box::pin(self.saves.request(Save { key: key.clone(), handler: handler.to_owned(), state }))
    }

    fn forget(&self, key: MessageKey) {
        self.forgets.try_send(hash_message(&key));
    }

    fn handlers<'a>(&'a self, scope: &'a str) -> StoreResult<'a, Vec<String>> {
        Box::pin(self.scopes.request(scope.to_owned()))
    }
}

async fn load(database: Arc<Database>, keys: Vec<KeyHash>) -> Result<Vec<States>> {
    let rows = database.query_prepared(LOAD, &[&slices(&keys)]).await?;

    group_by_request(&rows, keys.len(), |row| {
        let due_in = |seconds| Duration::try_from_secs_f64(seconds).unwrap_or_default();
        let due_in = row.get::<Option<f64>>("seconds")?.map(due_in);
        Ok((row.get("handler")?, due_in.map_or(BindingState::Done, BindingState::DueIn)))
    })
}

async fn save(database: Arc<Database>, saves: Vec<Save>) -> Result<Vec<()>> {
    let hashes = Vec::from_iter(saves.iter().map(|save| hash_message(&save.key)));
    let handlers = Vec::from_iter(saves.iter().map(|save| &save.handler));
    let scopes = Vec::from_iter(saves.iter().map(|save| &*save.key.scope));
    let seconds = Vec::from_iter(saves.iter().map(|save| match save.state {
        BindingState::Done => None,
        BindingState::DueIn(delay) => Some(delay.min(STATE_TTL).as_secs_f64()),
    }));
    let (keys, ttl) = (slices(&hashes), STATE_TTL.as_secs_f64());
    let parameters: [Parameter<'_>; _] = [&keys, &handlers, &scopes, &seconds, &ttl];

    database.query_prepared(SAVE, &parameters).await?;
    Ok(vec![(); saves.len()])
}

async fn forget(database: Arc<Database>, keys: Vec<KeyHash>) -> Result<Vec<()>> {
    database.query_prepared(FORGET, &[&slices(&keys)]).await?;
    Ok(vec![(); keys.len()])
}

async fn handlers(database: Arc<Database>, scopes: Vec<String>) -> Result<Vec<Vec<String>>> {
    let rows = database.query_prepared(HANDLERS, &[&scopes]).await?;
    group_by_request(&rows, scopes.len(), |row| row.get::<String>("handler"))
}

/// Returns one collection for each request. A row's `number` names its request, and starts at 1.
fn group_by_request<T, C: Default + Extend<T>>(
    rows: &[Row<'_>],
    requests: usize,
    read: impl Fn(&Row<'_>) -> Result<T>,
) -> Result<Vec<C>> {
    let mut groups = BTreeMap::<i64, C>::new();
    for row in rows {
        groups.entry(row.get("number")?).or_default().extend([read(row)?]);
    }

    Ok((1..).take(requests).map(|number| groups.remove(&number).unwrap_or_default()).collect())
}

fn slices(keys: &[KeyHash]) -> Vec<&[u8]> {
    keys.iter().map(KeyHash::as_slice).collect()
}
