//! Does what its message's body says, so that a test can control a real handler.
//!
//! The body is a command in JSON: `{"do": NAME, …}`. A nested command, as in `then` or `steps`, may
//! also be just a name, such as `"ack"`.
//!
//! | `do` | what the handler does | more keys |
//! |---|---|---|
//! | `ack` | acknowledges | |
//! | `defer` | defers | `ms`: the delay |
//! | `reject` | rejects | `reason`: `unacceptable`, `delivery-error` or `none` (the default); `text` |
//! | `reject-until-redriven` | rejects the original message, and runs `then` for a redriven one | those of `reject`; `then` |
//! | `trap` | panics | `text` |
//! | `loop` | never ends | |
//! | `memory` | allocates until it gets no more | |
//! | `fill` | fills memory, and keeps it while it runs `then` | `mib`; `then` |
//! | `sleep` | waits, then runs `then` | `ms`; `then`: a command, `ack` by default |
//! | `hold` | holds the subscription, then runs `then` | `ms`; `then` |
//! | `log` | logs `text`, then runs `then` | `text`; `then` |
//! | `report` | logs the message without its body as JSON, with the context `report`, then runs `then` | `then` |
//! | `lambda-event` | logs the event of a Lambda function, with the context `lambda-event`, then runs `then` | `then` |
//! | `publish` | publishes a message, then runs `then` | `to`; `body`: text or JSON; `bytes`: a body of that size instead; `headers`: an object; `content_type`; `key`; `delay_ms`; `times`; `ignore_error`; `then` |
//! | `sql` | runs a statement, logs its rows as JSON with the context `sql`, then runs `then` | `statement`; `parameters`: each text or null; `ignore_error`; `then` |
//! | `expect-count` | acknowledges if the delivery count is `n`, otherwise rejects | `n` |
//! | `sequence` | runs one of the `steps`: the first on the first delivery, and so on; the last one is repeated | `steps` |
//! | `by-role` | runs the command that its setting `ROLE` selects, or else acknowledges | a command for each role |
//!
//! Any other body is acknowledged. An invalid command is rejected as `delivery-error`, because the
//! test is wrong.
//!
//! If `publish` or `sql` gets an error, the call fails with its text. With `ignore_error`, the text
//! is logged with the context `ignored`.
//!
//! Each call first logs `id=… count=… source=… bytes=…` with the context `call`. In a batch, the
//! handler runs the command of each message in turn.

mod effects;

use std::hint::black_box;
use std::time::{Duration, UNIX_EPOCH};

use pumphouse_sdk::{Failure, Message, Outcome, Reason, log};
use serde_json::{Value, json};

pumphouse_sdk::batch_handler!(handle_batch);

type Answer = Result<Outcome, Failure>;

fn handle_batch(messages: &[Message]) -> Result<Vec<Outcome>, Failure> {
    messages.iter().map(handle).collect()
}

fn handle(message: &Message) -> Answer {
    let Message { id, delivery_count, source, body, .. } = message;
    let seen = format!("id={id} count={delivery_count} source={source} bytes={}", body.len());
    log::line(log::Level::Info, "call", &seen);
    match serde_json::from_slice::<Value>(body) {
        Ok(command) if command.get("do").is_some() => run(&command, message),
        _ => Ok(Outcome::ack()),
    }
}

fn run(command: &Value, message: &Message) -> Answer {
    let name = command.get("do").unwrap_or(command).as_str().unwrap_or_default();
    match name {
        "ack" => Ok(Outcome::ack()),
        "defer" => {
            Ok(Outcome::Defer(command.get("ms").and_then(Value::as_u64).map(Duration::from_millis)))
        }
        "reject-until-redriven" if message.header("redrivenFrom").is_some() => {
            then(command, message)
        }
        "reject" | "reject-until-redriven" => Ok(reject(command)),
        "trap" => panic!("trap: {}", text(command)),
        "loop" => compute_forever(),
        "memory" => allocate(),
        "fill" => {
            let _filled = std::hint::black_box(vec![1_u8; (number(command, "mib") << 20) as usize]);
            then(command, message)
        }
        "sleep" => {
            std::thread::sleep(Duration::from_millis(number(command, "ms")));
            then(command, message)
        }
        "hold" => {
            pumphouse_sdk::hold(Duration::from_millis(number(command, "ms")));
            then(command, message)
        }
        "log" => {
            log::info(text(command));
            then(command, message)
        }
        "report" => {
            log::line(log::Level::Info, "report", &report(message));
            then(command, message)
        }
        #[cfg(target_family = "wasm")]
        "lambda-event" => {
            use pumphouse_sdk::wit::bindings::pumphouse::aws::lambda;
            log::line(log::Level::Info, "lambda-event", &lambda::event()?);
            then(command, message)
        }
        "publish" => after(effects::publish(command, message), command, message),
        "sql" => after(effects::query(command), command, message),
        "expect-count" => Ok(expect_count(number(command, "n"), message)),
        "sequence" => sequence(command, message),
        "by-role" => by_role(command, message),
        _ => Ok(unknown(command)),
    }
}

fn then(command: &Value, message: &Message) -> Answer {
    command.get("then").map_or(Ok(Outcome::Ack), |next| run(next, message))
}

/// Runs the command's `then`, unless `result` is an error that the command doesn't ignore.
fn after(result: Result<(), Failure>, command: &Value, message: &Message) -> Answer {
    match result {
        Err(Failure::Error(text)) if command["ignore_error"] == true => {
            log::line(log::Level::Info, "ignored", &text);
        }
        result => result?,
    }
    then(command, message)
}

fn reject(command: &Value) -> Outcome {
    let reason = match command.get("reason").and_then(Value::as_str) {
        Some("unacceptable") => Reason::Unacceptable,
        Some("delivery-error") => Reason::DeliveryError,
        Some("none") | None => Reason::None,
        Some(_) => return unknown(command),
    };
    Outcome::reject(reason, text(command))
}

fn expect_count(expected: u64, message: &Message) -> Outcome {
    let seen = message.delivery_count;
    if u64::from(seen) == expected {
        Outcome::ack()
    } else {
        Outcome::delivery_error(format!("expected count {expected}, saw count {seen}"))
    }
}

fn sequence(command: &Value, message: &Message) -> Answer {
    let steps = command.get("steps").and_then(Value::as_array).map_or(&[][..], Vec::as_slice);
    let step = usize::try_from(message.delivery_count).unwrap_or(usize::MAX);
    match steps.get(step).or(steps.last()) {
        Some(step) => run(step, message),
        None => Ok(unknown(command)),
    }
}

/// Runs the command for this handler's `ROLE`. It reads that setting as an environment variable,
/// because importing `wasi:config` would make every test's configuration need `grants.settings`.
fn by_role(command: &Value, message: &Message) -> Answer {
    let own = std::env::var("ROLE").ok().and_then(|role| command.get(role));
    own.map_or(Ok(Outcome::Ack), |own| run(own, message))
}

fn unknown(command: &Value) -> Outcome {
    Outcome::delivery_error(format!("unknown command {command}"))
}

fn report(message: &Message) -> String {
    let published = message.published_at.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    json!({
        "id": message.id,
        "source": message.source,
        "count": message.delivery_count,
        "headers": message.headers,
        "content-type": message.content_type,
        "ordering-key": message.ordering_key,
        "published-at": published.map(|time| time.as_secs() * 1000 + u64::from(time.subsec_millis())),
    })
    .to_string()
}

fn compute_forever() -> ! {
    let mut steps = 0_u64;
    loop {
        steps = black_box(steps.wrapping_add(1));
    }
}

fn allocate() -> ! {
    let mut blocks = Vec::new();
    loop {
        blocks.push(black_box(vec![1_u8; 1 << 20]));
    }
}

fn text(command: &Value) -> &str {
    command.get("text").and_then(Value::as_str).unwrap_or_default()
}

fn number(command: &Value, name: &str) -> u64 {
    command.get(name).and_then(Value::as_u64).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(count: u32, body: &str) -> Outcome {
        handle(&Message::test(body).with_delivery_count(count)).unwrap()
    }

    #[test]
    fn an_ordinary_message_is_acknowledged() {
        for body in ["", "hello", "{", "7", "{}", r#"{"other":1}"#] {
            assert_eq!(outcome(0, body), Outcome::ack(), "{body}");
        }
    }

    #[test]
    fn each_outcome_can_be_requested() {
        let text = r#"{"do":"reject","reason":"unacceptable","text":"no"}"#;
        assert_eq!(outcome(0, r#"{"do":"ack"}"#), Outcome::ack());
        assert_eq!(outcome(0, r#"{"do":"defer"}"#), Outcome::defer());
        assert_eq!(
            outcome(0, r#"{"do":"defer","ms":1500}"#),
            Outcome::defer_for(Duration::from_millis(1500))
        );
        assert_eq!(outcome(0, text), Outcome::unacceptable("no"));
        assert_eq!(outcome(0, r#"{"do":"reject"}"#), Outcome::reject(Reason::None, ""));
    }

    #[test]
    fn a_sequence_follows_the_delivery_count_and_repeats_its_last_step() {
        let body = r#"{"do":"sequence","steps":["defer",{"do":"defer","ms":1},"ack"]}"#;
        assert_eq!(outcome(0, body), Outcome::defer());
        assert_eq!(outcome(1, body), Outcome::defer_for(Duration::from_millis(1)));
        assert_eq!(outcome(2, body), Outcome::ack());
        assert_eq!(outcome(9, body), Outcome::ack());
    }

    #[test]
    fn an_unexpected_count_is_rejected() {
        assert_eq!(outcome(2, r#"{"do":"expect-count","n":2}"#), Outcome::ack());
        assert_eq!(
            outcome(3, r#"{"do":"expect-count","n":2}"#),
            Outcome::delivery_error("expected count 2, saw count 3")
        );
    }

    #[test]
    fn a_command_can_run_another_one() {
        assert_eq!(outcome(0, r#"{"do":"sleep","ms":1,"then":"defer"}"#), Outcome::defer());
        assert_eq!(outcome(0, r#"{"do":"log","text":"x"}"#), Outcome::ack());
        assert_eq!(outcome(0, r#"{"do":"report","then":{"do":"defer"}}"#), Outcome::defer());
    }

    #[test]
    fn an_invalid_command_is_never_acknowledged() {
        for body in [
            r#"{"do":"akc"}"#,
            r#"{"do":7}"#,
            r#"{"do":"sequence"}"#,
            r#"{"do":"sequence","steps":[]}"#,
            r#"{"do":"reject","reason":"bad mood"}"#,
        ] {
            let outcome = outcome(0, body);
            assert!(
                matches!(outcome, Outcome::Reject { reason: Reason::DeliveryError, .. }),
                "{body}: {outcome:?}"
            );
        }
    }

    #[test]
    #[should_panic(expected = "trap: now")]
    fn a_trap_has_its_text() {
        let _ = outcome(0, r#"{"do":"trap","text":"now"}"#);
    }

    #[test]
    fn a_report_shows_the_message() {
        let message = Message::test("")
            .with_header("k", "v")
            .with_ordering_key("customer")
            .with_published_at(UNIX_EPOCH + Duration::from_millis(1_001));
        let report: Value = serde_json::from_str(&report(&message)).unwrap();
        assert_eq!(report["headers"], json!([["k", "v"]]));
        assert_eq!(report["ordering-key"], "customer");
        assert_eq!(report["published-at"], 1001);
        assert_eq!(report["content-type"], Value::Null);
    }
}
