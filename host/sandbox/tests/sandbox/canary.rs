//! Tests a canary, which runs next to its handler's active version.

use std::sync::Arc;

use pumphouse_contract::Outcome;
use pumphouse_contract::ports::Handler;
use pumphouse_sandbox::{Grants, HandlerSpec, SecretText};

use crate::common::{self, call, description, guest, invocation};

#[tokio::test]
async fn a_canary_runs_next_to_the_current_version_and_follows_new_secrets() {
    let spec = common::spec("canary", &guest("greeter"));
    let with_token = |token: &str| Grants {
        secrets: [("token".to_owned(), SecretText::new(token))].into(),
        ..spec.grants.clone()
    };
    let first = HandlerSpec { grants: with_token("first-token"), ..spec.clone() };
    let handler = common::shared().load(first).await.unwrap();
    let recorder = Arc::default();

    let version = handler.prepare(&guest("secrets")).await.unwrap();
    handler.start_canary(version, 10, Arc::clone(&recorder)).unwrap();
    handler.switch(None, with_token("the-second-token")).unwrap();

    let canary = handler.canary().unwrap();
    assert_eq!(description(&canary.version.call(invocation("m-1", "length")).await), "16");
    assert!(canary.percent == 10 && Arc::ptr_eq(&canary.recorder, &recorder));
    assert_eq!(call(&handler, "Ada").await.result, Ok(Outcome::Ack));

    handler.stop_canary();
    handler.switch(None, with_token("third-token")).unwrap();
    assert!(handler.canary().is_none());
}
