//! Runs the projects named `google-…`, which are Cloud Run functions.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use pumphouse_e2e::{BUILD_TIMEOUT, TestEnv, build_project, root, run_within};
use pumphouse_test_brokers::{FirestoreEmulator, Google, PubsubEmulator, raw};
use serde_json::json;
use tokio::runtime::Runtime;

use crate::project::expect_acks;

const ACCOUNT: &str = "jobs@acme-shop.iam.gserviceaccount.com";

/// Calls the function in a host and under Google's Functions Framework. Both must send the same
/// requests.
pub(crate) fn compare_requests(project: &Path) {
    let runtime = Runtime::new().expect("a runtime");
    let pubsub = runtime.block_on(PubsubEmulator::start()).expect("Pub/Sub");
    let firestore = runtime.block_on(FirestoreEmulator::start()).expect("Firestore");
    let emulators = [("pubsub", pubsub.endpoint()), ("firestore", firestore.endpoint())];
    let google = runtime.block_on(Google::start(&emulators)).expect("the stand-in for Google");

    let grants = format!(
        "grants.google_service_account = '{ACCOUNT}'\n\
         grants.http = [{{ host = '*.googleapis.com', methods = ['*'] }}]"
    );
    let mut env = TestEnv::new(&configuration(&pubsub, &grants));
    let _ = build_project(&env, project).ok();
    env.set_vars(&google.variables());
    let host = env.spawn();
    host.wait_until(BUILD_TIMEOUT, "a working host", || host.is_working());

    env.publish("jobs", &json!("hello"));
    expect_acks(&env, &host, 1);
    let requests = runtime.block_on(google.take_requests()).expect("the requests");
    // Call the function again, to check that its clients still work when they are reused.
    env.publish("jobs", &json!("hello"));
    expect_acks(&env, &host, 2);
    assert_eq!(host.stop(), 0);

    let (for_tokens, requests): (Vec<_>, Vec<_>) =
        requests.into_iter().partition(|it| it["host"] == "iamcredentials.googleapis.com");
    let id_token = format!("/v1/projects/-/serviceAccounts/{ACCOUNT}:generateIdToken");
    assert!(for_tokens.iter().any(|it| it["path"] == id_token), "{for_tokens:#?}");
    assert!(requests.iter().all(|it| it["account"] == ACCOUNT), "{requests:#?}");

    let input = json!({ "requests": requests, "variables": BTreeMap::from(google.variables()) });
    let mut compare = Command::new("python3");
    compare.arg(root().join("tests/libraries/functions-framework/compare.py"));
    compare.arg(project).arg(env.path("native")).arg(env.port().to_string());
    let output = run_within(BUILD_TIMEOUT, &mut compare, &input.to_string());
    assert!(output.code == 0, "{}{}", output.stdout, output.stderr);
}

/// Publishes three messages to a function that parses each event with Google's published types. The
/// function expects exactly these messages, and must acknowledge all of them.
pub(crate) fn parse_events(project: &Path) {
    let runtime = Runtime::new().expect("a runtime");
    let pubsub = runtime.block_on(PubsubEmulator::start()).expect("Pub/Sub");
    let env = TestEnv::new(&configuration(&pubsub, ""));
    let _ = build_project(&env, project).ok();
    let host = env.spawn();
    host.wait_until(BUILD_TIMEOUT, "a working host", || host.is_working());

    let messages = [
        json!({ "data": "AP/+", "attributes": { "city": "Zürich" }, "orderingKey": "a" }),
        json!({ "data": "aGVsbG8=" }),
        json!({ "attributes": { "body": "none" } }),
    ];
    let (endpoint, path) = (pubsub.endpoint(), "projects/acme-shop/topics/orders:publish");
    for message in &messages {
        let input = json!({ "messages": [message] });
        let response = runtime.block_on(raw::pubsub(&endpoint, "POST", path, &input));
        assert_eq!(response.expect("a response").status, 200);
    }
    expect_acks(&env, &host, messages.len());
    assert_eq!(host.stop(), 0);
}

fn configuration(pubsub: &PubsubEmulator, grants: &str) -> String {
    format!(
        r#"[pubsub]
project = "acme-shop"
endpoint = "{}"
provision = "create"

[tenants.acme.handlers.jobs]
component = "handler.wasm"
limits = {{ memory = "256MiB", deadline = "2m" }}
{grants}

[subscriptions.jobs]
source.pubsub = {{ subscription = "jobs", topic = "orders" }}
handler = "acme/jobs"
concurrency = 1
max_deliveries = 1
dead_letter = {{ embedded.queue = "failed" }}
"#,
        pubsub.endpoint()
    )
}
