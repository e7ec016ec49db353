//! Tests JavaScript functions that were written for AWS Lambda or Google Cloud Run. The message's
//! id chooses what the test function does.

use pumphouse_contract::event_source::{EventSource, SqsQueue};
use pumphouse_contract::ports::{Handler as _, Invocation};
use pumphouse_contract::{CallReport, Outcome};
use pumphouse_sandbox::{Grants, HandlerSpec, TcpRule};

use super::Server;
use crate::common::{self, description};
use crate::languages::{self, built};

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_function_for_lambda_answers_by_returning_or_calling_back() {
    let (component, limits) = (built("lambda-javascript.wasm"), common::deadline_ms(60_000));
    let spec = HandlerSpec { limits, ..languages::spec("lambda", &component) };
    let handler = common::shared().load(spec).await.unwrap();
    let call = async |id| handler.version().call(common::invocation(id, "order")).await.result;

    assert_eq!(call("returns").await, Ok(Outcome::Ack));
    for id in ["names", "plain", "malformed", "callback", "text", "agent", "defers"] {
        assert_eq!(call(id).await, Ok(Outcome::Defer(None)), "{id}");
    }
    assert!(matches!(call("rejects").await, Ok(Outcome::Reject { .. })));
    for (id, start) in [
        ("throws", "Error: order true (probe/lambda.js:"),
        ("callback-error", "Error: late"),
        ("late-error", "SyntaxError"),
        ("unawaited", "TypeError: fetch failed"),
        ("unawaited-publish", "Error: no such topic"),
        ("unawaited-callback", "Error: not sent"),
        ("generator", "TypeError: the function returned a generator"),
        ("async-generator", "TypeError: the function returned a generator"),
        ("interrupted", "SyntaxError"),
        ("after-interruption", "Error: connected"),
    ] {
        let fault = call(id).await.unwrap_err();
        assert!(fault.detail.starts_with(start), "{fault:?}");
    }

    let detail = call("wrapped").await.unwrap_err().detail;
    assert!(
        detail.contains("; caused by RangeError") && detail.ends_with("[ amount ]"),
        "{detail}"
    );
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_function_for_lambda_gets_its_queue_and_a_receipt_handle_from_the_host() {
    let (component, limits) = (built("lambda-javascript.wasm"), common::deadline_ms(60_000));
    let spec = HandlerSpec { limits, ..languages::spec("lambda-handle", &component) };
    let handler = common::shared().load(spec).await.unwrap();
    let arn = "arn:aws:sqs:eu-west-1:123456789012:orders";

    let queue = EventSource::Sqs(SqsQueue { arn: Some(arn.into()), ..SqsQueue::default() });
    let invocation =
        Invocation { event_source: Some(queue.into()), ..common::invocation("quotes", "") };
    let fault = handler.version().call(invocation).await.result.unwrap_err();
    assert!(fault.detail.contains(&format!("{arn} eu-west-1 pumphouse-receipt-")), "{fault:?}");
}

/// Describes a handler whose component is `KIND-javascript.wasm`. `style` chooses a function in
/// `probe/google.js`.
fn cloud_run_spec(kind: &str, style: &str) -> HandlerSpec {
    let component = built(&format!("{kind}-javascript.wasm"));
    HandlerSpec {
        limits: common::deadline_ms(60_000),
        grants: Grants {
            config: Some([("STYLE".into(), style.into())].into()),
            ..Grants::default()
        },
        ..languages::spec(&format!("js-{kind}-{style}"), &component)
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_cloud_run_function_is_acked_only_after_its_work() {
    let handler = common::shared().load(cloud_run_spec("cloud-event", "plain")).await.unwrap();
    let call = async |id| handler.version().call(common::invocation(id, "order")).await;

    assert_eq!(description(&call("event").await), "on-message cloudevent order");
    for (id, start) in [
        ("late-error", "SyntaxError"),
        ("generator", "TypeError: the function returned a generator"),
        ("unawaited-publish", "Error: no such topic"),
        ("unawaited-pause", "SyntaxError"),
        ("unawaited-retry", "SyntaxError"),
        ("interrupted", "Error: interrupted"),
    ] {
        let fault = call(id).await.result.unwrap_err();
        assert!(fault.detail.starts_with(start), "{id}: {fault:?}");
    }
    for id in ["publishes", "returns", "uncleared-timeout"] {
        assert_eq!(call(id).await.result, Ok(Outcome::Ack), "{id}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_plain_cloud_run_function_is_acked_while_its_socket_stays_open() {
    let server = Server::start();
    let port = server.ports[2].to_string();
    let echo = TcpRule::parse(&format!("127.0.0.1:{port}")).unwrap();
    let mut spec = cloud_run_spec("cloud-event", "socket");
    spec.grants.tcp = vec![TcpRule { private: true, ..echo }];
    let handler = common::shared().load(spec).await.unwrap();

    let report = handler.version().call(common::invocation("open-socket", &port)).await;
    assert_eq!(report.result, Ok(Outcome::Ack));
    let report = handler.version().call(common::invocation("late-error", "")).await;
    assert!(report.result.unwrap_err().detail.starts_with("SyntaxError"));
}

/// Calls an exported Cloud Run function, with this value of `FUNCTION_SIGNATURE_TYPE`.
async fn call_exported(style: &str, signature: Option<&str>) -> CallReport {
    let mut spec = cloud_run_spec("background", style);
    if let Some(signature) = signature {
        spec.name = format!("{}-{signature}", spec.name);
        let variables = spec.grants.config.as_mut().unwrap();
        variables.insert("FUNCTION_SIGNATURE_TYPE".into(), signature.into());
    }
    let handler = common::shared().load(spec).await.unwrap();
    handler.version().call(common::invocation("7", "order")).await
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn the_setting_or_the_parameters_choose_the_event_of_an_exported_function() {
    for (style, signature, expected) in [
        ("plain", None, "background event order 7 google.pubsub.topic.publish"),
        ("firebase", None, "order"),
        ("cloudevent", Some("cloudevent"), "order"),
        ("message", Some("event"), "order"),
        ("both-clouds", Some("event"), "order"),
    ] {
        assert_eq!(description(&call_exported(style, signature).await), expected, "{style}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_cloud_run_function_with_a_callback_must_call_it() {
    let handler = common::shared().load(cloud_run_spec("background", "callback")).await.unwrap();
    let call = async |id| handler.version().call(common::invocation(id, "order")).await.result;

    assert_eq!(call("succeeds").await, Ok(Outcome::Ack));
    for (id, text) in [("fails", "Error: late"), ("never", "never called its callback")] {
        let fault = call(id).await.unwrap_err();
        assert!(fault.detail.contains(text), "{fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn an_exported_function_is_not_called_if_its_event_is_in_doubt() {
    for (style, signature, advice) in [
        ("cloudevent", None, "set FUNCTION_SIGNATURE_TYPE"),
        ("wrapped", None, "set FUNCTION_SIGNATURE_TYPE"),
        ("plain", Some("http"), "is an HTTP function"),
        ("plain", Some("lambda"), "invalid FUNCTION_SIGNATURE_TYPE"),
    ] {
        let fault = call_exported(style, signature).await.result.unwrap_err();
        assert!(fault.detail.contains(advice), "{style}: {fault:?}");
    }
}

#[tokio::test]
#[ignore = "needs `cargo xtask guests --all`"]
async fn a_function_fails_if_it_reads_the_event_of_the_other_cloud() {
    for (kind, style, advice) in [
        ("background", "lambda", "`--entry MODULE.FUNCTION`"),
        ("background", "catching-lambda", "`--entry MODULE.FUNCTION`"),
        ("background", "both-clouds", "set FUNCTION_SIGNATURE_TYPE"),
        ("lambda", "plain", "of Google's event, but gets Lambda's"),
    ] {
        let handler = common::shared().load(cloud_run_spec(kind, style)).await.unwrap();
        let report = handler.version().call(common::invocation("7", "order")).await;
        let fault = report.result.unwrap_err();
        assert!(fault.detail.contains(advice), "{style}: {fault:?}");
    }
}
