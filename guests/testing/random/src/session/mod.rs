//! Writes a call's row as the drivers of Python, JavaScript and Go would: in a transaction of its
//! own, next to another connection.

mod bindings;

use pumphouse_sdk::wit::bindings::pumphouse::handler::sql::Parameter;

use self::bindings::pumphouse::sql::session::{self, Autocommit, Connection};
use crate::Result;
use crate::protocol::Body;

pub(crate) fn write(body: &Body, call: &str) -> Result<()> {
    let update = format!(
        "UPDATE ledger.accounts SET balance = balance + {0} WHERE id = {0} % 100",
        body.number
    );
    // If this rollback failed, the account's balance would be wrong.
    run(1, &format!("BEGIN; {update}; ROLLBACK; BEGIN; SELECT 1"), &[])?;
    run(2, &format!("BEGIN; {update}"), &[])?;
    run(2, "SELECT ledger.apply($1, $2)", &[call, &body.may_deadlock.to_string()])?;
    run(2, "COMMIT", &[])?;
    run(1, "ROLLBACK", &[])
}

fn run(id: u32, text: &str, values: &[&str]) -> Result<()> {
    let [server, database, options, settings] = Default::default();
    let autocommit = Autocommit::ByDefault;
    let connection = Connection { id, server, database, options, settings, autocommit };
    let parameters = values.iter().map(|it| Parameter { type_oid: 0, value: Some(it.to_string()) });

    match session::run(&connection, text, &Vec::from_iter(parameters), true).error {
        Some(error) => Err(std::io::Error::other(error.message).into()),
        None => Ok(()),
    }
}
