//! Takes the place of the database when tests run natively.

use std::cell::RefCell;

use super::{Error, Row, Value};

type Database = Box<dyn FnMut(&str, &[Option<String>]) -> Result<Vec<Row>, Error>>;

/// The SQLSTATE `connection_does_not_exist`.
const NO_CONNECTION: &str = "08003";

thread_local! {
    static DATABASE: RefCell<Option<Database>> = const { RefCell::new(None) };
}

/// Sets the function that answers the statements of the current test, including those for
/// savepoints. It gets the parameters as text. [`execute`](super::execute) reports the number of
/// rows that this function returns.
pub fn set_for_test(
    database: impl FnMut(&str, &[Option<String>]) -> Result<Vec<Row>, Error> + 'static,
) {
    DATABASE.set(Some(Box::new(database)));
}

pub(super) fn query(statement: &str, parameters: Vec<Value>) -> Result<(Vec<Row>, u64), Error> {
    let parameters: Vec<_> = parameters.into_iter().map(Value::into_text).collect();
    let rows = DATABASE.with_borrow_mut(|database| match database {
        Some(database) => database(statement, &parameters),
        None => Err(Error::new(NO_CONNECTION, "tests have no database; call `sql::set_for_test`")),
    })?;

    let count = rows.len() as u64;
    Ok((rows, count))
}
