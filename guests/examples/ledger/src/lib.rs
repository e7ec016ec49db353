//! Moves money between accounts, and publishes an event for each transfer.
//!
//! Nothing here looks for duplicates or begins a transaction: the host does both. `ledger.toml`
//! shows how to run it.

use pumphouse_sdk::{Failure, Message, Outcome, OutgoingMessage, publish, sql};
use serde::{Deserialize, Serialize};

pumphouse_sdk::handler!(handle);

#[derive(Deserialize, Serialize)]
struct Transfer {
    id: String,
    from: i64,
    to: i64,
    /// In cents.
    amount: i64,
}

fn handle(message: Message) -> Result<Outcome, Failure> {
    let transfer: Transfer = message.json()?;
    let Transfer { id, from, to, amount } = &transfer;
    if *amount <= 0 {
        return Err(Failure::unacceptable(format!("transfer {id} has the amount {amount}")));
    }

    // Opposite transfers can't deadlock if both update the lower account first.
    let mut changes = [(*from, -amount), (*to, *amount)];
    changes.sort_unstable();
    for (account, change) in changes {
        let update = "UPDATE accounts SET balance = balance + $1 WHERE id = $2";
        if sql::execute(update, &[&change, &account])? == 0 {
            return Err(Failure::unacceptable(format!("account {account} doesn't exist")));
        }
    }

    sql::execute(
        "INSERT INTO entries (transfer, from_account, to_account, amount) VALUES ($1, $2, $3, $4)",
        &[id, from, to, amount],
    )?;
    publish("events", OutgoingMessage::json(&transfer)?)?;
    Ok(Outcome::ack())
}
