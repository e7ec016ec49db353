//! Sends statements to the host. In a handler's own tests, `testing.rs` answers them instead.

use std::sync::Arc;

use super::error::Error;
use super::row::Row;
use super::to_sql::Value;
use crate::wit::bindings::pumphouse::handler::sql;

/// Returns the rows, and the number of rows that the statement returned or changed.
pub(super) fn query(statement: &str, parameters: Vec<Value>) -> Result<(Vec<Row>, u64), Error> {
    let parameters: Vec<_> = parameters.into_iter().map(parameter).collect();
    let result = sql::query(statement, &parameters).map_err(error)?;

    let columns: Arc<[String]> = result.columns.into_iter().map(|column| column.name).collect();
    let rows = result.rows.into_iter().map(|values| Row { columns: columns.clone(), values });
    Ok((rows.collect(), result.row_count))
}

fn parameter(value: Value) -> sql::Parameter {
    sql::Parameter { type_oid: value.type_oid(), value: value.into_text() }
}

fn error(error: sql::QueryError) -> Error {
    let sql::QueryError { code, message, detail, hint, constraint } = error;
    Error { code, message, detail, hint, constraint }
}
