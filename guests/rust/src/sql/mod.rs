//! Runs statements in the handler's PostgreSQL database. Needs
//! `grants.database.url = { env = "VARIABLE" }`.
//!
//! All statements of a call are in one transaction. It is committed if the handler acknowledges,
//! and rolled back otherwise. With `grants.database.transactions = "manual"`, each statement is
//! committed immediately instead, unless it is between `BEGIN` and `COMMIT`. [`ToSql`] lists the
//! types of values.
//!
//! ```
//! use pumphouse_sdk::{Failure, sql};
//!
//! fn deposit(account: &str, cents: i64) -> Result<i64, Failure> {
//!     let row = sql::query_one(
//!         "UPDATE accounts SET balance = balance + $1 WHERE id = $2 RETURNING balance",
//!         &[&cents, &account],
//!     )?;
//!     Ok(row.get("balance")?)
//! }
//!
//! // In tests, a function takes the place of the database.
//! sql::set_for_test(|_statement, _parameters| Ok(vec![sql::Row::test(&[("balance", &350)])?]));
//! assert_eq!(deposit("alice", 100), Ok(350));
//! ```

mod array;
mod error;
mod from_sql;
#[cfg(target_family = "wasm")]
mod host;
mod row;
#[cfg(not(target_family = "wasm"))]
mod testing;
mod to_sql;

pub use error::Error;
pub use from_sql::FromSql;
pub use row::{Row, RowIndex};
#[cfg(not(target_family = "wasm"))]
pub use testing::set_for_test;
pub use to_sql::{ToSql, Value};

#[cfg(target_family = "wasm")]
use host as imp;
#[cfg(not(target_family = "wasm"))]
use testing as imp;

/// Passes or reads a value as text, with its `Display` and `FromStr`. For types of other crates,
/// such as `Text(uuid)` and `row.get::<Text<Decimal>>("price")`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Text<T>(pub T);

/// Passes or reads a value as `json` or `jsonb`.
#[cfg(feature = "json")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Json<T>(pub T);

/// Runs one statement and returns its rows. `$1`, `$2` and so on stand for the parameters.
///
/// # Errors
///
/// Fails if the statement is refused. After the server has refused one, the transaction can't go
/// on, unless the statement ran in a [`savepoint`].
pub fn query(statement: &str, parameters: &[&dyn ToSql]) -> Result<Vec<Row>, Error> {
    run(statement, parameters).map(|(rows, _)| rows)
}

/// Like [`query`], for a statement that returns exactly one row.
///
/// # Errors
///
/// Also fails if there is no row, or more than one.
pub fn query_one(statement: &str, parameters: &[&dyn ToSql]) -> Result<Row, Error> {
    query_opt(statement, parameters)?
        .ok_or_else(|| Error::new(error::NO_ROWS, "the statement returned no row; expected one"))
}

/// Like [`query`], for a statement that returns at most one row.
///
/// # Errors
///
/// Also fails if there is more than one row.
pub fn query_opt(statement: &str, parameters: &[&dyn ToSql]) -> Result<Option<Row>, Error> {
    let mut rows = query(statement, parameters)?;
    if rows.len() > 1 {
        let message = format!("the statement returned {} rows; expected one", rows.len());
        return Err(Error::new(error::TOO_MANY_ROWS, message));
    }
    Ok(rows.pop())
}

/// Like [`query`], but returns the number of rows that the statement changed.
///
/// # Errors
///
/// The same as for [`query`].
pub fn execute(statement: &str, parameters: &[&dyn ToSql]) -> Result<u64, Error> {
    run(statement, parameters).map(|(_, count)| count)
}

/// Runs a function, and undoes its statements if it fails. The transaction can then go on.
/// Savepoints can be nested. Messages that the function has published aren't undone. With manual
/// transactions, run `BEGIN` first.
///
/// ```no_run
/// # use pumphouse_sdk::sql;
/// match sql::savepoint(|| sql::execute("INSERT INTO orders (id) VALUES ($1)", &[&7])) {
///     Err(error) if error.code == "23505" => println!("the order exists already"),
///     result => _ = result?,
/// }
/// # Ok::<(), sql::Error>(())
/// ```
///
/// # Errors
///
/// Returns the function's error. Also fails if the function returns `Ok` after ignoring an error
/// from the server, because the transaction has failed then.
pub fn savepoint<T, E: From<Error>>(work: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
    // A name refers to the newest savepoint that has it, so nested savepoints can share one name.
    const RELEASE: &str = "RELEASE SAVEPOINT pumphouse_sdk";
    execute("SAVEPOINT pumphouse_sdk", &[])?;

    let result = work().and_then(|value| {
        execute(RELEASE, &[])?;
        Ok(value)
    });

    if result.is_err() {
        execute("ROLLBACK TO SAVEPOINT pumphouse_sdk", &[])?;
        execute(RELEASE, &[])?;
    }
    result
}

fn run(statement: &str, parameters: &[&dyn ToSql]) -> Result<(Vec<Row>, u64), Error> {
    let values = parameters.iter().map(|parameter| parameter.to_sql());
    imp::query(statement, values.collect::<Result<_, _>>()?)
}
