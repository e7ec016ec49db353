//! Runs the same example handler, written in every language, with the test vectors in
//! `guests/testing/vectors`. Each vector is a message and its expected outcome. The components are
//! built by `cargo xtask guests --all`.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use pumphouse_contract::ports::{Effects, Handler, Invocation};
use pumphouse_contract::{Count, Message, Outcome, Timestamp};
use pumphouse_sandbox::{HandlerSpec, InstancePolicy, Limits, LoadedHandler};
use serde::Deserialize;

use crate::common::{self, root};

in_languages! {
    a_handler_answers_every_vector: c go javascript python;
    a_reused_instance_frees_its_memory: c go javascript python;
}

#[derive(Deserialize)]
struct Vector {
    name: String,
    message: MessageSpec,
    outcome: Expected,
}

/// The message format of `pumphouse invoke`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, default)]
#[derive(Default)]
struct MessageSpec {
    id: String,
    source: String,
    delivery_count: u32,
    headers: std::collections::BTreeMap<String, String>,
    content_type: Option<String>,
    ordering_key: Option<String>,
    published_at: Option<u64>,
    body: String,
    body_base64: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Expected {
    Ack(String),
    Reject { reject: String, description: Option<String> },
    // Must be last, because a missing field also counts as null.
    Defer { defer: Option<u64> },
}

fn vectors() -> Vec<Vector> {
    let text = std::fs::read_to_string(root().join("guests/testing/vectors/orders.json")).unwrap();
    serde_json::from_str(&text).unwrap()
}

fn invocation(spec: MessageSpec) -> Invocation {
    let body = match spec.body_base64 {
        Some(text) => BASE64.decode(text).unwrap(),
        None => spec.body.into_bytes(),
    };
    let message = Message {
        id: spec.id,
        headers: spec.headers.into_iter().collect(),
        content_type: spec.content_type,
        ordering_key: spec.ordering_key,
        published_at: spec.published_at.map(Timestamp),
        body: body.into(),
    };
    Invocation {
        message: Arc::new(message),
        source: spec.source.into(),
        subscription: "shared".into(),
        count: Count(spec.delivery_count),
        event_source: None,
        lambda_metadata: None,
        may_start_late: true,
        effects: Effects::default(),
    }
}

fn matches(outcome: &Outcome, expected: &Expected) -> bool {
    match (outcome, expected) {
        (Outcome::Ack, Expected::Ack(text)) => text == "ack",
        (Outcome::Defer(after), Expected::Defer { defer }) => {
            *after == defer.map(Duration::from_millis)
        }
        (Outcome::Reject(rejection), Expected::Reject { reject, description }) => {
            let text = &rejection.description;
            rejection.reason.label() == reject
                && description.as_ref().map_or(!text.is_empty(), |expected| expected == text)
        }
        _ => false,
    }
}

/// Runs every vector with a new instance, and three times with a reused one.
async fn a_handler_answers_every_vector(language: &str) {
    let component = orders(language);
    for (instances, rounds) in [(InstancePolicy::Fresh, 1), (InstancePolicy::Reused, 3)] {
        let handler = load(language, &component, instances).await;
        for _ in 0..rounds {
            for Vector { name, message, outcome } in vectors() {
                let result = handler.version().call(invocation(message)).await.result;
                let is_expected = result.as_ref().is_ok_and(|actual| matches(actual, &outcome));
                assert!(
                    is_expected,
                    "{language}, {instances:?}: {name}: {result:?}, not {outcome:?}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_handler_in_rust_answers_every_vector() {
    a_handler_answers_every_vector("rust").await;
}

/// Calls a reused instance until its runtime must have collected garbage many times. This is risky
/// in Go, whose collector asks the host for the time. A component must not call the host while the
/// host writes a message into it, so a collection at that moment would trap.
async fn a_reused_instance_frees_its_memory(language: &str) {
    let handler = load(language, &orders(language), InstancePolicy::Reused).await;
    let note = "n".repeat(16 * 1_024);
    let body = format!(r#"{{"id":"A-1","quantity":2,"note":"{note}"}}"#);
    for call in 1..=800 {
        let spec = MessageSpec { id: "m-1".into(), body: body.clone(), ..MessageSpec::default() };
        let result = handler.version().call(invocation(spec)).await.result;
        assert_eq!(result, Ok(Outcome::Ack), "{language}, call {call}");
    }
}

async fn load(language: &str, component: &Path, instances: InstancePolicy) -> Arc<LoadedHandler> {
    let limits = Limits { deadline: Duration::from_secs(60), ..Limits::default() };
    let spec = HandlerSpec {
        limits,
        instances: Some(instances),
        grants: Default::default(),
        ..spec(&format!("orders-{language}"), component)
    };
    common::shared().load(spec).await.unwrap()
}

/// Describes a handler of the tenant `acme`. Compiled code is cached for each tenant, and the
/// end-to-end tests use `acme` too. So each interpreter is compiled only once for all tests.
pub(crate) fn spec(name: &str, component: &Path) -> HandlerSpec {
    HandlerSpec { name: format!("acme/{name}"), ..common::spec(name, component) }
}

/// The path of the example handler in this language.
pub(crate) fn orders(language: &str) -> PathBuf {
    match language {
        "rust" => common::guest("orders"),
        _ => built(&format!("orders-{language}.wasm")),
    }
}

/// The path of a component in another language than Rust.
pub(crate) fn built(file: &str) -> PathBuf {
    let path = root().join("guests/target/languages").join(file);
    assert!(path.exists(), "{} is missing: run `cargo xtask guests --all`", path.display());
    path
}
