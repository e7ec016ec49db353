//! The rules for connections, transactions and savepoints, for the database drivers of Python,
//! JavaScript and Go. This crate runs in a worker, so it protects a handler from wrong results, but
//! doesn't protect the host from a handler.
//!
//! A program believes that it has several *connections*, each with its own transaction and
//! settings. A call has only one connection to the *server*, and by default one transaction. The
//! [`Session`] makes each statement have the effect that it would have on a separate connection,
//! or fails with advice.
//!
//! Start at `runner`, which takes a connection's statements through these modules:
//!
//! - `syntax` and `statement` find out what a statement does, and `functions` what those do that it
//!   calls.
//! - `addresses` notices connections that are meant for different databases.
//! - `settings` gives the server the settings of the connection that runs.
//! - `savepoints` builds the connections' transactions from savepoints, and `visibility` notices if
//!   one of them reads another's uncommitted changes, or passes its locks. With manual transactions, `manual` lets the
//!   connections take turns instead.

mod addresses;
mod errors;
mod functions;
mod manual;
mod runner;
mod savepoints;
mod server;
mod settings;
mod state;
mod statement;
mod syntax;
mod transaction;
mod visibility;

use pumphouse_contract::ports::{Parameter, QueryResult, Queryable, SqlError, TransactionStatus};

pub use crate::addresses::Addresses;
use crate::functions::Functions;
use crate::runner::Runner;
use crate::server::Server;
use crate::state::CallState;
pub use crate::state::{Autocommit, Connection};
pub use crate::syntax::split_script;

/// The connections of one instance of a handler.
pub struct Session {
    addresses: Addresses,
    functions: Functions,
    call: CallState,
}

/// One or more statements.
pub struct Request<'a> {
    /// The SQL, with `$1`, `$2` and so on for the parameters.
    pub text: &'a str,
    /// Only a single statement can have them.
    pub parameters: Vec<Parameter>,
    /// Whether semicolons in `text` separate statements.
    pub is_script: bool,
}

impl Session {
    /// `addresses` are those of the handler's version.
    #[must_use]
    pub fn new(addresses: Addresses) -> Self {
        Self { addresses, functions: Functions::new(), call: CallState::default() }
    }

    /// Runs statements until one fails, and returns a result for each. Updates the connection's
    /// `settings`, even after an error.
    ///
    /// # Errors
    /// The server has refused a statement, or its effect would differ from that on a separate
    /// connection.
    pub async fn run(
        &mut self,
        server: &dyn Queryable,
        connection: &mut Connection,
        request: Request<'_>,
    ) -> Result<Vec<QueryResult>, Box<SqlError>> {
        let Self { addresses, functions, call } = self;
        let runner = Runner::new(Server(server), addresses, functions, call, connection);
        runner.run(request.text, request.parameters, request.is_script).await
    }

    /// The status of the connection with this id. Never `PerCall`.
    #[must_use]
    pub fn status(&self, connection: u32) -> TransactionStatus {
        match self.call.transactions.get(&connection) {
            Some(transaction) if transaction.has_failed => TransactionStatus::Failed,
            Some(_) => TransactionStatus::Open,
            None => TransactionStatus::Idle,
        }
    }

    /// Whether the program has committed changes in this call, which in fact last only if the host
    /// commits the call's transaction.
    #[must_use]
    pub fn has_own_commit(&self) -> bool {
        self.call.has_own_commit
    }

    /// Whether a transaction is open, so that an ack needs [`Self::check_ack`].
    #[must_use]
    pub fn has_open_transaction(&self) -> bool {
        !self.call.transactions.is_empty()
    }

    /// Sets [`Self::failure`] if an ack would commit changes that the program hasn't committed.
    pub async fn check_ack(&mut self, server: &dyn Queryable) {
        if let Err(error) = self.call.check_open_transactions(Server(server)).await {
            self.call.fail(error);
        }
    }

    /// Why the call must not be committed, even if the program has caught the error.
    #[must_use]
    pub fn failure(&self) -> Option<&SqlError> {
        self.call.failure.as_deref()
    }

    /// Forgets the call's transactions.
    pub fn end_call(&mut self) {
        self.call = CallState::default();
    }
}
