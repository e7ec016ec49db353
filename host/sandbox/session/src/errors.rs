//! The session's own errors. Each has the nearest of PostgreSQL's codes.

use pumphouse_contract::ports::SqlError;

pub(crate) type Result<T> = std::result::Result<T, Box<SqlError>>;

pub(crate) const NOT_SUPPORTED: &str = "0A000";
pub(crate) const ACTIVE_TRANSACTION: &str = "25001";
pub(crate) const NO_TRANSACTION: &str = "25P01";
pub(crate) const FAILED_TRANSACTION: &str = "25P02";
pub(crate) const INVALID_SAVEPOINT: &str = "3B001";
pub(crate) const SYNTAX: &str = "42601";
pub(crate) const LIMIT_EXCEEDED: &str = "54000";

pub(crate) fn error(code: &str, message: impl Into<String>) -> Box<SqlError> {
    Box::new(SqlError::new(code, message))
}
