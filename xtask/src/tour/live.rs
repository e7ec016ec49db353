//! `cargo xtask quickstart --ui`: runs a small shop until Ctrl-C, and opens the web UI.
//!
//! The terminal sends Ctrl-C to the host too, which then finishes its calls and exits.

use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::host::Host;
use super::{build, prepare};

const CONFIGURATION: &str = include_str!("live.toml");

const HANDLERS: &[&str] =
    &["orders", "billing", "checkout", "shipping", "version-one", "version-two"];

/// The number of orders in each second. The pattern repeats.
const ORDERS_PER_SECOND: [u64; 7] = [6, 9, 4, 12, 7, 3, 10];

pub(crate) fn run() -> Result<()> {
    build(HANDLERS)?;

    let mut host = prepare("quickstart-ui", CONFIGURATION, HANDLERS)?;
    println!("\nstarting the host; its log goes to {}", host.log().display());
    host.spawn()?;
    host.wait_for("the host to answer", |host| host.status().map(|_| true))?;
    host.upload("version_one.wasm", "acme/emails")?;
    host.upload("version_two.wasm", "acme/emails")?;
    host.wait_until_ready()?;

    open_ui(&host)?;
    let mut next = 0;
    for count in ORDERS_PER_SECOND.into_iter().cycle() {
        publish(&host, next..next + count)?;
        next += count;
        sleep(Duration::from_secs(1));
    }
    Ok(())
}

fn open_ui(host: &Host) -> Result<()> {
    println!();
    ensure!(host.command("ui", &[]).status()?.success(), "`pumphouse ui` failed");
    println!(
        "
Orders keep arriving, and a few become dead letters. Ctrl-C stops. For a new link, run:

  {} ui {}",
        host.binary().display(),
        host.configuration().display()
    );
    Ok(())
}

/// Publishes the messages that belong to the orders with these numbers.
fn publish(host: &Host, numbers: Range<u64>) -> Result<()> {
    let lines = |step, body: fn(u64) -> String| {
        numbers.clone().step_by(step).map(|number| body(number) + "\n").collect::<String>()
    };

    host.publish_lines("orders", &lines(1, order))?;
    host.publish_lines("billing", &lines(1, invoice))?;
    host.publish_lines("checkout", &lines(2, order_id))?;
    host.publish_lines("emails", &lines(3, order_id))
}

fn order_id(number: u64) -> String {
    format!("A-{}", 1_000 + number)
}

fn order(number: u64) -> String {
    let id = order_id(number);
    // Of 1,000 orders, the handler rejects one because it is empty, and defers one that isn't in
    // stock.
    let order = match number % 1_000 {
        3 => json!({ "id": id, "quantity": 0 }),
        20 => json!({ "id": id, "quantity": 1, "available_in": 5 }),
        _ => json!({ "id": id, "quantity": 1 + number % 4 }),
    };
    order.to_string()
}

fn invoice(number: u64) -> String {
    let (order, amount) = (order_id(number), 5 + number * 37 % 240);
    // Of 500 invoices, three lack a currency. The handler fails on those, so they become dead
    // letters.
    let invoice = match number % 500 {
        1 | 8 | 14 => json!({ "order": order, "amount": amount }),
        _ => json!({ "order": order, "amount": amount, "currency": "EUR" }),
    };
    invoice.to_string()
}
