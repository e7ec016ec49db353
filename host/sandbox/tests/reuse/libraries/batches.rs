//! Tests calls with several messages in each language. The first message's id says what the probe
//! does with its batch.

use std::sync::Arc;

use pumphouse_contract::ports::{Batch, Effects, Handler as _, Invocation};
use pumphouse_contract::{Fault, FaultKind, Outcome};
use pumphouse_sandbox::{Grants, HandlerSpec, LoadedHandler};

use super::Probe;
use super::compiled::Published;
use crate::common;
use crate::languages::{self, built, orders};

in_languages! {
    each_message_has_its_own_outcome_and_outbox: go javascript python;
    an_answer_that_may_be_meant_for_another_message_fails_the_batch: go javascript python;
    a_handler_that_takes_no_batches_is_refused_with_advice: c go javascript python;
    an_error_that_is_joined_with_the_outcomes_fails_the_batch: go;
    a_function_for_lambda_reports_its_failed_records: go javascript;
}

/// Calls the handler with a batch, given as the id and the body of each message. Returns the
/// result, and for each message the bodies that the handler has published for it.
async fn call(
    handler: &LoadedHandler,
    messages: &[(&str, &str)],
) -> (Result<Vec<Outcome>, Fault>, Vec<String>) {
    let outboxes = Vec::from_iter(messages.iter().map(|_| Arc::new(Published::default())));
    let invocations = messages.iter().zip(&outboxes).map(|((id, body), outbox)| Invocation {
        effects: Effects { outbox: Some(outbox.clone()), ..Effects::default() },
        ..common::invocation(id, body)
    });
    let result = handler.version().call_batch(Batch::new(invocations).unwrap()).await.result;

    let bodies = |outbox: &Arc<Published>| {
        let published = outbox.0.lock().unwrap();
        published.iter().map(|(_, message)| String::from_utf8_lossy(&message.body)).collect()
    };
    (result, outboxes.iter().map(bodies).collect())
}

async fn each_message_has_its_own_outcome_and_outbox(language: &'static str) {
    let probe = Probe::of(language).await;
    let messages = [("each", "defer"), ("2", "ack"), ("3", "reject"), ("4", "ack")];
    let (result, published) = call(&probe.handler, &messages).await;

    use Outcome::{Ack, Defer, Reject};
    assert!(matches!(result.as_deref(), Ok([Defer(None), Ack, Reject(_), Ack])), "{result:?}");
    assert_eq!(published, ["each", "2", "3", "4"]);

    let (result, _) = call(&probe.handler, &[("all", ""), ("2", "")]).await;
    assert_eq!(result, Ok(vec![Ack, Ack]));
}

async fn an_answer_that_may_be_meant_for_another_message_fails_the_batch(language: &'static str) {
    let probe = Probe::of(language).await;
    for (id, error) in [
        ("short", "the length 1 instead of 2"),
        ("reject-all", "too large"),
        ("without-cause", "must name the message that has caused it"),
    ] {
        let fault = call(&probe.handler, &[(id, ""), ("2", "")]).await.0.expect_err(id);
        assert!(fault.kind == FaultKind::Error && fault.detail.contains(error), "{id}: {fault:?}");
    }
}

async fn an_error_that_is_joined_with_the_outcomes_fails_the_batch(language: &'static str) {
    let probe = Probe::of(language).await;
    let fault = call(&probe.handler, &[("wrapped", ""), ("2", "")]).await.0.unwrap_err();
    assert!(fault.detail.contains("the flush failed"), "{fault:?}");
}

async fn a_handler_that_takes_no_batches_is_refused_with_advice(language: &'static str) {
    let config = Some([("NO_BATCHES".into(), "yes".into())].into());
    let spec = HandlerSpec {
        needs_batches: true,
        grants: Grants { config, ..Grants::default() },
        limits: common::deadline_ms(60_000),
        ..languages::spec(&format!("no-batches-{language}"), &orders(language))
    };
    let handler = common::shared().load(spec).await.unwrap();
    let error = handler.prepare(&orders(language)).await.unwrap_err().to_string();
    assert!(error.contains("remove `batch`"), "{error}");
}

async fn a_function_for_lambda_reports_its_failed_records(language: &'static str) {
    let (file, [succeeds, names_first, malformed]) = match language {
        "go" => ("probes-go.wasm", ["succeed", "retry", "respond"]),
        _ => ("lambda-javascript.wasm", ["returns", "names", "malformed"]),
    };
    let spec = HandlerSpec {
        needs_batches: true,
        limits: common::deadline_ms(60_000),
        ..languages::spec(&format!("lambda-batches-{language}"), &built(file))
    };
    let handler = common::shared().load(spec).await.unwrap();
    handler.prepare(&built(file)).await.unwrap();
    // Go's probe `respond` returns its body.
    let body = r#"{"batchItemFailures": [{"itemIdentifier": "unknown"}]}"#;
    let answer = async |id| call(&handler, &[(id, body), ("2", "")]).await.0;

    assert_eq!(answer(succeeds).await, Ok(vec![Outcome::Ack; 2]));
    assert_eq!(answer(names_first).await, Ok(vec![Outcome::Defer(None), Outcome::Ack]));
    let fault = answer(malformed).await.unwrap_err();
    assert!(fault.detail.contains("needs an itemIdentifier"), "{fault:?}");
}
