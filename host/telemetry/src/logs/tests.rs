use std::io::Write;
use std::sync::{Arc, Mutex};

use serde_json::Value;

use super::*;

#[derive(Debug, Clone, Default)]
struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// All lines that `log` writes. The default level of the library `client` is `error`.
fn capture(format: LogFormat, is_terminal: bool, filter: &str, log: impl FnOnce()) -> Vec<String> {
    let buffer = Buffer::default();
    let writer = buffer.clone();
    let layer =
        LineLayer { writer: move || writer.clone(), style: style(format, is_terminal, false) };
    let filter = parse_filter("client=error", filter).unwrap();
    let subscriber = tracing_subscriber::registry().with(layer).with(filter);
    tracing::subscriber::with_default(subscriber, log);
    let text = String::from_utf8(buffer.0.lock().unwrap().clone()).unwrap();
    assert!(text.is_empty() || text.ends_with('\n'), "{text:?}");
    text.lines().map(ToOwned::to_owned).collect()
}

fn one_line(format: LogFormat, log: impl FnOnce()) -> String {
    let lines = capture(format, false, "info", log);
    assert_eq!(lines.len(), 1, "{lines:#?}");
    lines.into_iter().next().unwrap()
}

fn json(log: impl FnOnce()) -> Value {
    serde_json::from_str(&one_line(LogFormat::Json, log)).unwrap()
}

/// Text that a guest or a broker could send to forge a log line in either format.
const FORGERY: &str = "no\n2026-11-30T02:50:14Z ERROR pumphouse: gone\r\u{1b}[2K\u{2028}{\"level\":\"ERROR\"}\u{0}\u{9b}1m\u{202e}\" outcome=\"ack";

fn log_in_every_field(text: &str) {
    let span = tracing::info_span!("process", subscription = "orders", message_id = %text, late = tracing::field::Empty);
    span.record("late", text);
    let _entered = span.enter();
    let error = std::io::Error::other(text.to_owned());
    tracing::warn!(display = %text, debug = ?text, plain = text, error = &error as &dyn std::error::Error, "{text}");
}

#[test]
fn no_value_can_forge_a_line_of_text() {
    let line = one_line(LogFormat::Text, || log_in_every_field(FORGERY));
    let unescaped: Vec<char> = line.chars().filter(|c| c.is_control() || !c.is_ascii()).collect();
    assert!(unescaped.is_empty(), "{unescaped:?} in {line}");
    assert!(line.contains(r"no\n2026"), "{line}");
    // Quotation marks in values are escaped, so a value can't forge a field either.
    assert!(line.contains(r#"plain="no\n"#) && line.contains(r#"\" outcome=\"ack""#), "{line}");
}

#[test]
fn no_value_can_forge_a_line_of_json() {
    let line = json(|| log_in_every_field(FORGERY));
    for field in ["message", "message_id", "late", "display", "plain", "error"] {
        assert_eq!(line[field], FORGERY, "{field}");
    }
    assert_eq!(line["level"], "WARN");
}

#[test]
fn a_line_of_json_cannot_control_a_terminal_even_if_it_was_shortened() {
    for text in [1, 1_000].map(|times| FORGERY.repeat(times)) {
        let line = one_line(LogFormat::Json, || log_in_every_field(&text));
        assert!(line.replace('…', "").is_ascii(), "{line:?}");
    }
}

#[test]
fn no_line_is_longer_than_the_limit() {
    // JSON needs six bytes for a control character.
    for text in ["x", "é", "\u{1}", FORGERY].map(|part| part.repeat(20_000)) {
        let line = one_line(LogFormat::Text, || log_in_every_field(&text));
        assert!(line.len() < MAX_LINE_BYTES, "{}", line.len());

        let line = one_line(LogFormat::Json, || log_in_every_field(&text));
        assert!(line.len() < MAX_LINE_BYTES, "{}", line.len());
        let line: Value = serde_json::from_str(&line).unwrap();
        assert_eq!((&line["level"], &line["subscription"]), (&"WARN".into(), &"orders".into()));
        assert!(line["error"].as_str().unwrap().len() > 100, "{line}");
    }
}

#[test]
fn a_line_of_text_has_no_repeated_or_empty_fields() {
    let line = one_line(LogFormat::Text, || {
        let _span = tracing::info_span!("process", message_id = "m-1", delivery = 2).entered();
        tracing::info!(
            message_id = "m-1",
            took = 1.5,
            text = "two words",
            empty = "",
            "message acknowledged"
        );
    });
    let (time, rest) = line.split_once(' ').unwrap();
    assert!(time.ends_with('Z'), "{line}");
    let expected =
        r#"INFO message acknowledged message_id=m-1 took=1.5 text="two words" delivery=2"#;
    assert_eq!(rest.trim_start(), expected);
}

#[test]
fn json_in_a_line_of_text_is_escaped_only_if_it_could_forge_a_field() {
    for (text, expected) in [
        (r#"{"id": "A-1"}"#, r#"'{"id": "A-1"}'"#),
        (r#"add `host = "a"`"#, r#"'add `host = "a"`'"#),
        (r#"{"a": "it's"}\"#, r#"'{"a": "it\'s"}\\'"#),
        (r#""a" outcome=ack"#, r#""\"a\" outcome=ack""#),
    ] {
        let line = one_line(LogFormat::Text, || tracing::info!(text));
        assert_eq!(line.split_once("text=").unwrap().1, expected);
    }
}

#[test]
fn a_line_of_json_holds_the_fields_of_its_spans() {
    let line = json(|| {
        let outer = tracing::info_span!("poll", subscription = "orders", attempt = 1);
        let _outer = outer.entered();
        let inner = tracing::info_span!(
            "process",
            message_id = "m-1",
            attempt = 2,
            trace_id = tracing::field::Empty
        );
        inner.record("trace_id", "4bf92f3577b34da6a3ce929d0e0e4736");
        let _inner = inner.entered();
        tracing::info!(
            outcome = "ack",
            redelivered = true,
            count = 3_u64,
            level = "odd",
            "message acknowledged"
        );
    });
    let expected = [
        ("level", Value::from("INFO")),
        ("message", Value::from("message acknowledged")),
        ("target", Value::from(module_path!())),
        ("subscription", Value::from("orders")),
        ("message_id", Value::from("m-1")),
        ("trace_id", Value::from("4bf92f3577b34da6a3ce929d0e0e4736")),
        ("attempt", Value::from(2)),
        ("outcome", Value::from("ack")),
        ("redelivered", Value::from(true)),
        ("count", Value::from(3)),
        ("level_", Value::from("odd")),
    ];
    for (field, value) in &expected {
        assert_eq!(line[*field], *value, "{field} of {line}");
    }
    assert!(line["timestamp"].as_str().unwrap().ends_with('Z'), "{line}");
    assert_eq!(line.as_object().unwrap().len(), expected.len() + 1, "{line}");
}

#[derive(Debug, thiserror::Error)]
#[error("settling failed")]
struct Outer(#[source] std::io::Error);

#[test]
fn an_error_is_shown_with_its_causes() {
    let error = Outer(std::io::Error::other("connection reset"));
    let line = json(|| tracing::warn!(error = &error as &dyn std::error::Error, "not settled"));
    assert_eq!(line["error"], "settling failed: connection reset");
}

#[test]
fn the_filter_decides_by_target_and_level() {
    let log = || {
        tracing::debug!("debug");
        tracing::info!("info");
        tracing::info!(target: "aws_sdk", "noise");
    };
    assert_eq!(capture(LogFormat::Json, false, "info,aws_sdk=warn", log).len(), 1);
    assert_eq!(capture(LogFormat::Json, false, "debug", log).len(), 3);
    assert_eq!(capture(LogFormat::Json, false, "off", log).len(), 0);
    parse_filter("", "info,pumphouse_pump=loud").unwrap_err();
}

#[test]
fn a_library_stays_quiet_until_the_filter_names_it() {
    let log = || {
        tracing::info!(target: "client_rust::route", "noise");
        tracing::error!(target: "client_rust", "broken");
        tracing::info!("ours");
    };
    let count_lines = |filter| capture(LogFormat::Json, false, filter, log).len();
    assert_eq!(count_lines("info"), 2);
    assert_eq!(count_lines("debug"), 2);
    assert_eq!(count_lines("info,client=info"), 3);
    assert_eq!(count_lines("client_rust::route=debug,info"), 3);
    assert_eq!(count_lines("info,client=off"), 1);
    assert_eq!(count_lines("error"), 1);
}

#[test]
fn auto_means_text_only_on_a_terminal() {
    let log = || tracing::info!("started");
    assert!(capture(LogFormat::Auto, false, "info", log)[0].starts_with('{'));
    assert!(!capture(LogFormat::Auto, true, "info", log)[0].starts_with('{'));
}
