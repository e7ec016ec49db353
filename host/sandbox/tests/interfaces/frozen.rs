//! Runs the components in `tests/frozen`. They are never rebuilt, so they show whether a change of
//! the interface would break handlers that are already deployed.

use std::time::Duration;

use pumphouse_contract::{Outcome, Reason, Rejection};
use pumphouse_sandbox::Limits;

use crate::common::{self, call};

#[tokio::test]
async fn handlers_built_for_version_1_0_0_still_run() {
    let log = common::log();
    let load = async |file| {
        let path = common::root().join("tests/frozen/handler-1.0.0").join(file);
        common::load("frozen", &path, Limits::default()).await.unwrap()
    };
    let conformance = load("conformance.wasm").await;
    let rejection = Rejection { reason: Reason::DeliveryError, description: "no".into() };
    for (body, outcome) in [
        (r#"{"do":"expect-count","n":0}"#, Outcome::Ack),
        (r#"{"do":"defer","ms":1500}"#, Outcome::Defer(Some(Duration::from_millis(1_500)))),
        (r#"{"do":"reject","reason":"delivery-error","text":"no"}"#, Outcome::Reject(rejection)),
    ] {
        assert_eq!(call(&conformance, body).await.result, Ok(outcome));
    }
    assert_eq!(call(&*load("greeter.wasm").await, "Ada").await.result, Ok(Outcome::Ack));
    assert!(log.lines_with("test/frozen").concat().contains("Hi, Ada!"));
}
