//! The statements that change or end an open transaction. They reach the server only with manual
//! transactions.

use pumphouse_contract::ports::QueryResult;

use super::{Runner, done};
use crate::errors::{FAILED_TRANSACTION, NO_TRANSACTION, Result, SYNTAX, error};
use crate::settings::{ISOLATION, ROLE};
use crate::state::{Autocommit, CallState};
use crate::statement::{Kind, Modes};
use crate::transaction::{Progress, Transaction, Until};

const COMMIT_AFTER_FAILURE: &str = "can't commit after a failed statement, so the transaction's \
    changes were rolled back; to go on after an error, put that statement into a nested transaction";

impl Runner<'_> {
    /// Runs a statement about modes or savepoints.
    pub(super) async fn control(
        &mut self,
        transaction: &mut Transaction,
        kind: Kind,
        text: &str,
    ) -> Result<QueryResult> {
        let number = transaction.number;
        let index = match &kind {
            Kind::Begin(_) | Kind::SetTransaction(_) => Ok(0),
            Kind::Invalid => Err(error(SYNTAX, "expected the name of one savepoint")),
            _ if transaction.until == Until::EndOfRequest => {
                Err(error(NO_TRANSACTION, "savepoints need a transaction; run BEGIN first"))
            }
            Kind::Release(name) | Kind::RollBackTo(name) => transaction.find_savepoint(name),
            _ => Ok(0),
        };
        let index = index.inspect_err(|_| transaction.has_failed = true)?;

        if self.server.is_manual() {
            // In a failed transaction, the server takes nothing before the rollback.
            if !transaction.has_failed {
                self.prepare(transaction).await?;
            }
            self.server.execute(text).await.inspect_err(|_| transaction.has_failed = true)?;
        }

        Ok(done(match kind {
            Kind::Begin(modes) => {
                self.set_modes(transaction, modes).await?;
                if transaction.until == Until::EndOfRequest {
                    transaction.until = Until::Commit;
                }
                "BEGIN"
            }
            Kind::SetTransaction(modes) => {
                self.set_modes(transaction, modes).await?;
                "SET"
            }
            Kind::Savepoint(name) => {
                transaction.add_savepoint(name);
                self.call.savepoints.add_point(number);
                "SAVEPOINT"
            }
            Kind::Release(_) => {
                transaction.keep_savepoints(index);
                self.call.savepoints.keep_points(number, index);
                "RELEASE"
            }
            _ => {
                transaction.roll_back_to(index);
                self.call.savepoints.keep_points(number, index + 1);
                self.undo(number).await?;
                "ROLLBACK"
            }
        }))
    }

    pub(super) async fn set_modes(
        &mut self,
        transaction: &mut Transaction,
        modes: Modes,
    ) -> Result<()> {
        let progress = &mut transaction.progress;
        if self.server.is_manual() {
            // If the transaction began again, it would lack these modes.
            progress.effect.holds |= modes != Modes::default();
        } else if let Some(level) = &modes.isolation {
            self.check_setting(ISOLATION, level).await?;
        }
        progress.is_read_only = modes.is_read_only.unwrap_or(progress.is_read_only);
        Ok(())
    }

    /// Runs `COMMIT` or `ROLLBACK`.
    pub(super) async fn end(
        &mut self,
        text: &str,
        commits: bool,
        chains: bool,
    ) -> Result<QueryResult> {
        let Some(mut transaction) = self.transaction.take() else {
            return Ok(done(if commits { "COMMIT" } else { "ROLLBACK" }));
        };
        let (begin, is_read_only) = (transaction.begin.clone(), transaction.progress.is_read_only);
        let is_on_server = self.call.turns.is_on_server(self.server, &transaction);
        // A script's `COMMIT` is the program's own, even without a `BEGIN`.
        transaction.until = Until::Commit;

        let result = if commits && !transaction.has_failed {
            self.commit(transaction, text).await?
        } else {
            // The server answers a commit after a failure by rolling back, which programs rarely
            // notice. So that is an error if it loses changes.
            let result =
                self.roll_back(transaction, if commits { "ROLLBACK" } else { text }).await?;
            if commits && result.row_count > 0 {
                return Err(error(FAILED_TRANSACTION, COMMIT_AFTER_FAILURE));
            }
            result
        };

        if chains {
            let mut next = self.open(true, begin.as_deref()).await?;
            next.progress.is_read_only = is_read_only;
            if is_on_server {
                self.call.turns.pass_to(&next);
            }
            self.transaction = Some(next);
        }
        Ok(result)
    }

    pub(super) async fn commit(
        &mut self,
        transaction: Transaction,
        text: &str,
    ) -> Result<QueryResult> {
        let committed = self.try_commit(&transaction, text).await;
        self.call.savepoints.end(transaction.number);
        committed.inspect_err(|_| self.call.settings.forget_all())?;

        let settings = &transaction.progress.settings;
        self.connection.settings.clear();
        if !settings.is_empty() {
            self.connection.settings = serde_json::json!(settings).to_string();
        }
        Ok(done("COMMIT"))
    }

    async fn try_commit(&mut self, transaction: &Transaction, text: &str) -> Result<()> {
        let Progress { effect, local, .. } = &transaction.progress;
        if self.server.is_manual() {
            local.keys().for_each(|name| self.call.settings.forget(name));
            if self.call.turns.is_on_server(self.server, transaction) {
                self.server.execute(text).await?;
            }
            return Ok(());
        }

        self.call.has_leftovers |= effect.lingers;
        let is_own = transaction.until != Until::EndOfRequest
            || self.connection.autocommit == Autocommit::Requested;
        if is_own && !self.call.has_own_commit {
            self.call.has_own_commit = self.has_changes(transaction).await?;
        }

        // Other local settings stay until the next statement, so that deferred triggers see them.
        // But the host's own statements at the end of the call need the handler's role.
        if local.contains_key(ROLE) {
            let mut progress = transaction.progress.clone();
            progress.local.remove(ROLE);
            self.prepare(&Transaction::new(transaction.number, transaction.until, None, progress))
                .await?;
        }
        Ok(())
    }

    /// The result's `row_count` is 1 if that has undone changes.
    pub(super) async fn roll_back(
        &mut self,
        transaction: Transaction,
        text: &str,
    ) -> Result<QueryResult> {
        let number = transaction.number;
        let has_changes =
            transaction.progress.effect.changes || self.call.savepoints.has_changes(number);

        let mut undone = Ok(());
        if self.server.is_manual() && self.call.turns.is_on_server(self.server, &transaction) {
            undone = self.server.execute(text).await.map(drop);
        }
        self.call.savepoints.keep_points(number, 0);
        let undone = undone.and(self.undo(number).await);
        self.call.savepoints.end(number);
        undone.and(Ok(QueryResult { row_count: has_changes.into(), ..done("ROLLBACK") }))
    }

    /// A server undoes a transaction's work since its last savepoint as soon as a statement fails,
    /// and not only at the rollback. So other connections must no longer meet that work.
    pub(super) async fn undo_failed_others(&mut self) -> Result<()> {
        if self.server.is_manual() {
            return Ok(());
        }
        let failed = self.call.transactions.values().filter(|it| it.has_failed);
        for number in Vec::from_iter(failed.map(|it| it.number)) {
            self.undo(number).await?;
        }
        Ok(())
    }

    /// Undoes the transaction's work since its last savepoint. Few programs check whether a
    /// rollback has worked, so an error fails the call.
    async fn undo(&mut self, transaction: u64) -> Result<()> {
        let CallState { savepoints, settings, .. } = &mut *self.call;
        if self.server.is_manual() {
            settings.forget_all();
            return Ok(());
        }
        let undone = savepoints.roll_back(self.server, settings, transaction).await;
        undone.map_err(|error| self.call.fail(error))
    }
}
