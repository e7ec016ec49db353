//! A batch version of the example `ledger`, for the benchmarks. A batch needs three statements.

use std::collections::BTreeMap;

use pumphouse_sdk::{Failure, Message, Outcome, OutgoingMessage, publish, sql};
use serde::{Deserialize, Serialize};

pumphouse_sdk::batch_handler!(handle_batch);

/// Locks the accounts in a fixed order. An `UPDATE` locks its rows in any order, so two batches
/// could deadlock without this.
const LOCK_ACCOUNTS: &str = "SELECT FROM accounts WHERE id = ANY($1) ORDER BY id FOR UPDATE";
const UPDATE_BALANCES: &str = "
    UPDATE accounts SET balance = balance + ($2::bigint[])[array_position($1::bigint[], id)]
    WHERE id = ANY($1::bigint[])";
const INSERT_ENTRIES: &str = "
    INSERT INTO entries (transfer, from_account, to_account, amount)
    SELECT * FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bigint[])";

#[derive(Deserialize, Serialize)]
struct Transfer {
    id: String,
    from: i64,
    to: i64,
    /// In cents.
    amount: i64,
}

/// If one transfer is invalid, the batch fails. Each message then runs alone, and only the invalid
/// one is rejected.
fn handle_batch(messages: &[Message]) -> Result<Outcome, Failure> {
    let transfers: Vec<Transfer> = messages.iter().map(Message::json).collect::<Result<_, _>>()?;

    let mut changes = BTreeMap::<i64, i64>::new();
    for Transfer { id, from, to, amount } in &transfers {
        if *amount <= 0 {
            return Err(Failure::unacceptable(format!("transfer {id} has the amount {amount}")));
        }
        *changes.entry(*from).or_default() -= amount;
        *changes.entry(*to).or_default() += amount;
    }

    let (accounts, changes): (Vec<_>, Vec<_>) = changes.into_iter().unzip();
    if sql::execute(LOCK_ACCOUNTS, &[&accounts])? < accounts.len() as u64 {
        return Err(Failure::unacceptable("an account doesn't exist"));
    }
    sql::execute(UPDATE_BALANCES, &[&accounts, &changes])?;

    let ids = Vec::from_iter(transfers.iter().map(|transfer| transfer.id.as_str()));
    let column = |field: fn(&Transfer) -> i64| Vec::from_iter(transfers.iter().map(field));
    let (from, to, amounts) = (column(|it| it.from), column(|it| it.to), column(|it| it.amount));
    sql::execute(INSERT_ENTRIES, &[&ids, &from, &to, &amounts])?;

    for (message, transfer) in messages.iter().zip(&transfers) {
        publish("events", OutgoingMessage::json(transfer)?.caused_by(message))?;
    }
    Ok(Outcome::ack())
}
