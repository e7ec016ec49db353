//! A hand-written consumer that does the same as the example `ledger`. It runs the same SQL as
//! prepared statements, in one transaction for each message.
//!
//! It also writes a mark, with the message's key and its event. A duplicate message finds the mark,
//! so it moves no money, and only publishes the stored event again.

use anyhow::{Context, Result, ensure};
use futures_util::future::{try_join, try_join_all};
use parking_lot::Mutex;
use pumphouse_test_brokers::Postgres;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Statement};

use super::plain::PlainHandler;
use super::queue::{Keyed, Received};

pub(super) const CREATE_MARKS: &str = r#"
    CREATE TABLE marks (key text COLLATE "C" PRIMARY KEY, expires_at timestamptz, event text);
    CREATE INDEX ON marks (expires_at)"#;

/// Unlike a host, this consumer knows the event before it handles the message. So it writes the
/// mark with one statement, and needn't add the event later.
const INSERT_MARK: &str =
    "INSERT INTO marks VALUES ($1, now() + interval '1 day', $2) ON CONFLICT DO NOTHING";
const READ_MARK: &str = "SELECT event FROM marks WHERE key = $1";
const UPDATE_BALANCE: &str = "UPDATE accounts SET balance = balance + $1 WHERE id = $2";
const INSERT_ENTRY: &str =
    "INSERT INTO entries (transfer, from_account, to_account, amount) VALUES ($1, $2, $3, $4)";

#[derive(Deserialize)]
pub(super) struct Transfer {
    pub(super) id: String,
    pub(super) from: i64,
    pub(super) to: i64,
    pub(super) amount: i64,
}

impl Transfer {
    pub(super) fn parse(body: &str) -> Result<Self> {
        let transfer: Self = serde_json::from_str(body)?;
        ensure!(transfer.amount > 0, "transfer {} has no positive amount", transfer.id);
        Ok(transfer)
    }

    /// The same text as the example's event.
    pub(super) fn to_json(&self) -> String {
        let Self { id, from, to, amount } = self;
        format!(r#"{{"id":"{id}","from":{from},"to":{to},"amount":{amount}}}"#)
    }
}

pub(super) struct PlainLedger {
    idle: Mutex<Vec<Connection>>,
    /// One for each idle connection.
    permits: Semaphore,
}

impl PlainLedger {
    pub(super) async fn connect(url: &str, connections: usize) -> Result<Self> {
        Postgres::connect(url).await?.batch_execute(CREATE_MARKS).await?;

        let mut idle = Vec::new();
        for _ in 0..connections {
            idle.push(Connection::open(url).await?);
        }
        Ok(Self { idle: Mutex::new(idle), permits: Semaphore::new(connections) })
    }

    async fn handle_message(&self, received: Received) -> Result<Keyed> {
        let Keyed { key, body } = received.message;
        let transfer = Transfer::parse(&body)?;

        let _permit = self.permits.acquire().await?;
        let connection = self.idle.lock().pop().context("no idle connection")?;
        let event = connection.apply_with_retries(&key, &transfer).await;
        self.idle.lock().push(connection);
        Ok(Keyed { key, body: event? })
    }
}

impl PlainHandler for PlainLedger {
    async fn handle(&self, batch: Vec<Received>) -> Result<Vec<Keyed>> {
        try_join_all(Vec::from_iter(batch.into_iter().map(|it| self.handle_message(it)))).await
    }
}

struct Connection {
    client: Client,
    insert_mark: Statement,
    read_mark: Statement,
    update_balance: Statement,
    insert_entry: Statement,
}

impl Connection {
    async fn open(url: &str) -> Result<Self> {
        let client = Postgres::connect(url).await?;
        Ok(Self {
            insert_mark: client.prepare(INSERT_MARK).await?,
            read_mark: client.prepare(READ_MARK).await?,
            update_balance: client.prepare(UPDATE_BALANCE).await?,
            insert_entry: client.prepare(INSERT_ENTRY).await?,
            client,
        })
    }

    /// Applies the transfer, and tries again after a deadlock. Returns the event to publish.
    async fn apply_with_retries(&self, key: &str, transfer: &Transfer) -> Result<String> {
        loop {
            let error = match self.apply(key, transfer).await {
                Ok(event) => return Ok(event),
                Err(error) => error,
            };

            self.client.batch_execute("ROLLBACK").await?;
            let code = error.downcast_ref().and_then(tokio_postgres::Error::code);
            if code != Some(&SqlState::T_R_DEADLOCK_DETECTED) {
                return Err(error);
            }
        }
    }

    async fn apply(&self, key: &str, transfer: &Transfer) -> Result<String> {
        let (client, mut event) = (&self.client, transfer.to_json());

        // Send `BEGIN` and the insert together, to save a round trip.
        let insert_mark = async { client.execute(&self.insert_mark, &[&key, &event]).await };
        let ((), inserted) = try_join(client.batch_execute("BEGIN"), insert_mark).await?;

        if inserted == 0 {
            event = client.query_one(&self.read_mark, &[&key]).await?.try_get(0)?;
        } else {
            self.move_money(transfer).await?;
        }
        client.batch_execute("COMMIT").await?;
        Ok(event)
    }

    async fn move_money(&self, Transfer { id, from, to, amount }: &Transfer) -> Result<()> {
        let mut changes = [(*from, -amount), (*to, *amount)];
        // Lock the accounts in the order of their ids, to avoid deadlocks.
        changes.sort_unstable();
        for (account, change) in changes {
            let updated = self.client.execute(&self.update_balance, &[&change, &account]).await?;
            ensure!(updated == 1, "account {account} doesn't exist");
        }

        self.client.execute(&self.insert_entry, &[id, from, to, amount]).await?;
        Ok(())
    }
}
