//! What a driver knows about a connection, and what the session knows about one call.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_contract::ports::SqlError;

use crate::errors::{ACTIVE_TRANSACTION, Result, error};
use crate::manual::Turns;
use crate::savepoints::Savepoints;
use crate::server::Server;
use crate::settings::ServerSettings;
use crate::transaction::{Transaction, Until};

const LEFT_OPEN: &str = "the handler answered inside a transaction, so its changes are rolled \
    back; commit before the handler returns";

/// A program's connection. Its driver keeps it, because it may outlive many calls.
pub struct Connection {
    /// Unique in the instance.
    pub id: u32,
    /// The server that the program has named, in any form. May be empty.
    pub server: String,
    /// The database that the program has named. May be empty.
    pub database: String,
    /// Its default settings, in the form of libpq's `options`.
    pub options: String,
    /// The settings that its statements have changed, in the session's own form. Empty at first.
    pub settings: String,
    /// What happens to a statement outside of a transaction.
    pub autocommit: Autocommit,
}

/// What happens to a statement outside of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Autocommit {
    /// It is a plain part of the call's transaction, so its failure fails the call.
    ByDefault,
    /// It is a transaction, which counts as the program's own commit.
    Requested,
    /// It begins a transaction. If the program doesn't end that, the handler's ack commits it.
    Off,
}

/// The connections that may have taken a value from a sequence.
#[derive(Default)]
pub(crate) struct Writers {
    last: Option<u32>,
    overtaken: BTreeSet<u32>,
}

impl Writers {
    pub(crate) fn add(&mut self, connection: u32) {
        self.overtaken.extend(self.last.replace(connection).filter(|last| *last != connection));
    }

    /// Whether another connection has written since this one first did.
    pub(crate) fn is_overtaken(&self, connection: u32) -> bool {
        self.overtaken.contains(&connection)
    }
}

#[derive(Default)]
pub(crate) struct CallState {
    /// The open ones, by the id of their connection.
    pub(crate) transactions: BTreeMap<u32, Transaction>,
    pub(crate) last_number: u64,
    pub(crate) savepoints: Savepoints,
    pub(crate) turns: Turns,
    pub(crate) settings: ServerSettings,
    pub(crate) writers: Writers,
    /// The isolation level of the call's transaction, once we have asked for it.
    pub(crate) isolation: Option<String>,
    /// Whether a committed transaction has left something that should have ended with it.
    pub(crate) has_leftovers: bool,
    pub(crate) has_own_commit: bool,
    pub(crate) failure: Option<Box<SqlError>>,
}

impl CallState {
    /// Keeps the call from being committed. Returns the error.
    pub(crate) fn fail(&mut self, error: Box<SqlError>) -> Box<SqlError> {
        self.failure.get_or_insert_with(|| error.clone());
        error
    }

    /// With manual transactions, the host checks this itself.
    pub(crate) async fn check_open_transactions(&mut self, server: Server<'_>) -> Result<()> {
        let must_end = |it: &&Transaction| it.until != Until::Ack || it.has_failed;
        if server.is_manual() || !self.transactions.values().any(|it| must_end(&it)) {
            return Ok(());
        }

        self.savepoints.resolve(server).await?;
        let mut unfinished = self.transactions.values().filter(must_end);
        if unfinished.any(|it| it.progress.effect.changes || self.savepoints.has_changes(it.number))
        {
            return Err(error(ACTIVE_TRANSACTION, LEFT_OPEN));
        }
        Ok(())
    }
}
