//! Sends a statement to the server, and records what it has done to rows and settings.

use pumphouse_contract::ports::{Parameter, QueryResult};

use super::Runner;
use crate::errors::{NOT_SUPPORTED, Result, error};
use crate::settings::{self, ISOLATION, ROLE};
use crate::state::{Autocommit, CallState};
use crate::statement::{Effect, SettingChange};
use crate::transaction::{Progress, Transaction, Until};

const LEFTOVERS: &str = "an earlier transaction has used ON COMMIT, or set_config() with a computed \
    name, whose effect lasts until the call ends; name the setting in a parameter, drop the table \
    yourself, or set `grants.database.transactions = \"manual\"`";
const LAST_VALUE: &str = "currval() or lastval() could return the value that another connection has \
    got meanwhile; all connections share one session, so use INSERT … RETURNING";
const LOCKS: &str = "two connections take locks in open transactions, and neither would wait for the \
    other; all connections share one transaction, so commit the first before the second locks";

impl Runner<'_> {
    /// Makes the server ready for a statement of the transaction. Returns whether that statement
    /// runs in a segment.
    pub(super) async fn prepare(&mut self, transaction: &Transaction) -> Result<bool> {
        let CallState { transactions, savepoints, turns, settings, .. } = &mut *self.call;
        let wanted = transaction.progress.effective(&self.defaults);
        if self.server.is_manual() {
            turns.take(self.server, (settings, &wanted), transaction, transactions).await?;
            return Ok(false);
        }

        // A savepoint for every statement would slow the server down.
        let needs_segment = transaction.begin.is_some()
            || self.connection.autocommit != Autocommit::ByDefault
            || transaction.progress.is_read_only
            || self.addresses.has_several_servers()
            || savepoints.has_open_segments();
        if needs_segment {
            savepoints.enter(self.server, settings, transaction.number).await?;
        } else {
            savepoints.skip_segment();
        }

        let applied = settings.apply(self.server, &wanted).await;
        applied.inspect_err(|_| savepoints.record_failure(needs_segment))?;
        Ok(needs_segment)
    }

    /// Sends a statement to the server.
    pub(super) async fn query(
        &mut self,
        transaction: &mut Transaction,
        effect: Effect,
        text: &str,
        parameters: Vec<Parameter>,
    ) -> Result<QueryResult> {
        let is_imitated = !self.server.is_manual();
        let is_read_only = is_imitated && transaction.progress.is_read_only;
        if effect.reads_last_value && self.call.writers.is_overtaken(self.connection.id) {
            return Err(self.call.fail(error(NOT_SUPPORTED, LAST_VALUE)));
        } else if is_imitated && let Some(problem) = self.find_interference(effect) {
            return Err(self.call.fail(error(NOT_SUPPORTED, problem)));
        } else if effect.changes && !is_read_only {
            self.add_write()?;
        }

        if effect.changes || effect.may_change {
            self.call.writers.add(self.connection.id);
        }

        // With manual transactions, a connection that must wait for its turn can try again.
        let prepared = self.prepare(transaction).await;
        let has_segment = prepared.inspect_err(|_| transaction.has_failed = is_imitated)?;
        let result = if is_read_only {
            self.server.query_read_only(text, parameters).await
        } else {
            self.server.query(text, parameters).await
        };
        let result = result.inspect_err(|_| {
            transaction.has_failed = true;
            self.call.savepoints.record_failure(has_segment);
        })?;

        let effect = effect.with_result(&result.command, result.row_count);
        transaction.progress.effect.add(effect);
        if !is_imitated {
            return Ok(result);
        }

        let recorded = self.call.savepoints.record(self.server, transaction.number, effect).await;
        recorded.map_err(|error| self.call.fail(error))?;
        if effect.may_change
            && self.addresses.has_several_servers()
            && self.has_changes(transaction).await?
        {
            self.add_write()?;
        }
        Ok(result)
    }

    /// Why the call's other transactions keep a statement from having its usual effect.
    fn find_interference(&self, effect: Effect) -> Option<&'static str> {
        let mut others = self.call.transactions.values();
        if self.call.has_leftovers || others.clone().any(|it| it.progress.effect.lingers) {
            return Some(LEFTOVERS);
        }
        let has_locks = |it: &Transaction| it.until != Until::Ack && it.progress.effect.locks;
        (effect.locks && others.any(has_locks)).then_some(LOCKS)
    }

    fn add_write(&mut self) -> Result<()> {
        self.addresses.add_write(&self.connection.server).map_err(|error| self.call.fail(error))
    }

    /// With manual transactions, this misses the changes that functions make.
    pub(super) async fn has_changes(&mut self, transaction: &Transaction) -> Result<bool> {
        let Effect { changes, may_change, .. } = transaction.progress.effect;
        if changes || !may_change {
            return Ok(changes);
        }
        self.call.savepoints.resolve(self.server).await?;
        Ok(self.call.savepoints.has_changes(transaction.number))
    }

    pub(super) async fn record_setting(
        &mut self,
        transaction: &mut Transaction,
        change: SettingChange,
    ) -> Result<()> {
        let Progress { settings, local, .. } = &mut transaction.progress;
        if change.name == "all" {
            settings.retain(|name, _| name == ROLE);
            local.retain(|name, _| name == ROLE);
            self.call.settings.forget_all();
            return Ok(());
        }

        let value = settings::read(self.server, &change).await?;
        self.call.settings.record(&change.name, value.clone());
        if let Some(value) = &value
            && let Err(error) = self.check_setting(&change.name, value).await
        {
            return self.prepare(transaction).await.and(Err(error));
        }

        if change.is_local {
            local.insert(change.name, value);
        } else {
            local.remove(&change.name);
            settings.remove(&change.name);
            settings.extend(value.map(|value| (change.name, value)));
        }
        Ok(())
    }

    pub(super) async fn check_setting(&mut self, name: &str, value: &str) -> Result<()> {
        settings::check(name, value)?;
        // Every level gives what the two lowest promise.
        let level = value.to_ascii_lowercase();
        if name != ISOLATION || self.server.is_manual() || level.starts_with("read ") {
            return Ok(());
        }

        if self.call.isolation.is_none() {
            self.call.isolation = self.server.ask("SHOW transaction_isolation", Vec::new()).await?;
        }
        if self.call.isolation.as_ref().is_some_and(|it| *it == level || it == "serializable") {
            return Ok(());
        }
        let message = format!(
            "the call's transaction has begun, and can't change to the isolation level {level}; \
             lock rows with FOR UPDATE, or set {ISOLATION} for the handler's role"
        );
        Err(error(NOT_SUPPORTED, message))
    }
}
