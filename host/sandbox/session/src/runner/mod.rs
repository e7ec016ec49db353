//! Runs the statements of one connection, and begins its transactions.

mod control;
mod query;

use pumphouse_contract::ports::{Parameter, QueryResult};

use crate::addresses::Addresses;
use crate::errors::{ACTIVE_TRANSACTION, FAILED_TRANSACTION, LIMIT_EXCEEDED, Result, error};
use crate::functions::Functions;
use crate::server::Server;
use crate::settings::{self, Settings};
use crate::state::{Autocommit, CallState, Connection};
use crate::statement::{Kind, classify};
use crate::syntax::split_script;
use crate::transaction::{Progress, Transaction, Until};

// These limits bound memory that doesn't count as the handler's.
const MAX_TRANSACTIONS: usize = 1_000;
const MAX_TRANSACTIONS_BYTES: usize = 8 << 20;
const MAX_CONNECTION_BYTES: usize = 1 << 20;
const MAX_SCRIPT_RESULT_BYTES: usize = 10 << 20;

const TOO_MANY: &str = "the call has too many open transactions, savepoints or settings; commit, \
    or release savepoints";
const SCRIPT_TOO_LARGE: &str = "the script's results exceed 10 MiB; run its statements separately";
const HAS_FAILED: &str =
    "current transaction is aborted, because one of its statements failed; roll it back";
const NESTED_BEGIN: &str =
    "BEGIN inside a transaction; give each concurrent transaction its own connection";

pub(crate) struct Runner<'a> {
    server: Server<'a>,
    addresses: &'a Addresses,
    functions: &'a mut Functions,
    call: &'a mut CallState,
    connection: &'a mut Connection,
    defaults: Settings,
    /// The connection's open transaction. Meanwhile, `call` has only those of the others.
    transaction: Option<Transaction>,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(
        server: Server<'a>,
        addresses: &'a Addresses,
        functions: &'a mut Functions,
        call: &'a mut CallState,
        connection: &'a mut Connection,
    ) -> Self {
        let transaction = call.transactions.remove(&connection.id);
        let defaults = settings::parse_options(&connection.options);
        Self { server, addresses, functions, call, connection, defaults, transaction }
    }

    pub(crate) async fn run(
        mut self,
        text: &str,
        parameters: Vec<Parameter>,
        is_script: bool,
    ) -> Result<Vec<QueryResult>> {
        let mut results = self.run_all(text, parameters, is_script).await;

        // As on a server, the statements of one request succeed or fail together.
        if let Some(transaction) = self.transaction.take_if(|it| it.until == Until::EndOfRequest) {
            let ended = match results {
                Ok(_) => self.commit(transaction, "COMMIT").await,
                Err(_) => self.roll_back(transaction, "ROLLBACK").await,
            };
            results = results.and_then(|results| ended.and(Ok(results)));
        }
        self.call.transactions.extend(self.transaction.map(|it| (self.connection.id, it)));
        results
    }

    async fn run_all(
        &mut self,
        text: &str,
        parameters: Vec<Parameter>,
        is_script: bool,
    ) -> Result<Vec<QueryResult>> {
        self.undo_failed_others().await?;
        if !is_script || !parameters.is_empty() {
            return Ok(vec![self.run_one(text, parameters, false).await?]);
        }

        let has_several = text.contains(';') && split_script(text).nth(1).is_some();
        let (mut results, mut bytes) = (Vec::new(), 0);
        for statement in split_script(text) {
            if bytes > MAX_SCRIPT_RESULT_BYTES {
                return Err(self.call.fail(error(LIMIT_EXCEEDED, SCRIPT_TOO_LARGE)));
            }
            let result = self.run_one(statement, Vec::new(), has_several).await?;
            bytes += size_of_result(&result);
            results.push(result);
        }
        Ok(results)
    }

    async fn run_one(
        &mut self,
        text: &str,
        parameters: Vec<Parameter>,
        is_in_script: bool,
    ) -> Result<QueryResult> {
        let kind = classify(text, &parameters);
        if let Kind::End { commits, chains } = kind {
            return self.end(text, commits, chains).await;
        }

        let mut transaction = match self.transaction.take() {
            Some(open) if self.is_nested_begin(&open, &kind) => {
                self.transaction = Some(open);
                return Err(self.call.fail(error(ACTIVE_TRANSACTION, NESTED_BEGIN)));
            }
            Some(open) => open,
            None if matches!(kind, Kind::Begin(_)) => return self.begin(text, kind).await,
            None => self.open(false, is_in_script.then_some("BEGIN")).await?,
        };
        let result = self.run_in(&mut transaction, kind, text, parameters).await;
        self.transaction = Some(transaction);
        result
    }

    /// The server would only warn. But if a driver doesn't begin transactions itself, a second
    /// `BEGIN` usually comes from concurrent code, to which a real pool gives another connection.
    fn is_nested_begin(&self, open: &Transaction, kind: &Kind) -> bool {
        matches!(kind, Kind::Begin(_))
            && open.until == Until::Commit
            && self.connection.autocommit == Autocommit::ByDefault
    }

    async fn open(&mut self, is_explicit: bool, begin: Option<&str>) -> Result<Transaction> {
        let Connection { server, database, options, settings, autocommit, .. } = &*self.connection;
        if server.len() + database.len() + options.len() + settings.len() > MAX_CONNECTION_BYTES {
            return Err(error(
                LIMIT_EXCEEDED,
                "the connection's settings exceed 1 MiB; open another",
            ));
        }
        self.addresses.add(server, database).map_err(|error| self.call.fail(error))?;
        let (until, begin) = match autocommit {
            Autocommit::Off => (Until::Ack, begin.or(Some("BEGIN"))),
            _ if is_explicit => (Until::Commit, begin),
            _ => (Until::EndOfRequest, begin),
        };

        let settings = serde_json::from_str(settings).unwrap_or_default();
        let mut progress = Progress { settings, ..Progress::default() };
        for (name, value) in progress.effective(&self.defaults) {
            self.check_setting(&name, &value).await?;
            progress.is_read_only |= name == settings::READ_ONLY && settings::is_on(&value);
        }

        self.call.last_number += 1;
        let number = self.call.last_number;
        self.call.savepoints.begin(number, until != Until::Ack && begin.is_some());
        Ok(Transaction::new(number, until, begin.map(str::to_owned), progress))
    }

    /// A `BEGIN` that fails leaves the connection without a transaction.
    async fn begin(&mut self, text: &str, kind: Kind) -> Result<QueryResult> {
        let mut transaction = self.open(true, Some(text)).await?;
        let result = match kind {
            Kind::Begin(modes) if !self.server.is_manual() => {
                self.set_modes(&mut transaction, modes).await
            }
            _ => self.prepare(&transaction).await.map(drop),
        };
        match result.and_then(|()| self.check_limits(&transaction)) {
            Ok(()) => self.transaction = Some(transaction),
            Err(error) => return self.roll_back(transaction, "ROLLBACK").await.and(Err(error)),
        }
        Ok(done("BEGIN"))
    }

    async fn run_in(
        &mut self,
        transaction: &mut Transaction,
        kind: Kind,
        text: &str,
        parameters: Vec<Parameter>,
    ) -> Result<QueryResult> {
        if transaction.has_failed && !matches!(kind, Kind::RollBackTo(_)) {
            return Err(error(FAILED_TRANSACTION, HAS_FAILED));
        }
        self.check_limits(transaction)?;
        let Kind::Other(effect, changes) = kind else {
            return self.control(transaction, kind, text).await;
        };

        let result = self.query(transaction, effect, text, parameters).await?;
        let called = self.functions.called_by(self.server, text).await?;
        transaction.progress.effect.lingers |= called.has_unknown_change;

        let changes = called.changes.into_iter().chain(changes);
        for change in changes.filter(|change| settings::is_kept(&change.name)) {
            self.record_setting(transaction, change).await?;
        }
        Ok(result)
    }

    fn check_limits(&self, own: &Transaction) -> Result<()> {
        let others = &self.call.transactions;
        let bytes = own.size() + others.values().map(Transaction::size).sum::<usize>();
        if others.len() >= MAX_TRANSACTIONS || bytes > MAX_TRANSACTIONS_BYTES {
            return Err(error(LIMIT_EXCEEDED, TOO_MANY));
        }
        Ok(())
    }
}

fn done(command: &str) -> QueryResult {
    QueryResult { command: command.to_owned(), ..QueryResult::default() }
}

fn size_of_result(result: &QueryResult) -> usize {
    let values = result.rows.iter().flatten();
    let values = values.map(|it| size_of_val(it) + it.as_ref().map_or(0, String::len));
    size_of_val(result) + values.sum::<usize>()
}
