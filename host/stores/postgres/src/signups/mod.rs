//! The [tenants on plans](pumphouse_store::signups). `signups.wake_at` alone says when a host must
//! lease a tenant, so finding work never reads a tenant that is idle, suspended or blocked.
//! `functions.sql` has the work that takes several statements, and the order of locks.

use std::collections::BTreeMap;
use std::time::Duration;

use pumphouse_contract::Timestamp;
use pumphouse_contract::ports::Actor;
use pumphouse_contract::store::StoreResult;
use pumphouse_store::backlogs::delay_micros;
use pumphouse_store::signups::{
    AddResult, Erasure, Release, Signup, SignupChange, SignupQuery, SignupState, Signups,
    decode_pauses, encode_pauses,
};

use crate::connect::Connector;
use crate::database::{Database, REQUEST_TIMEOUT, Result, Row};
use crate::parameter::{Parameter, to_bigint};

/// With two, a removal or a search doesn't hold up sign-ups.
const CHANGE_CONNECTIONS: usize = 2;
/// Removing large components and backlogs takes longer than other statements.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(20);

const ADD: &str = "SELECT pumphouse.add_signup($1, $2, $3, $4, $5, $6, $7::jsonb, $8) AS result";
const REMOVE: &str = "SELECT FROM pumphouse.remove_signup($1, $2)";
const RELEASE: &str = "SELECT FROM pumphouse.release_signup($1, $2, $3, $4, $5, $6)";
const UNBLOCK: &str = "SELECT FROM pumphouse.unblock_signups($1)";

const SELECT: &str = "
    SELECT name, id, plan, state, reset_id, revision, pauses::text, backlog FROM pumphouse.signups
    WHERE name = ANY ($1)";

const SELECT_PAGE: &str = "
    SELECT name, id, plan, state, reset_id, revision, pauses::text, backlog FROM pumphouse.signups
    WHERE name > $1 AND ($2 = '' OR strpos(lower(name), $2) > 0) AND (
        NOT $3 OR state = 'erasing'
        OR (state = 'active' AND backlog > 0 AND pumphouse.has_other_queues(id, open_queues))
    )
    ORDER BY name LIMIT $4";

const SELECT_PLANS: &str = "SELECT name, tenants FROM pumphouse.plans WHERE tenants > 0";

/// Sets what isn't null: the plan `$2`, the state `$3`, the reset id `$4`, or the pause of queue `$5`.
/// `$6` says whether that is paused, and `$7` whether the operator asks for it.
const CHANGE: &str = "
    UPDATE pumphouse.signups SET revision = pumphouse.random_id(),
        plan = coalesce($2, plan), state = coalesce($3, state), reset_id = coalesce($4, reset_id),
        pauses = CASE WHEN $5 IS NULL THEN pauses
            WHEN $6 THEN jsonb_set(pauses, ARRAY[$5], to_jsonb($7)) ELSE pauses - $5 END
    WHERE name = $1 AND state != 'erasing' AND ($7 OR pauses -> $5 IS DISTINCT FROM 'true')
    RETURNING name, id, plan, state, reset_id, revision, pauses::text, backlog";

/// Unlike `NOT EXISTS`, the subquery can't become a join that reads all tenants.
const SELECT_ERASURES: &str = "
    SELECT name, erased_at FROM pumphouse.erasures
    WHERE erased_at >= $1 AND (SELECT id FROM pumphouse.signups WHERE name = erasures.name) IS NULL
    ORDER BY erased_at, name";

const IMPORT_ERASURE: &str = "
    INSERT INTO pumphouse.erasures VALUES ($1, $2)
    ON CONFLICT (name) DO UPDATE SET erased_at = greatest(erasures.erased_at, $2)";

const LEASE: &str = "
    WITH waiting AS MATERIALIZED (
        SELECT ARRAY(
            SELECT name FROM pumphouse.signups
            WHERE state = 'active' AND wake_at <= now() AND plan = ANY ($2)
            ORDER BY wake_at LIMIT $3 FOR UPDATE SKIP LOCKED
        ) AS names
    ), leased AS (
        UPDATE pumphouse.signups SET host = $1, wake_at = now() + $4 * interval '1 microsecond'
        WHERE name = ANY ((TABLE waiting)::text[])
        RETURNING name, id, plan, state, reset_id, revision, pauses::text, backlog
    )
    SELECT * FROM leased ORDER BY array_position((TABLE waiting), name)";

const RENEW: &str = "
    UPDATE pumphouse.signups SET wake_at = clock_timestamp() + $3 * interval '1 microsecond'
    WHERE name = ANY (ARRAY(
        SELECT name FROM pumphouse.signups WHERE name = ANY ($2) AND host = $1
        ORDER BY name FOR UPDATE
    ))
    RETURNING name";

pub(crate) struct PostgresSignups {
    /// For leases and lookups, whose statements are all prepared.
    leases: Database,
    changes: Database,
}

impl PostgresSignups {
    pub(crate) fn new(connector: &Connector) -> Self {
        Self {
            leases: Database::new(connector.clone(), 0, REQUEST_TIMEOUT),
            changes: Database::new(connector.clone(), CHANGE_CONNECTIONS, CHANGE_TIMEOUT),
        }
    }

    async fn insert(&self, signup: Signup, max_tenants: u64) -> Result<AddResult> {
        let Signup { name, id, plan, state, reset_id, revision, pauses, backlog: _ } = &signup;
        let (state, pauses, max) = (state.label(), encode_pauses(pauses), to_bigint(max_tenants));
        let parameters: [Parameter<'_>; _] =
            [name, plan, id, &state, reset_id, revision, &pauses, &max];

        Ok(match self.changes.query_one(ADD, &parameters).await?.get("result")? {
            "added" => AddResult::Added,
            "exists" => AddResult::Exists,
            _ => AddResult::Full,
        })
    }

    fn read(&self, row: &Row<'_>) -> Result<Signup> {
        let pauses = decode_pauses(row.get("pauses")?);
        Ok(Signup {
            name: row.get("name")?,
            id: row.get("id")?,
            plan: row.get("plan")?,
            state: SignupState::from_label(row.get("state")?),
            reset_id: row.get("reset_id")?,
            revision: row.get("revision")?,
            pauses: pauses.map_err(|it| self.leases.failure(format!("damaged pauses: {it}")))?,
            backlog: row.unsigned("backlog")?,
        })
    }
}

impl Signups for PostgresSignups {
    fn add(&self, name: String, plan: String, max_tenants: u64) -> StoreResult<'_, AddResult> {
        let signup = Signup {
            name,
            id: rand::random::<i64>() | 1,
            plan,
            state: SignupState::Active,
            reset_id: rand::random(),
            revision: rand::random(),
            pauses: BTreeMap::new(),
            backlog: 0,
        };
        Box::pin(self.insert(signup, max_tenants))
    }

    fn get(&self, mut names: Vec<String>) -> StoreResult<'_, Vec<Signup>> {
        // PostgreSQL's `text` refuses zero bytes, and no name has one.
        names.retain(|name| !name.contains('\0'));
        Box::pin(async move {
            let rows = self.leases.query_prepared(SELECT, &[&names]).await?;
            rows.iter().map(|row| self.read(row)).collect()
        })
    }

    fn list(&self, query: SignupQuery) -> StoreResult<'_, Vec<Signup>> {
        Box::pin(async move {
            let SignupQuery { after, search, needs_attention, limit } = query;
            // The next byte sorts and matches like a zero byte, because no name has either.
            let [after, search] =
                [after, search.to_ascii_lowercase()].map(|text| text.replace('\0', "\x01"));
            let parameters: [Parameter<'_>; _] =
                [&after, &search, &needs_attention, &to_bigint(limit)];
            let rows = self.changes.query(SELECT_PAGE, &parameters).await?;
            rows.iter().map(|row| self.read(row)).collect()
        })
    }

    fn count_by_plan(&self) -> StoreResult<'_, BTreeMap<String, u64>> {
        Box::pin(async {
            let rows = self.changes.query(SELECT_PLANS, &[]).await?;
            rows.iter().map(|row| Ok((row.get("name")?, row.unsigned("tenants")?))).collect()
        })
    }

    fn change(&self, name: String, change: SignupChange) -> StoreResult<'_, Option<Signup>> {
        Box::pin(async move {
            let (mut plan, mut state, mut reset_id, mut pause) = (None, None, None, None);
            match change {
                SignupChange::Plan(new) => plan = Some(new),
                SignupChange::State(new) => state = Some(new.label()),
                SignupChange::Reset => reset_id = Some(rand::random::<i64>()),
                SignupChange::Pause { queue, is_paused, by } => {
                    pause = Some((queue, (is_paused, by == Actor::Operator)));
                }
            }
            let (queue, flags) = pause.unzip();
            let (is_paused, is_by_operator) = flags.unwrap_or_default();

            let parameters: [Parameter<'_>; _] =
                [&name, &plan, &state, &reset_id, &queue, &is_paused, &is_by_operator];
            let rows = self.changes.query(CHANGE, &parameters).await?;
            rows.first().map(|row| self.read(row)).transpose()
        })
    }

    fn remove(&self, name: String, id: i64) -> StoreResult<'_, ()> {
        Box::pin(async move { self.changes.query(REMOVE, &[&name, &id]).await.map(drop) })
    }

    fn erasures(&self, since: Timestamp) -> StoreResult<'_, Vec<Erasure>> {
        Box::pin(async move {
            let rows = self.changes.query(SELECT_ERASURES, &[&to_bigint(since.0)]).await?;
            let read =
                |row: &Row<'_>| Ok(Erasure { name: row.get("name")?, at: row.time("erased_at")? });
            rows.iter().map(read).collect()
        })
    }

    fn lease(
        &self,
        host: i64,
        plans: Vec<String>,
        max: usize,
        duration: Duration,
    ) -> StoreResult<'_, Vec<Signup>> {
        Box::pin(async move {
            let parameters: [Parameter<'_>; _] =
                [&host, &plans, &to_bigint(max), &delay_micros(duration)];
            let rows = self.leases.query_prepared(LEASE, &parameters).await?;
            rows.iter().map(|row| self.read(row)).collect()
        })
    }

    fn renew(
        &self,
        host: i64,
        names: Vec<String>,
        duration: Duration,
    ) -> StoreResult<'_, Vec<String>> {
        Box::pin(async move {
            let parameters: [Parameter<'_>; _] = [&host, &names, &delay_micros(duration)];
            let rows = self.leases.query_prepared(RENEW, &parameters).await?;
            rows.iter().map(|row| row.get("name")).collect()
        })
    }

    fn release(&self, host: i64, release: Release) -> StoreResult<'_, ()> {
        Box::pin(async move {
            let Release { name, revision, open_queues, retry_after, configuration } = &release;
            let retry_micros = retry_after.map(delay_micros);
            let parameters: [Parameter<'_>; _] =
                [name, &host, revision, open_queues, &retry_micros, configuration];
            self.leases.query_prepared(RELEASE, &parameters).await.map(drop)
        })
    }

    fn unblock(&self, configuration: String) -> StoreResult<'_, ()> {
        Box::pin(async move { self.changes.query(UNBLOCK, &[&configuration]).await.map(drop) })
    }

    fn import(&self, signup: Signup) -> StoreResult<'_, ()> {
        Box::pin(async move { self.insert(signup, u64::MAX).await.map(drop) })
    }

    fn import_erasure(&self, Erasure { name, at }: Erasure) -> StoreResult<'_, ()> {
        Box::pin(async move {
            self.changes.query(IMPORT_ERASURE, &[&name, &to_bigint(at.0)]).await.map(drop)
        })
    }
}
