//! Tests how the lines that handlers log or print appear in the host's log.

use pumphouse_contract::Outcome;
use pumphouse_sandbox::{Grants, HandlerSpec, Limits};

use crate::common::{self, fault, guest, invocation};
use pumphouse_contract::ports::{Batch, Handler};

/// Each line must have the fields that operators search for.
#[tokio::test]
async fn a_line_names_its_handler_and_message() {
    let log = common::log();
    let handler = common::load("greeter", &guest("greeter"), Limits::default()).await.unwrap();
    let report = handler.version().call(invocation("greet-1", "Ada")).await;
    assert_eq!(report.result, Ok(Outcome::Ack));
    let lines = log.lines_with("greet-1");
    let line = lines.first().expect("a line");
    for part in [
        r#""message":"handler log""#,
        r#""target":"pumphouse::handler""#,
        r#""handler":"test/greeter""#,
        r#""text":"Hi, Ada!""#,
        r#""level":"INFO""#,
        &format!(r#""version":"{}""#, &handler.version().digest()[..12]),
    ] {
        assert!(line.contains(part), "{part} in {line}");
    }
    assert_eq!(line.matches(r#""level"#).count(), 1, "{line}");
}

#[tokio::test]
async fn no_line_can_be_forged() {
    let log = common::log();
    let handler = common::load("forge", &guest("hostile"), Limits::default()).await.unwrap();
    let report = handler.version().call(invocation("forge-1", "forge")).await;
    assert!(matches!(report.result, Ok(Outcome::Reject(_))), "{report:?}");
    let lines = log.lines_with("FORGED");
    assert!(lines.len() >= 12, "{}", lines.len());
    for line in lines {
        assert!(line.starts_with('{') && line.contains("handler log"), "{line}");
        assert!(!line.contains(|c: char| c.is_ascii_control()), "{line}");
    }
}

#[tokio::test]
async fn printed_lines_are_in_the_fault_and_in_the_log_unless_logging_is_off() {
    let log = common::log();
    let quiet = HandlerSpec {
        grants: Grants { logging: false, ..Grants::default() },
        ..common::spec("quiet-panic", &guest("conformance"))
    };
    let quiet = common::shared().load(quiet).await.unwrap();
    let loud = common::load("loud-panic", &guest("conformance"), Limits::default()).await.unwrap();
    for handler in [&quiet, &loud] {
        let fault = fault(handler, r#"{"do":"trap","text":"as told"}"#).await;
        assert!(fault.last_logs.iter().any(|line| line.contains("as told")), "{fault:?}");
    }
    let is_info = |line: &String| line.contains("as told") && line.contains(r#""level":"INFO""#);
    assert!(log.lines_with("test/loud-panic").iter().any(is_info));
    assert!(!log.lines_with("test/quiet-panic").iter().any(|line| line.contains("handler log")));
}

#[tokio::test]
async fn a_diagnosis_has_no_lines_of_other_messages() {
    let handler = common::load("mixed", &guest("conformance"), Limits::default()).await.unwrap();
    let rejected = || invocation("1", r#"{"do":"log","text":"mine","then":{"do":"reject"}}"#);
    let alone = handler.version().call(rejected()).await;
    assert!(alone.diagnosis.unwrap().logs.concat().contains("mine"));

    let batch = Batch::new([rejected(), invocation("2", r#"{"do":"log","text":"theirs"}"#)]);
    let report = handler.version().call_batch(batch.unwrap()).await;
    assert!(report.outcomes().len() == 2 && report.diagnosis.is_none(), "{report:?}");
}

#[tokio::test]
async fn a_guests_lines_are_logged_in_the_callers_span() {
    use tracing::Instrument;
    let log = common::log();
    let handler = common::load("spans", &guest("greeter"), Limits::default()).await.unwrap();
    let span = tracing::info_span!("process", trace = "the-callers-own");
    let version = handler.version();
    let call = async { version.call(invocation("span-1", "Ada")).await };
    assert_eq!(call.instrument(span).await.result, Ok(Outcome::Ack));
    assert!(log.lines_with("span-1").iter().any(|line| line.contains("the-callers-own")));
}
