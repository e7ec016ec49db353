//! The handler of the random test in `tests/e2e/tests/random`.
//!
//! Each call writes a row, publishes an event and uses a socket, if its settings say so. Only then
//! does it fail as its message says, so that the host has something to undo. It logs `began` first,
//! and `succeeded` before it acknowledges. As background work, it later logs `flushed`.
//!
//! With a batch, it takes each of these steps for all messages before the next step.
#![cfg(target_family = "wasm")]

mod background;
#[path = "../../requests/src/bindings.rs"]
mod bindings;
mod google;
mod protocol;
mod session;
mod socket;

use std::env;
use std::hint::black_box;
use std::thread::sleep;
use std::time::{Duration, UNIX_EPOCH};

use pumphouse_sdk::wit::bindings::pumphouse::aws::lambda;
use pumphouse_sdk::{
    Message, Outcome, OutgoingMessage, Reason, Request, fetch, log, publish, secrets, sql,
};
use serde_json::{Value, json};

// Only the bindings, which we share with the guest `requests`, use these two crates.
use wasip2 as _;
use wit_bindgen as _;

use bindings::pumphouse::requests::client;
use protocol::{
    Body, Call, FIRST_BROKEN_VERSION, Failure, KEY_HEADER, PERMANENT, TEMPORARY, Until,
    VERSION_MARKER, setting_of,
};

pumphouse_sdk::batch_handler!(handle_batch);

type Result<T> = std::result::Result<T, pumphouse_sdk::Failure>;

/// What the handler knows about one message of its call.
struct Order<'a> {
    message: &'a Message,
    body: Body,
    call: Call,
    /// `call` as JSON.
    text: String,
}

fn handle_batch(messages: &[Message]) -> Result<Vec<Outcome>> {
    background::flush();
    let orders: Vec<Order<'_>> =
        messages.iter().map(|message| begin(message, messages.len())).collect::<Result<_>>()?;

    if env::var("HAS_SERVICE_ACCOUNT").is_ok() {
        google::check_token(&orders[0].call.handler)?;
    }
    orders.iter().try_for_each(write_and_publish)?;
    if let Ok(port) = env::var("ECHO_PORT") {
        let acknowledges = |order: &Order<'_>| {
            matches!(order.call.failure, None | Some(Failure::Commit | Failure::Connection))
        };
        socket::echo(port.parse()?, &orders[0].text, !orders.iter().all(acknowledges))?;
    }

    // 3% of the messages need more memory than is reserved for their call. The worker process must
    // then ask the host's main process for more.
    let extra_bytes = if orders.iter().any(|it| it.body.number % 100 >= 97) { 8 << 20 } else { 0 };
    let _filled = black_box(vec![1_u8; extra_bytes]);
    // Messages that need much memory come in bursts of 20. The host then expects too little memory
    // use, and must abort some calls.
    if env::var("FILLS_MEMORY").is_ok() && orders.iter().any(|it| it.body.number % 50 < 20) {
        let _filled = black_box(vec![1_u8; 28 << 20]);
        sleep(Duration::from_millis(100));
    }
    sleep(Duration::from_millis(orders.iter().map(|it| it.body.sleep_ms).max().unwrap_or(0)));

    let outcomes: Vec<Outcome> = orders.iter().map(answer).collect::<Result<_>>()?;
    finish(&orders, &outcomes)?;
    Ok(outcomes)
}

fn begin(message: &Message, batch_size: usize) -> Result<Order<'_>> {
    let body = read_body(message)?;
    let call = describe_call(message, &body, batch_size)?;
    let text = serde_json::to_string(&call)?;
    log::line(log::Level::Info, "began", &text);
    Ok(Order { message, body, call, text })
}

fn write_and_publish(Order { message, body, call, text }: &Order<'_>) -> Result<()> {
    if env::var("HAS_MANUAL_TRANSACTIONS").is_ok() {
        begin_and_write(body, text)?;
        if call.failure != Some(Failure::Commit) {
            sql::execute("COMMIT", &[])?;
            log::line(log::Level::Info, "committed", text);
        } else {
            // This message forgets to commit. In a batch, the next message's commit would include
            // its changes, so we crash instead. The host then runs each message alone.
            assert_eq!(call.batch_size, 1, "on purpose");
        }
    } else if env::var("HAS_OWN_COMMITS").is_ok() {
        session::write(body, text)?;
        // The host must not retry this trap.
        if let (Ok(url), Some(Failure::Trap)) = (env::var("CHARGES_AT"), call.failure) {
            fetch(Request::post(url))?;
        }
    } else if env::var("HAS_DATABASE").is_ok() {
        write(body, text)?;
    }

    if env::var("PUBLISHES").is_ok() {
        let key = message.header(KEY_HEADER).unwrap_or_default();
        let event = OutgoingMessage::new(text.clone()).header(KEY_HEADER, key);
        publish("events", if call.batch_size > 1 { event.caused_by(message) } else { event })?;
    }
    Ok(())
}

/// Fails as the message says.
fn answer(Order { body, call, .. }: &Order<'_>) -> Result<Outcome> {
    Ok(match call.failure {
        Some(Failure::Defer) => Outcome::defer(),
        Some(Failure::Delay { seconds }) => {
            Outcome::defer_for(Duration::from_secs(seconds.try_into()?))
        }
        Some(Failure::Reject) => {
            let is_permanent = body.failures[&call.handler].1 == Until::Never;
            let reason =
                [Reason::DeliveryError, Reason::Unacceptable, Reason::None][body.number % 3];
            Outcome::reject(reason, if is_permanent { PERMANENT } else { TEMPORARY })
        }
        Some(Failure::Trap) => panic!("on purpose"),
        Some(Failure::Memory) => {
            drop(black_box(vec![1_u8; 1 << 30]));
            Outcome::ack()
        }
        Some(Failure::Loop) => loop {
            black_box(());
        },
        // For these two failures, the handler acknowledges, and the database then makes the call
        // fail.
        Some(Failure::Commit | Failure::Connection) | None => Outcome::ack(),
    })
}

/// Does what is left for the messages that the handler is about to acknowledge.
fn finish(orders: &[Order<'_>], outcomes: &[Outcome]) -> Result<()> {
    let mut last = None;
    for (position, order) in
        orders.iter().enumerate().filter(|(at, _)| outcomes[*at] == Outcome::Ack)
    {
        if order.call.failure.is_none() {
            log::line(log::Level::Info, "succeeded", &order.text);
        }
        if let Ok(queue_url) = env::var("DELETES_FROM") {
            delete_message(&queue_url, position, order.body.number)?;
        }
        last = Some(order);
    }

    if let Some(order) = last {
        background::log_later(order.text.clone());
    }
    Ok(())
}

fn read_body(message: &Message) -> Result<Body> {
    if env::var("READS_CLOUD_EVENT").is_ok() {
        return Ok(serde_json::from_slice(&google::read_data()?)?);
    }
    if env::var("HAS_SNS_TRIGGER").is_err() {
        return Ok(serde_json::from_slice(&message.body)?);
    }
    let event: Value = serde_json::from_str(&lambda::event()?)?;
    Ok(serde_json::from_str(event["Records"][0]["Sns"]["Message"].as_str().unwrap_or_default())?)
}

fn write(body: &Body, call: &str) -> std::result::Result<(), sql::Error> {
    let update = "UPDATE ledger.accounts SET balance = balance + $1 WHERE id = $1 % 100";
    sql::execute(update, &[&(body.number as i64)])?;
    sql::query("SELECT ledger.apply($1, $2)", &[&call, &body.may_deadlock]).map(drop)
}

/// Begins a manual transaction, and writes the row. After a deadlock (SQLSTATE `40P01`) it tries
/// again, because the host doesn't retry manual transactions.
fn begin_and_write(body: &Body, call: &str) -> Result<()> {
    loop {
        sql::execute("BEGIN", &[])?;
        match write(body, call) {
            Err(error) if error.code == "40P01" => sql::execute("ROLLBACK", &[])?,
            result => return Ok(result?),
        };
    }
}

fn describe_call(message: &Message, body: &Body, batch_size: usize) -> Result<Call> {
    let handler = env::var("HANDLER")?;
    let version = black_box(VERSION_MARKER).rsplit('-').next().unwrap_or_default().parse()?;
    let is_redriven = message.header("redrivenFrom").is_some();

    let failure = match body.failures.get(&handler).copied() {
        _ if version >= FIRST_BROKEN_VERSION => Some(Failure::Trap),
        Some((failure, Until::Never)) => Some(failure),
        _ if is_redriven => None,
        Some((failure, Until::Redrive)) => Some(failure),
        Some((failure, Until::Count(count))) if message.delivery_count < count => Some(failure),
        _ => None,
    };

    Ok(Call {
        number: body.number,
        handler,
        current_name: env::var("CURRENT_NAME")?,
        host: env::var("HOST")?.parse()?,
        version,
        began_at: UNIX_EPOCH.elapsed()?.as_micros().try_into()?,
        count: message.delivery_count,
        batch_size,
        is_redriven,
        secret_length: secrets::get("OPERATOR_SECRET").unwrap_or_default().len(),
        has_tenant_secret: secrets::get("TENANT_SECRET").is_some(),
        has_own_setting: env::var(setting_of(version)).is_ok(),
        failure,
    })
}

/// Deletes the message from SQS, as many functions for Lambda do. Messages with an odd number use
/// `pumphouse:requests` for that, and the others use `fetch`.
fn delete_message(queue_url: &str, position: usize, number: usize) -> Result<()> {
    let event: Value = serde_json::from_str(&lambda::event()?)?;
    let handle = &event["Records"][position]["receiptHandle"];
    let endpoint = queue_url.rsplitn(3, '/').last().unwrap_or_default();

    let request = Request::post(format!("{endpoint}/"))
        .header("content-type", "application/x-amz-json-1.0")
        .header("x-amz-target", "AmazonSQS.DeleteMessage")
        .body(json!({ "QueueUrl": queue_url, "ReceiptHandle": handle }).to_string());
    if number % 2 == 1 {
        return send_concurrently(&request);
    }
    fetch(request).map(drop)
}

/// Starts three copies through `pumphouse:requests`. Aborts one, and finishes two in reverse order.
fn send_concurrently(request: &Request) -> Result<()> {
    let headers: String =
        request.headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let body = client::Body::Bytes(request.body.clone());
    let start = || client::start(&request.method, &request.url, &headers, &body, 0, 0);

    let first = start();
    drop(start());
    // This request reuses the aborted request's entries in the instance's table of handles.
    let last = start();

    for pollable in [last, first] {
        // The receipt handle in the event is made up by the host, which also answers this request
        // itself. The real SQS would refuse the handle.
        assert_eq!(client::finish(pollable)?.status, 200);
    }
    Ok(())
}
