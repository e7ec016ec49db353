//! Lets a handler run statements in the transaction of its call.

use std::sync::Arc;

use pumphouse_contract::ports::{
    BoxFuture, Column, Operation, OperationResult, Parameter, ParentSpan, QueryResult, Queryable,
    SqlError, Statement, TransactionStatus,
};
use wasmtime::component::HasSelf;

use super::{Capability, Versions, WIT_VERSION};
use crate::guest::Guest;
use crate::guest::bindings::pumphouse::handler::sql;

pub(super) const CAPABILITY: Capability = Capability {
    names: &["pumphouse:handler/sql"],
    versions: Versions::Release(WIT_VERSION),
    grant: Some("database"),
    link: |linker| sql::add_to_linker::<_, HasSelf<_>>(linker, Guest::count_host_call),
};

const NOT_GRANTED: &str = "the handler has no database; add `grants.database` to its configuration";
/// The SQLSTATE `connection_does_not_exist`.
const NO_CONNECTION: &str = "08003";

/// The call's transaction. Each statement gets a span.
pub(super) struct TracedTransaction {
    transaction: Arc<dyn Queryable>,
    span: Option<Arc<dyn ParentSpan>>,
}

impl Queryable for TracedTransaction {
    fn query(&self, statement: Statement) -> BoxFuture<'_, Result<QueryResult, Box<SqlError>>> {
        let start = |parent: &Arc<dyn ParentSpan>| {
            parent.start_child(Operation::Statement(&statement.text))
        };
        let Some(span) = self.span.as_ref().and_then(start) else {
            return self.transaction.query(statement);
        };
        Box::pin(async {
            let result = self.transaction.query(statement).await;
            let state = result.as_ref().err().map(|error| error.code.as_str());
            span.end(state.map_or(OperationResult::Done, OperationResult::SqlState));
            result
        })
    }

    fn status(&self) -> TransactionStatus {
        self.transaction.status()
    }
}

impl Guest {
    pub(super) fn transaction(&self) -> Result<TracedTransaction, Box<SqlError>> {
        if let Some(when) = self.without_message {
            return Err(SqlError::new(NO_CONNECTION, format!("SQL can't run {when}")).into());
        }
        let Some(transaction) = self.effects().transaction.clone() else {
            self.log.warn_missing_grant(NOT_GRANTED);
            return Err(SqlError::new(NO_CONNECTION, NOT_GRANTED).into());
        };
        Ok(TracedTransaction { transaction, span: self.effects().span.clone() })
    }

    /// Converts a statement's parameters, and counts its bytes.
    pub(super) fn take_parameters(
        &mut self,
        text: &str,
        all: Vec<sql::Parameter>,
    ) -> Vec<Parameter> {
        self.bytes_written += text.len() + total_size(all.iter().map(|it| &it.value));
        all.into_iter()
            .map(|sql::Parameter { type_oid, value }| Parameter { type_oid, value })
            .collect()
    }

    /// Converts a result, and counts its bytes.
    pub(super) fn give_result(&mut self, result: QueryResult) -> sql::QueryResult {
        let QueryResult { columns, rows, command, row_count } = result;
        self.bytes_read += total_size(rows.iter().flatten());
        let columns = columns
            .into_iter()
            .map(|Column { name, type_oid }| sql::Column { name, type_oid })
            .collect();
        sql::QueryResult { columns, rows, command, row_count }
    }
}

impl sql::Host for Guest {
    async fn query(
        &mut self,
        text: String,
        parameters: Vec<sql::Parameter>,
    ) -> wasmtime::Result<Result<sql::QueryResult, sql::QueryError>> {
        let parameters = self.take_parameters(&text, parameters);
        let result = match self.transaction() {
            Ok(transaction) => transaction.query(Statement { text, parameters }).await,
            Err(error) => Err(error),
        };
        Ok(result.map(|result| self.give_result(result)).map_err(|error| to_guest_error(*error)))
    }

    fn get_transaction_status(&mut self) -> wasmtime::Result<sql::TransactionStatus> {
        let status = self.effects().transaction.as_ref().map(|it| it.status());
        Ok(to_guest_status(status.unwrap_or(TransactionStatus::PerCall)))
    }

    fn report_commit(&mut self) -> wasmtime::Result<()> {
        let transaction = self.effects().transaction.as_ref();
        if transaction.is_some_and(|it| it.status() == TransactionStatus::PerCall) {
            self.log.report_commit();
        }
        Ok(())
    }
}

fn total_size<'a>(values: impl Iterator<Item = &'a Option<String>>) -> usize {
    values.flatten().map(String::len).sum()
}

pub(super) fn to_guest_status(status: TransactionStatus) -> sql::TransactionStatus {
    match status {
        TransactionStatus::PerCall => sql::TransactionStatus::PerCall,
        TransactionStatus::Idle => sql::TransactionStatus::Idle,
        TransactionStatus::Open => sql::TransactionStatus::Open,
        TransactionStatus::Failed => sql::TransactionStatus::Failed,
    }
}

pub(super) fn to_guest_error(error: SqlError) -> sql::QueryError {
    let SqlError { code, message, detail, hint, constraint } = error;
    sql::QueryError { code, message, detail, hint, constraint }
}
