//! Runs handlers that have a Google service account. A local test server stands in for Google's
//! APIs.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use pumphouse_e2e::script::{done, handler};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, root, run_within, shared_user_cache};
use pumphouse_test_brokers::{Google, raw};
use serde_json::{Value, json};

use crate::common::{RECOVERY_TIMEOUT, block_on};
use crate::pubsub::SERVER;

pumphouse_e2e::tests! {
    the_guide_runs_the_example_and_a_redrive_repeats_its_event: pubsub,
    a_missing_permission_names_the_role_to_grant: pubsub,
    messages_wait_while_the_token_service_is_down: pubsub,
}

/// The account in the guide.
const ACCOUNT: &str = "archive@acme-shop.iam.gserviceaccount.com";
const ROLE: &str = "roles/iam.serviceAccountTokenCreator";

/// The time limit for building or compiling Python on a busy machine.
const BUILD_TIMEOUT: Duration = Duration::from_secs(15 * 60);

fn the_guide_runs_the_example_and_a_redrive_repeats_its_event() {
    let google = block_on(Google::start(&[("pubsub", SERVER.endpoint())])).unwrap();
    create_topic("orders", "orders-archive");
    create_topic("orders-dead-letter", "orders-dead-letter");
    let (env, host) = follow_guide(&google);

    // The example function's last step publishes to the topic `results`. Delete that topic, so that
    // the function fails there.
    call_pubsub("DELETE", "topics/results", &Value::Null);
    let failed = publish_order();
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    host.wait_until(TIMEOUT, "the dead letter's error", || {
        env.dead_letters(&[]).stdout.contains("NotFound")
    });
    assert_requests(&google, &failed);

    create_topic("results", "results");
    let handled = publish_order();
    wait_for_result(&host, &handled);
    host.wait_for_metric("pumphouse_deliveries_total", &[("outcome", "ack")], 1);
    assert_requests(&google, &handled);

    let _ = env.dead_letters(&["redrive", "--subscription", "archive"]).ok();
    host.wait_for_metric("pumphouse_redrive_messages_total", &[("result", "handled")], 1);
    wait_for_result(&host, &failed);
    assert_requests(&google, &failed);
    assert_eq!(host.stop(), 0);
}

/// Builds the example, and deploys it to a host with the guide's configuration.
fn follow_guide(google: &Google) -> (TestEnv, Host) {
    let guide = fs::read_to_string(root().join("docs/guides/google.md")).unwrap();
    let configuration = guide.split("```").find_map(|it| it.strip_prefix("toml\n")).unwrap();
    let mut env = TestEnv::new(&format!("{configuration}max_deliveries = 1\n"));

    let project = env.path("archive");
    fs::create_dir(&project).unwrap();
    for name in ["main.py", "requirements.txt"] {
        let example = root().join("guests/python/examples/pubsub-function");
        fs::copy(example.join(name), project.join(name)).unwrap();
    }
    let mut build = env.pumphouse(&find_arguments(&guide, "pumphouse build"));
    build.current_dir(&project).env("XDG_CACHE_HOME", shared_user_cache());
    let _ = run_within(BUILD_TIMEOUT, &mut build, "").ok();

    env.set_vars(&google.variables());
    env.set_var("PUBSUB_EMULATOR_HOST", SERVER.endpoint().trim_start_matches("http://"));
    env.set_var("PUBSUB_PROJECT_ID", Google::PROJECT);
    let mut check = env.pumphouse(&find_arguments(&guide, "pumphouse check"));
    let _ = run_within(TIMEOUT, &mut check, "").ok();

    let mut host = env.spawn();
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    let mut deploy = env.pumphouse(&["deploy", "archive/archive.wasm", "--handler", "archive"]);
    let _ = run_within(BUILD_TIMEOUT, &mut deploy, "").ok();
    host.wait_ready();
    (env, host)
}

fn find_arguments<'a>(guide: &'a str, command: &str) -> Vec<&'a str> {
    let line = guide.lines().find(|line| line.starts_with(command)).unwrap();
    line.split_whitespace().skip(1).take_while(|word| *word != "#").collect()
}

fn call_pubsub(method: &str, path: &str, input: &Value) -> Value {
    let path = format!("projects/{}/{path}", Google::PROJECT);
    let response = block_on(raw::pubsub(&SERVER.endpoint(), method, &path, input)).unwrap();
    assert_eq!(response.status, 200, "{method} {path}: {}", response.body);
    response.body
}

fn create_topic(name: &str, subscription: &str) {
    let topic = call_pubsub("PUT", &format!("topics/{name}"), &Value::Null);
    let settings = json!({ "topic": topic["name"], "ackDeadlineSeconds": 600 });
    call_pubsub("PUT", &format!("subscriptions/{subscription}"), &settings);
}

/// Publishes an order for the example function, and returns the message's id.
fn publish_order() -> Value {
    let data = STANDARD.encode(r#"{"bucket": "orders", "name": "input.txt"}"#);
    let input = json!({ "messages": [{ "data": data }] });
    call_pubsub("POST", "topics/orders:publish", &input)["messageIds"][0].clone()
}

fn wait_for_result(host: &Host, id: &Value) {
    let input = json!({ "maxMessages": 1, "returnImmediately": true });
    let message = host.wait_for(TIMEOUT, "the function's message", || {
        let response = call_pubsub("POST", "subscriptions/results:pull", &input);
        response.pointer("/receivedMessages/0/message").cloned()
    });
    assert_eq!(message["data"], STANDARD.encode("hello"));
    assert_eq!(message["attributes"]["order"], *id);
}

/// Checks that one call has used the function's account, and has inserted this message's row.
fn assert_requests(google: &Google, id: &Value) {
    let mut requests = block_on(google.take_requests()).unwrap();
    requests.retain(|request| request["host"] != "iamcredentials.googleapis.com");
    assert!(requests.iter().all(|request| request["account"] == ACCOUNT), "{requests:#?}");

    let path = "/bigquery/v2/projects/acme-shop/datasets/shop/tables/orders/insertAll";
    let inserts = Vec::from_iter(requests.iter().filter(|request| request["path"] == path));
    assert_eq!(inserts.len(), 1, "{requests:#?}");
    let body: Value = serde_json::from_str(inserts[0]["body"].as_str().unwrap()).unwrap();
    assert_eq!(body["rows"], json!([{ "insertId": id, "json": { "id": id, "text": "hello" } }]));
}

fn a_missing_permission_names_the_role_to_grant() {
    let (google, env) = start_with_scripted_handler();
    block_on(google.set_iam("denied")).unwrap();
    let names_role = |text: &str| text.contains(ROLE) && text.contains(ACCOUNT);

    let check = env.command("check", &["--connect"]);
    assert!(check.code == 78 && names_role(&check.stdout), "{check:#?}");

    let mut host = env.spawn();
    host.wait_until(RECOVERY_TIMEOUT, "the role in the status", || {
        names_role(&env.command("status", &[]).stdout)
    });

    block_on(google.set_iam("up")).unwrap();
    host.wait_ready();
    host.wait_until_done(TIMEOUT, &[env.publish("work", &done())]);
    assert!(!env.command("status", &[]).stdout.contains(ROLE));
    assert_eq!(host.stop(), 0);
}

fn messages_wait_while_the_token_service_is_down() {
    let lifetime = Duration::from_secs(5);
    let (google, env) = start_with_scripted_handler();
    block_on(google.set_token_lifetime(lifetime)).unwrap();
    let host = env.start();

    block_on(google.set_iam("down")).unwrap();
    host.wait_for_line("cloud credentials unavailable");
    // Wait until the token has expired, and then until the host's open request for messages has
    // ended, which takes up to 20 s. Otherwise that request would take the test's message. This
    // problem needs a short token: with one that lasts an hour, the host stops five minutes before
    // the expiry.
    sleep(lifetime + Duration::from_secs(25));
    let id = env.publish("work", &done());
    sleep(Duration::from_secs(2));
    assert!(env.calls().is_empty());
    let status = env.command("status", &[]);
    assert!(status.stdout.contains("can't impersonate"), "{status:#?}");

    block_on(google.set_iam("up")).unwrap();
    host.wait_until_done(RECOVERY_TIMEOUT, std::slice::from_ref(&id));
    assert_eq!(env.delivery_counts(&id), [0]);
    assert_eq!(host.stop(), 0);
}

fn start_with_scripted_handler() -> (Google, TestEnv) {
    let google = block_on(Google::start(&[])).unwrap();
    let mut env = TestEnv::new(&format!(
        r#"{}grants.google_service_account = "{ACCOUNT}"

[subscriptions.work]
source.embedded.queue = "work"
handler = "acme/work"
max_deliveries = 1
dead_letter.embedded.queue = "failed"
"#,
        handler("10s")
    ));
    env.set_vars(&google.variables());
    (google, env)
}
