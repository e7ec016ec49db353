//! Lets the connections take turns with real transactions, for
//! `grants.database.transactions = "manual"`.
//!
//! Drivers begin a transaction even to read, and many programs never end it. If ending such a
//! transaction makes no difference, we end it to let another connection run, and begin it again
//! before its next statement.

use std::collections::BTreeMap;

use crate::errors::{NOT_SUPPORTED, Result, error};
use crate::server::Server;
use crate::settings::{ServerSettings, Settings};
use crate::transaction::Transaction;

const HAS_ONLY_READ: &str = "SELECT pg_catalog.pg_current_xact_id_if_assigned() IS NULL
    AND pg_catalog.current_setting('transaction_isolation') = 'read committed'";

const BUSY: &str = "another connection has an open transaction, and a call can have only one at a \
    time; use that connection, or end its transaction first";

#[derive(Default)]
pub(crate) struct Turns {
    /// The number of the transaction that has last begun on the server.
    last: u64,
}

impl Turns {
    pub(crate) fn is_on_server(&self, server: Server<'_>, transaction: &Transaction) -> bool {
        self.last == transaction.number && !server.is_idle()
    }

    /// Records that `AND CHAIN` has begun this transaction.
    pub(crate) fn pass_to(&mut self, transaction: &Transaction) {
        self.last = transaction.number;
    }

    /// Makes the server ready for a statement of this transaction.
    pub(crate) async fn take(
        &mut self,
        server: Server<'_>,
        (settings, wanted): (&mut ServerSettings, &Settings),
        transaction: &Transaction,
        others: &BTreeMap<u32, Transaction>,
    ) -> Result<()> {
        if !server.is_idle() && self.last != transaction.number {
            let other = others.values().find(|other| other.number == self.last);
            if !can_interrupt(server, other).await? {
                return Err(error(NOT_SUPPORTED, BUSY));
            }
            server.execute("ROLLBACK").await?;
            settings.forget_all();
        }

        // The settings come first, because some are the defaults for `BEGIN`.
        settings.apply(server, wanted).await?;
        if let Some(begin) = &transaction.begin
            && server.is_idle()
        {
            server.execute(begin).await?;
            self.last = transaction.number;
        }
        Ok(())
    }
}

async fn can_interrupt(server: Server<'_>, transaction: Option<&Transaction>) -> Result<bool> {
    let Some(transaction) = transaction.filter(|it| !it.has_savepoints()) else { return Ok(false) };
    if transaction.has_failed {
        return Ok(true);
    }
    let effect = transaction.progress.effect;
    if effect.changes || effect.holds || effect.lingers {
        return Ok(false);
    }
    Ok(server.ask(HAS_ONLY_READ, Vec::new()).await?.as_deref() == Some("t"))
}
