//! Compares a host that runs the example `ledger` with a plain consumer. Each message is a
//! transfer, which changes two balances, adds an entry and publishes an event.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use pumphouse_embedded::EmbeddedQueues;
use pumphouse_runtime::{Brokers, EmbeddedBroker};
use pumphouse_test_brokers::Postgres;
use rand::seq::IndexedRandom;

use super::comparison::{Comparison, turn_size};
use super::host::RunningHost;
use super::network::add_delay;
use super::plain::{Concurrency, PlainConsumer, PlainHandler};
use super::plain_batch_ledger::PlainBatchLedger;
use super::plain_ledger::{PlainLedger, Transfer};
use super::queue::{EmbeddedQueue, Keyed, Queue, Route};
use crate::host::HostSpec;
use crate::options::Options;
use crate::report::Row;

const SCHEMA: &str = include_str!("../../../../guests/examples/ledger/schema.sql");

const TRANSFERS: usize = 1_500;
/// The number of transfers in one measurement with batches. It is larger, because the last batch
/// may be incomplete and wait for `batch.wait`, which would distort a short measurement.
const TRANSFERS_WITH_BATCHES: usize = 5_000;
/// One message in this many repeats an earlier one.
const DUPLICATE_INTERVAL: usize = 50;
/// Enough to keep the connections busy while one batch is published and acknowledged.
const CONCURRENCY: Concurrency = Concurrency { loops: 4, batch_size: 10 };
/// The plain consumer gets as many connections as a host's `max_connections` allows by default.
const CONNECTIONS: usize = 10;

const ACCOUNTS: i64 = 10_000;
/// The accounts that most transfers pay into with `Accounts::Hot`. A transfer locks the account
/// with the lower id first, and so for longer. These ids are spread out to cover both cases.
const HOT_ACCOUNTS: [i64; 3] = [2_500, 5_000, 7_500];
const HOT_SHARE: f64 = 0.9;

/// Returns the number of entries, of different transfers, and of balances that the entries don't
/// explain.
const AUDIT: &str = "
    SELECT count(*), count(DISTINCT transfer), (
        SELECT count(*) FROM (
            SELECT FROM (
                SELECT id, balance FROM accounts
                UNION ALL SELECT from_account, amount FROM entries
                UNION ALL SELECT to_account, -amount FROM entries
            ) AS changes GROUP BY id HAVING sum(balance) != 0
        ) AS wrong
    ) FROM entries";

/// Which accounts the transfers touch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Accounts {
    Even,
    /// Most transfers pay into one of a few accounts.
    Hot,
}

/// Which sides handle a batch in one transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Batches {
    None,
    Host,
    Both,
}

#[derive(Clone, Copy)]
pub(super) struct LedgerComparison {
    pub(super) accounts: Accounts,
    pub(super) batches: Batches,
    /// The delay of the database's replies.
    pub(super) delay: Duration,
}

impl LedgerComparison {
    pub(super) async fn compare(
        self,
        folder: &Path,
        broker: &EmbeddedQueues,
        postgres: &Postgres,
        options: &Options,
    ) -> Result<Vec<Row>> {
        let address = add_delay(&postgres.address(), self.delay).await?;
        let (host_name, plain_name) = (self.database_name("host"), self.database_name("plain"));
        let host_url = create_ledger(&address, &host_name).await?;
        let plain_url = create_ledger(&address, &plain_name).await?;

        fs::write(folder.join("url"), &host_url)?;
        let host = self.start_host(folder, broker, &host_name).await?;
        let route = EmbeddedQueue::route(broker, &plain_name).await?;
        let mut sender = Sender { accounts: self.accounts, transfers: 0 };
        let rows = if self.batches == Batches::Both {
            let plain = PlainBatchLedger::connect(&plain_url, CONCURRENCY.loops).await?;
            self.take_turns(host, route, plain, &mut sender, options).await?
        } else {
            let plain = PlainLedger::connect(&plain_url, CONNECTIONS).await?;
            self.take_turns(host, route, plain, &mut sender, options).await?
        };

        audit(&host_url, sender.transfers).await.context("the host's ledger")?;
        audit(&plain_url, sender.transfers).await.context("the plain consumer's ledger")?;
        Ok(rows)
    }

    /// The start of the labels of this comparison's rows.
    fn name(self) -> String {
        let accounts = if self.accounts == Accounts::Hot { ", hot accounts" } else { "" };
        let batches = match self.batches {
            Batches::None => "",
            Batches::Host => ", batches on the host only",
            Batches::Both => ", batches on both sides",
        };
        format!("ledger{accounts}{batches}")
    }

    fn database_name(self, side: &str) -> String {
        let name = self.name().replace(", ", "_").replace(' ', "_");
        format!("{side}_{name}_{}", self.delay.as_millis())
    }

    async fn start_host(
        self,
        folder: &Path,
        broker: &EmbeddedQueues,
        name: &str,
    ) -> Result<RunningHost<EmbeddedQueue>> {
        let (component, batch) = match self.batches {
            Batches::None => ("ledger.wasm", String::new()),
            Batches::Host | Batches::Both => (
                "ledger_batch.wasm",
                format!("subscriptions.work.batch.size = {}", CONCURRENCY.batch_size),
            ),
        };
        let settings = format!(
            r#"
            tenants.bench.handlers.work.grants.database.url.file = "url"
            subscriptions.work.deduplicate.key = "header:idempotency-key"
            {batch}
            "#
        );

        let route = EmbeddedQueue::route(broker, name).await?;
        let spec = HostSpec {
            folder,
            brokers: Brokers::new().with(EmbeddedBroker::sharing(broker.clone())),
            source: route.input.endpoint(),
            concurrency: CONCURRENCY.total(),
            settings,
        };
        RunningHost::start(spec, component, route).await
    }

    async fn take_turns(
        self,
        host: RunningHost<EmbeddedQueue>,
        route: Route<EmbeddedQueue>,
        handler: impl PlainHandler,
        sender: &mut Sender,
        options: &Options,
    ) -> Result<Vec<Row>> {
        let (name, delay) = (self.name(), self.delay);
        let plain = Arc::new(PlainConsumer { route, handler, concurrency: CONCURRENCY });
        let comparison = Comparison { name, delay, server: Some("database"), host, plain };

        let transfers =
            if self.batches == Batches::None { TRANSFERS } else { TRANSFERS_WITH_BATCHES };
        comparison.run(options, || sender.new_messages(turn_size(options, transfers))).await
    }
}

/// Creates a role with its own database, and fills in the accounts. Returns the database's URL.
async fn create_ledger(address: &str, name: &str) -> Result<String> {
    let admin = Postgres::connect(&format!("postgres://postgres@{address}/postgres")).await?;
    admin.batch_execute(&format!("CREATE ROLE {name} LOGIN PASSWORD 'bench'")).await?;
    admin.batch_execute(&format!("CREATE DATABASE {name} OWNER {name}")).await?;

    // The plain consumer has no TLS, so the host must not use it either.
    let url = format!("postgres://{name}:bench@{address}/{name}?sslmode=disable");
    let fill = format!("INSERT INTO accounts SELECT generate_series(1, {ACCOUNTS})");
    let client = Postgres::connect(&url).await?;
    client.batch_execute(&format!("{SCHEMA} {fill}; ANALYZE accounts")).await?;
    Ok(url)
}

async fn audit(url: &str, transfers: i64) -> Result<()> {
    let row = Postgres::connect(url).await?.query_one(AUDIT, &[]).await?;
    let (entries, different, wrong): (i64, i64, i64) =
        (row.try_get(0)?, row.try_get(1)?, row.try_get(2)?);

    ensure!(
        entries == transfers && different == transfers,
        "{entries} entries for {different} of {transfers} transfers"
    );
    ensure!(wrong == 0, "{wrong} balances don't match the entries");
    Ok(())
}

struct Sender {
    accounts: Accounts,
    /// The number of different transfers so far.
    transfers: i64,
}

impl Sender {
    fn new_messages(&mut self, count: usize) -> Vec<Keyed> {
        let mut messages = Vec::<Keyed>::with_capacity(count);
        for number in 1..=count {
            let earlier = messages.choose(&mut rand::rng());
            let duplicate = earlier.filter(|_| number % DUPLICATE_INTERVAL == 0).cloned();
            messages.push(duplicate.unwrap_or_else(|| self.new_transfer()));
        }
        messages
    }

    fn new_transfer(&mut self) -> Keyed {
        self.transfers += 1;
        let any_account = || rand::random_range(1..=ACCOUNTS);
        let is_hot = self.accounts == Accounts::Hot && rand::random_bool(HOT_SHARE);
        let hot_account = HOT_ACCOUNTS.choose(&mut rand::rng()).copied().filter(|_| is_hot);

        let transfer = Transfer {
            id: format!("{:032x}", rand::random::<u128>()),
            from: any_account(),
            to: hot_account.unwrap_or_else(any_account),
            amount: rand::random_range(1..100_000),
        };
        Keyed { body: transfer.to_json(), key: transfer.id }
    }
}
