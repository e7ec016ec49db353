//! Lets a handler run statements in the transaction of its call.

use pumphouse_contract::ports::{
    Column, Operation, OperationResult, Parameter, QueryResult, SqlError, Statement,
    TransactionStatus,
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

impl sql::Host for Guest {
    async fn query(
        &mut self,
        text: String,
        parameters: Vec<sql::Parameter>,
    ) -> wasmtime::Result<Result<sql::QueryResult, sql::QueryError>> {
        if let Some(when) = self.without_message {
            let problem = format!("SQL can't run {when}");
            return Ok(Err(to_guest_error(SqlError::new(NO_CONNECTION, problem))));
        }
        let Some(transaction) = self.effects().transaction.clone() else {
            self.log.warn_missing_grant(NOT_GRANTED);
            return Ok(Err(to_guest_error(SqlError::new(NO_CONNECTION, NOT_GRANTED))));
        };

        self.bytes_written += text.len() + total_size(parameters.iter().map(|it| &it.value));
        let parameters = parameters
            .into_iter()
            .map(|sql::Parameter { type_oid, value }| Parameter { type_oid, value })
            .collect();

        let parent = self.effects().span.as_ref();
        let span = parent.and_then(|parent| parent.start_child(Operation::Statement(&text)));
        let result = transaction.query(Statement { text, parameters }).await;
        if let Some(span) = span {
            let state = result.as_ref().err().map(|error| error.code.as_str());
            span.end(state.map_or(OperationResult::Done, OperationResult::SqlState));
        }

        Ok(match result {
            Ok(result) => {
                self.bytes_read += total_size(result.rows.iter().flatten());
                Ok(to_guest_result(result))
            }
            Err(error) => Err(to_guest_error(*error)),
        })
    }

    fn get_transaction_status(&mut self) -> wasmtime::Result<sql::TransactionStatus> {
        Ok(match self.effects().transaction.as_ref().map(|it| it.status()) {
            Some(TransactionStatus::PerCall) | None => sql::TransactionStatus::PerCall,
            Some(TransactionStatus::Idle) => sql::TransactionStatus::Idle,
            Some(TransactionStatus::Open) => sql::TransactionStatus::Open,
            Some(TransactionStatus::Failed) => sql::TransactionStatus::Failed,
        })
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

fn to_guest_result(result: QueryResult) -> sql::QueryResult {
    let QueryResult { columns, rows, command, row_count } = result;
    let columns = columns
        .into_iter()
        .map(|Column { name, type_oid }| sql::Column { name, type_oid })
        .collect();
    sql::QueryResult { columns, rows, command, row_count }
}

fn to_guest_error(error: SqlError) -> sql::QueryError {
    let SqlError { code, message, detail, hint, constraint } = error;
    sql::QueryError { code, message, detail, hint, constraint }
}
