//! The steps of the tour.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::TcpListener;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::host::Host;
use crate::run::output;

/// Minimum number of messages during the replacement of the handler.
const UNDER_LOAD: usize = 400;
/// Number of unfinished messages when the host is killed.
const KILLED: usize = 50;
/// Number of orders that the tenant `acme` gets during each attack by the untrusted tenant.
const ORDERS_PER_ATTEMPT: u64 = 25;
/// The untrusted tenant's part of the shared subscription.
const UNTRUSTED_SUBSCRIPTION: &str = "events@mallory";

/// The file with a secret of the tenant `acme`, as the configuration names it.
pub(crate) const SECRET_FILE: &str = "payment-key";

pub(crate) fn all(host: &mut Host) -> Result<()> {
    title("starting the host with its durable broker");
    host.start()?;
    println!(
        "     ready: 1 tenant with 7 handlers, and 1 plan; its log goes to {}",
        host.log().display()
    );
    ack(host)?;
    pipeline(host)?;
    deferral(host)?;
    rejection(host)?;
    faults(host)?;
    sign_up(host)?;
    untrusted_tenant(host)?;
    swap(host)?;
    kill(host)
}

fn title(text: &str) {
    println!("\n--   {text}");
}

/// Runs a command, and prints it with its output.
fn show_command(host: &Host, verb: &str, arguments: &[&str]) -> Result<()> {
    println!("     $ pumphouse {verb} {}", arguments.join(" "));
    output(&mut host.command(verb, arguments))?.lines().for_each(|line| println!("     {line}"));
    Ok(())
}

fn ack(host: &Host) -> Result<()> {
    title("a message that is handled: its handler answers `ack`, and it is gone");
    host.publish("orders", r#"{"id":"A-1","quantity":2}"#)?;
    host.wait_for("the order to be handled", |host| {
        Ok(count(host, "orders", "handled")? == 1 && host.peek("orders")?.is_empty())
    })?;
    println!("     handled and removed: the queue is empty");
    Ok(())
}

fn pipeline(host: &Host) -> Result<()> {
    title("a pipeline: one handler publishes to the next, whose subscription skips repeats");
    host.publish("checkout", "A-1")?;
    host.wait_for("the parcel", |host| Ok(!host.guest_log("acme/shipping")?.is_empty()))?;
    let line = host.guest_log("acme/shipping")?.concat();
    println!("     acme/checkout published a message, and acme/shipping logged: {line}");

    println!("     after a crash, that message could leave again with the same key, like this:");
    let key = format!("idempotency-key={}", word(&line, "idempotency-key=").unwrap_or_default());
    host.publish_with(&["shipping", "--header", &key], "parcel for A-1")?;
    host.wait_for("the repeat to be removed", |host| Ok(host.peek("shipping")?.is_empty()))?;
    ensure!(host.guest_log("acme/shipping")?.len() == 1, "the parcel was shipped twice");
    println!("     the repeat was acknowledged without a call: the parcel was shipped once");
    Ok(())
}

fn deferral(host: &Host) -> Result<()> {
    title("a message that is deferred: it comes back until it reaches max_deliveries = 3");
    host.publish("retries", "always")?;
    host.wait_for("the message to be dead-lettered", |host| {
        Ok(host.peek("retries-dead-letter")?.len() == 1)
    })?;
    let lines = host.guest_log("acme/retries")?;
    let counts: Vec<&str> = lines.iter().filter_map(|text| word(text, "count=")).collect();
    println!("     its handler saw the delivery counts {}", counts.join(", "));
    ensure!(counts == ["0", "1", "2"], "the counts should be 0, 1, 2");
    show_metadata(&host.peek("retries-dead-letter")?, "DeliveryError")
}

fn rejection(host: &Host) -> Result<()> {
    title("a message that is rejected: the host keeps it as a dead letter, without any setting");
    host.publish("orders", "not an order")?;
    host.wait_for("the message to be rejected", |host| Ok(host.peek("orders")?.is_empty()))?;
    show_command(host, "dead-letters", &["--subscription", "orders"])?;
    show_metadata(&host.dead_letters("orders")?, "Unacceptable")
}

fn faults(host: &Host) -> Result<()> {
    title("one handler panics, another never returns: their messages go to a dead-letter queue");
    host.publish("panicking", "panic")?;
    host.publish("endless", "loop")?;
    host.wait_for("both to be dead-lettered", |host| Ok(host.peek("trouble")?.len() == 2))?;
    for message in host.peek("trouble")? {
        println!(
            "     {}: {}",
            header(&message, "originalTopic"),
            header(&message, "rejectionMessage")
        );
    }
    let faults = host.logged("handler failed")?;
    let mut kinds = BTreeSet::from_iter(faults.iter().filter_map(|line| line["fault"].as_str()));
    // Ignore `starved`. It means that a call reached its deadline while it waited for a processor,
    // which can happen on a busy machine.
    kinds.remove("starved");
    ensure!(kinds == BTreeSet::from(["deadline", "trap"]), "the faults were {kinds:?}");
    host.publish("orders", r#"{"id":"A-2","quantity":1}"#)?;
    host.wait_for("the next order to be handled", |host| Ok(host.peek("orders")?.is_empty()))?;
    println!("     the host and the other handlers keep running");
    Ok(())
}

fn sign_up(host: &Host) -> Result<()> {
    title("a customer signs up and deploys: no file changes, and no queue is created");
    show_command(host, "tenants", &["add", "mallory", "--plan", "free"])?;
    println!("     $ pumphouse deploy intruder.wasm --handler mallory/events");
    host.upload("intruder.wasm", "mallory/events")?;
    println!("     all customers share the queue events; this one gets what has customer=mallory");
    Ok(())
}

fn untrusted_tenant(host: &Host) -> Result<()> {
    title("a tenant that nobody trusts: mallory's handler attacks, while acme handles its orders");
    let server = TcpListener::bind("127.0.0.1:0")?;
    let attempts = [
        ("reads acme's secret", "secret payment_key".to_owned(), "no secret"),
        (
            "reads that secret's file",
            format!("file {}", host.path(SECRET_FILE).display()),
            "No such file",
        ),
        ("calls a server", format!("fetch http://{}/", server.local_addr()?), "grants.http"),
        ("takes a gigabyte", "allocate 1024".to_owned(), "limits.memory"),
    ];

    let orders = attempts.len() as u64 * ORDERS_PER_ATTEMPT;
    let handled_before = count(host, "orders", "handled")?;
    for (goal, body, expected) in attempts {
        println!("     it {goal}:");
        let order = "{\"id\":\"A-3\",\"quantity\":1}\n";
        host.publish_lines("orders", &order.repeat(ORDERS_PER_ATTEMPT as usize))?;
        host.publish_with(&["events", "--header", "customer=mallory"], &body)?;

        let refusal = wait_for_refusal(host, &body)?;
        println!("     refused: {refusal}");
        ensure!(refusal.contains(expected), "the refusal should contain {expected:?}");
    }

    server.set_nonblocking(true)?;
    ensure!(server.accept().is_err(), "the handler reached the server");
    host.wait_for("acme's orders to be handled", |host| {
        Ok(count(host, "orders", "handled")? == handled_before + orders)
    })?;
    let failed = count(host, "orders", "failed")?;
    println!(
        "     meanwhile, acme handled {orders} of {orders} orders; calls that failed: {failed}"
    );
    ensure!(failed == 0, "the untrusted tenant disturbed its neighbour");
    Ok(())
}

/// Returns the reason in the dead letter with this body.
fn wait_for_refusal(host: &Host, body: &str) -> Result<String> {
    let mut dead_letter = None;
    host.wait_for("the attempt to end", |host| {
        let dead_letters = host.dead_letters(UNTRUSTED_SUBSCRIPTION)?;
        dead_letter = dead_letters.into_iter().find(|message| message["body"] == body);
        Ok(dead_letter.is_some() || count(host, UNTRUSTED_SUBSCRIPTION, "handled")? > 0)
    })?;
    Ok(header(&dead_letter.context("the attempt succeeded")?, "rejectionMessage").to_owned())
}

/// One of a subscription's counters in the status.
fn count(host: &Host, subscription: &str, counter: &str) -> Result<u64> {
    let status = host.status()?;
    let entry = find_named(&status["subscriptions"], subscription);
    entry.and_then(|entry| entry[counter].as_u64()).context("the status has no such counter")
}

fn swap(host: &Host) -> Result<()> {
    title("a hot swap under load: a new component is copied over the old one");
    let lines = |from: usize, to: usize| {
        (from..to).fold(String::new(), |mut lines, n| {
            let _ = writeln!(lines, "greeting {n}");
            lines
        })
    };
    host.publish_lines("greetings", &lines(0, UNDER_LOAD / 2))?;
    let before = host.status()?;
    host.deploy("version_two.wasm", "greeter.wasm")?;
    let mut sent = UNDER_LOAD / 2;
    host.wait_for("the new version to be in use", |host| {
        // Keep publishing until the new version is in use.
        host.publish_lines("greetings", &lines(sent, sent + 40))?;
        sent += 40;
        Ok(sent >= UNDER_LOAD && digest(&host.status()?) != digest(&before))
    })?;
    host.publish_lines("greetings", &lines(sent, sent + 40))?;
    sent += 40;
    host.wait_for("all greetings to be handled", |host| Ok(host.peek("greetings")?.is_empty()))?;
    let lines = host.guest_log("acme/greeter")?;
    let ids: BTreeSet<&str> = lines.iter().filter_map(|text| word(text, "id=")).collect();
    let by =
        |version: &str| lines.iter().filter(|text| word(text, "version=") == Some(version)).count();
    println!("     published {sent}; version 1 handled {}, version 2 handled {}", by("1"), by("2"));
    println!(
        "     messages lost: {}, messages failed: {}",
        sent - ids.len(),
        host.peek("greetings-dead-letter")?.len()
    );
    ensure!(
        ids.len() == sent && by("1") > 0 && by("2") > 0,
        "a message was lost, or nothing was swapped"
    );
    ensure!(host.peek("greetings-dead-letter")?.is_empty(), "a message failed because of the swap");
    Ok(())
}

fn kill(host: &mut Host) -> Result<()> {
    title("the host is killed (SIGKILL) with messages in progress, and started again");
    let before: BTreeSet<String> = ids(host)?;
    // The handler defers the message `once` for two seconds, so these are unfinished at the kill.
    host.publish_lines("retries", &"once\n".repeat(KILLED))?;
    host.kill()?;
    println!(
        "     {KILLED} messages were published, some deferred, some not yet delivered; the host was killed"
    );
    host.start()?;
    host.wait_for("all of them to be handled", |host| Ok(host.peek("retries")?.is_empty()))?;
    let after: BTreeSet<String> = ids(host)?.difference(&before).cloned().collect();
    println!(
        "     after the restart all were handled; messages lost: {}",
        KILLED.saturating_sub(after.len())
    );
    ensure!(after.len() == KILLED, "{} of {KILLED} were handled", after.len());
    // The one dead letter is from the step `deferral`.
    ensure!(
        host.peek("retries-dead-letter")?.len() == 1,
        "a message was rejected because of the kill"
    );
    Ok(())
}

/// The ids of the messages that the `acme/retries` handler received.
fn ids(host: &Host) -> Result<BTreeSet<String>> {
    let lines = host.guest_log("acme/retries")?;
    Ok(lines.iter().filter_map(|text| word(text, "id=")).map(str::to_owned).collect())
}

/// Finds `name` in a text of `name=value` words, and returns its value. `name` includes the `=`.
fn word<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split_whitespace().find_map(|word| word.strip_prefix(name))
}

fn digest(status: &Value) -> Option<String> {
    let greeter = find_named(&status["handlers"], "acme/greeter")?;
    Some(greeter["digest"].as_str()?.to_owned())
}

/// Finds an entry in one of the status's lists.
fn find_named<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    list.as_array()?.iter().find(|entry| entry["name"] == name)
}

fn header<'a>(message: &'a Value, name: &str) -> &'a str {
    message["headers"].get(name).and_then(Value::as_str).unwrap_or_default()
}

fn show_metadata(messages: &[Value], reason: &str) -> Result<()> {
    let message = messages.first().unwrap_or(&Value::Null);
    for name in [
        "rejectionReason",
        "rejectionMessage",
        "originalTopic",
        "originalMessageId",
        "rejectedBy",
        "deliveryCount",
    ] {
        println!("     {name}: {}", header(message, name));
    }
    ensure!(header(message, "rejectionReason") == reason, "the reason should be {reason}");
    Ok(())
}
