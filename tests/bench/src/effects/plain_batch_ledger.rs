//! A hand-written consumer that does the same as the handler `ledger-batch`. It runs the same SQL
//! as prepared statements, in one transaction for each batch.
//!
//! For each transfer, it also writes a mark, with the message's key and its event. A duplicate
//! message finds the mark, so it moves no money, and only publishes the stored event again.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join;
use parking_lot::Mutex;
use pumphouse_test_brokers::Postgres;
use tokio_postgres::{Client, Statement};

use super::plain::PlainHandler;
use super::plain_ledger::{CREATE_MARKS, Transfer};
use super::queue::{Keyed, Received};

const INSERT_MARKS: &str = "
    INSERT INTO marks SELECT key, now() + interval '1 day', event
    FROM unnest($1::text[], $2::text[]) AS new (key, event)
    ON CONFLICT DO NOTHING RETURNING key";
const READ_MARKS: &str = "SELECT key, event FROM marks WHERE key = ANY($1)";
const LOCK_ACCOUNTS: &str = "SELECT FROM accounts WHERE id = ANY($1) ORDER BY id FOR UPDATE";
const UPDATE_BALANCES: &str = "
    UPDATE accounts SET balance = balance + ($2::bigint[])[array_position($1::bigint[], id)]
    WHERE id = ANY($1::bigint[])";
const INSERT_ENTRIES: &str = "
    INSERT INTO entries (transfer, from_account, to_account, amount)
    SELECT * FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[])";

pub(super) struct PlainBatchLedger {
    idle: Mutex<Vec<Connection>>,
}

impl PlainBatchLedger {
    /// `connections` must be at least the number of batches that can be in progress.
    pub(super) async fn connect(url: &str, connections: usize) -> Result<Self> {
        Postgres::connect(url).await?.batch_execute(CREATE_MARKS).await?;

        let mut idle = Vec::new();
        for _ in 0..connections {
            idle.push(Connection::open(url).await?);
        }
        Ok(Self { idle: Mutex::new(idle) })
    }
}

impl PlainHandler for PlainBatchLedger {
    async fn handle(&self, batch: Vec<Received>) -> Result<Vec<Keyed>> {
        // The map removes duplicates. It also sorts the keys, so that all batches insert their
        // marks in the same order, and can't deadlock.
        let mut transfers = BTreeMap::new();
        for Received { message, .. } in batch {
            transfers.insert(message.key, Transfer::parse(&message.body)?);
        }

        let connection = self.idle.lock().pop().context("no idle connection")?;
        let events = connection.apply(&transfers).await;
        self.idle.lock().push(connection);
        events
    }
}

struct Connection {
    client: Client,
    insert_marks: Statement,
    read_marks: Statement,
    lock_accounts: Statement,
    update_balances: Statement,
    insert_entries: Statement,
}

impl Connection {
    async fn open(url: &str) -> Result<Self> {
        let client = Postgres::connect(url).await?;
        Ok(Self {
            insert_marks: client.prepare(INSERT_MARKS).await?,
            read_marks: client.prepare(READ_MARKS).await?,
            lock_accounts: client.prepare(LOCK_ACCOUNTS).await?,
            update_balances: client.prepare(UPDATE_BALANCES).await?,
            insert_entries: client.prepare(INSERT_ENTRIES).await?,
            client,
        })
    }

    /// Applies the transfers, and returns their events. The map's keys are the idempotency keys.
    async fn apply(&self, transfers: &BTreeMap<String, Transfer>) -> Result<Vec<Keyed>> {
        let client = &self.client;
        let keys = Vec::from_iter(transfers.keys());
        let bodies = Vec::from_iter(transfers.values().map(Transfer::to_json));

        // Send `BEGIN` and the insert together, to save a round trip.
        let insert_marks = async { client.query(&self.insert_marks, &[&keys, &bodies]).await };
        let ((), inserted) = try_join(client.batch_execute("BEGIN"), insert_marks).await?;

        let mut new = Vec::new();
        for row in &inserted {
            new.extend(transfers.get(row.try_get::<_, &str>(0)?));
        }
        self.move_money(&new).await?;

        let mut events = Vec::new();
        if new.len() == transfers.len() {
            events.extend(
                keys.iter().zip(bodies).map(|(&key, body)| Keyed { key: key.clone(), body }),
            );
        } else {
            for row in client.query(&self.read_marks, &[&keys]).await? {
                events.push(Keyed { key: row.try_get(0)?, body: row.try_get(1)? });
            }
        }
        client.batch_execute("COMMIT").await?;
        Ok(events)
    }

    async fn move_money(&self, transfers: &[&Transfer]) -> Result<()> {
        let mut changes = BTreeMap::<i64, i64>::new();
        for Transfer { from, to, amount, .. } in transfers {
            *changes.entry(*from).or_default() -= amount;
            *changes.entry(*to).or_default() += amount;
        }

        let (accounts, changes): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
        let locked = self.client.execute(&self.lock_accounts, &[&accounts]).await?;
        ensure!(locked == accounts.len() as u64, "an account doesn't exist");
        self.client.execute(&self.update_balances, &[&accounts, &changes]).await?;

        let ids = Vec::from_iter(transfers.iter().map(|transfer| &transfer.id));
        let column =
            |field: fn(&Transfer) -> i64| Vec::from_iter(transfers.iter().map(|it| field(it)));
        let (from, to, amounts) =
            (column(|it| it.from), column(|it| it.to), column(|it| it.amount));
        self.client.execute(&self.insert_entries, &[&ids, &from, &to, &amounts]).await?;
        Ok(())
    }
}
