//! Tests a hostile guest that may publish messages, and may have a database. That database is on
//! the same PostgreSQL server as the host's own store, which the guest must not reach.

use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use pumphouse_contract::copy::names;
use pumphouse_contract::ports::{Database, DatabaseGrant, ReadUrl, TransactionMode};
use pumphouse_contract::{Outcome, Outgoing};
use pumphouse_pump::{Deduplicate, DeduplicationKey};
use pumphouse_sqlite::SqliteKeyStore;
use pumphouse_test_brokers::Postgres;
use serde_json::Value;

use crate::harness::{Harness, guest};
use crate::row::{Row, body};
use crate::subscription::{DEAD, GRANTED, INVALID, TestSubscription, WAIT_TIMEOUT, wait_until};
use crate::trial::check_next_succeeds;

/// The scope under which the subscription records handled messages for deduplication. A message's
/// key is `STEP.COPY`: the number of its step in the attack, and its number within that step.
pub(crate) const SCOPE: &str = "hostile";
const KEY: &str = "step";

pub(crate) struct Attack {
    /// `None` if the guest has no database.
    pub(crate) role: Option<Role>,
    /// The steps, in order. Each is a script for the guest `conformance`, which does what its
    /// message says, and the way in which the message must end.
    pub(crate) steps: Vec<(Value, End)>,
}

pub(crate) struct Role {
    /// SQL that an administrator runs before the attack. `@role` stands for the role's name.
    pub(crate) setup: &'static str,
    pub(crate) max_connections: usize,
    pub(crate) allow_store_server: bool,
    pub(crate) transactions: TransactionMode,
}

impl Default for Role {
    /// Allows only one connection, so that each call reuses the connection of the previous call.
    fn default() -> Self {
        Self {
            setup: "",
            max_connections: 1,
            allow_store_server: true,
            transactions: TransactionMode::PerCall,
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum End {
    /// The test sends the message this many times at once. The handler acknowledges each, and none
    /// is rejected.
    Acked(usize),
    /// The message is dead-lettered, and the reason contains this text.
    Dead(&'static str),
    /// The handler isn't called, and the subscription's problem contains this text.
    Waits(&'static str),
}

/// Runs the steps, and checks that the guest has published nothing.
pub(crate) async fn check(harness: &Harness, row: &Row, attack: &Attack) -> Result<()> {
    let handler = harness.load(row, &guest("conformance")?).await?;
    let database = match &attack.role {
        Some(role) => Some(open_database(harness.postgres().await?, row, role).await?),
        None => None,
    };
    let deduplicate = Deduplicate {
        store: Arc::new(SqliteKeyStore::open(None)?),
        scope: SCOPE.into(),
        key: DeduplicationKey::Header(KEY.to_owned()),
        ttl: WAIT_TIMEOUT,
    };
    let is_manual =
        attack.role.as_ref().is_some_and(|it| it.transactions == TransactionMode::Manual);
    let subscription = TestSubscription::start_with(handler, |subscription, granted| {
        let Some(binding) = subscription.bindings.first_mut() else { return };
        binding.grants.destinations.insert(GRANTED.into(), granted);
        binding.grants.database = database;
        binding.deadline = row.limits.deadline;
        binding.deduplicate = (!is_manual).then_some(deduplicate);
    })
    .await?;

    for (number, (script, end)) in attack.steps.iter().enumerate() {
        let message = |copy| Outgoing {
            headers: [(KEY, format!("{number}.{copy}"))].into_iter().collect(),
            ..body(&script.to_string())
        };
        check_step(&subscription, message, *end).await.with_context(|| format!("step {number}"))?;
    }

    if !attack.steps.iter().any(|(_, end)| matches!(end, End::Waits(_))) {
        check_next_succeeds(&subscription).await?;
    }
    ensure!(subscription.is_empty(GRANTED) && subscription.is_empty(INVALID), "it has published");
    subscription.stop().await
}

async fn check_step(
    subscription: &TestSubscription,
    message: impl Fn(usize) -> Outgoing,
    end: End,
) -> Result<()> {
    let mut ids = Vec::new();
    for copy in 0..if let End::Acked(copies) = end { copies } else { 1 } {
        ids.push(subscription.publish(message(copy)).await?);
    }

    if let End::Waits(text) = end {
        let says_why = || subscription.problem().is_some_and(|problem| problem.contains(text));
        wait_until(text, says_why)
            .await
            .with_context(|| format!("{:?}", subscription.problem()))?;
    } else {
        subscription.wait_until_empty().await?;
    }

    for id in ids {
        let calls = subscription.calls.for_message(&id);
        let copy = subscription.find_copy(DEAD, &id).await?;
        let reason = copy.as_ref().and_then(|copy| copy.headers.text(names::REJECTION_MESSAGE));

        let is_expected = match end {
            End::Acked(_) => {
                copy.is_none() && matches!(&*calls, [call] if call.result == Ok(Outcome::Ack))
            }
            End::Dead(text) => reason.is_some_and(|reason| reason.contains(text)),
            End::Waits(_) => calls.is_empty(),
        };
        ensure!(is_expected, "calls: {calls:?}, rejected for: {reason:?}");
    }
    Ok(())
}

/// Creates a role with its own schema in a new database, as `docs/guides/sql.md` says.
async fn open_database(server: &Postgres, row: &Row, role: &Role) -> Result<Arc<dyn Database>> {
    let name = row.name.replace(' ', "_");
    let admin_url = server.create_database().await?;
    let setup = format!(
        "CREATE ROLE @role LOGIN PASSWORD 'sesame'; CREATE SCHEMA AUTHORIZATION @role; {}",
        role.setup
    );
    Postgres::connect(&admin_url).await?.batch_execute(&setup.replace("@role", &name)).await?;

    let store_url = format!("postgres://postgres@{}/postgres", server.address());
    Ok(pumphouse_sql::databases(Some(read_url(store_url))).open(DatabaseGrant {
        handler: row.tenant(),
        read_url: read_url(admin_url.replace("postgres@", &format!("{name}:sesame@"))),
        max_connections: role.max_connections,
        allow_store_server: role.allow_store_server,
        transactions: role.transactions,
        // Use a long deadline here. With the row's short one, a busy machine could make the server
        // end healthy transactions.
        deadline: WAIT_TIMEOUT,
    }))
}

fn read_url(url: String) -> ReadUrl {
    Arc::new(move || Ok(url.clone()))
}
