//! Tests that a tenant can publish test messages to its own subscription. `tokens.rs` checks that
//! it can't publish to another tenant's.

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Response, TIMEOUT, TestEnv, request};
use serde_json::{Value, json};

use crate::tenants::tokens::{as_tenant, create_token};

pumphouse_e2e::tests! {
    a_tenant_reaches_its_handler_while_the_operator_allows_it,
    a_test_message_is_refused_if_others_could_get_it,
    a_test_message_cannot_forge_metadata,
    a_flood_of_test_messages_stops_only_its_tenant,
}

/// The subscriptions are paused, so their queues show what was published.
fn config() -> String {
    let mut text = String::new();
    for tenant in ["acme", "other"] {
        text += &format!(
            "[tenants.{tenant}.handlers.work]\ncomponent = '{{guests}}/conformance.wasm'\n"
        );
    }
    for (name, tenant, queue, extra) in [
        ("work", "acme", "work", "deduplicate.key = 'header:order-id'"),
        ("theirs", "other", "theirs", "dead_letter.embedded.queue = 'dead'"),
        ("repair", "acme", "dead", "reads_dead_letters = true"),
        ("first", "acme", "shared", ""),
        ("second", "acme", "shared", ""),
    ] {
        text += &format!(
            "[subscriptions.{name}]\nsource.embedded.queue = '{queue}'\nhandler = '{tenant}/work'\n\
             allow_test_messages = true\npaused = true\n{extra}\n"
        );
    }
    text
}

fn send(env: &TestEnv, token: &str, subscription: &str, message: &Value) -> Response {
    let url = format!("{}/v1/subscriptions/{subscription}/messages", env.admin());
    request("POST", &url, token, message)
}

fn a_tenant_reaches_its_handler_while_the_operator_allows_it() {
    let config = config().replace("paused = true", "");
    let env = TestEnv::new(&config);
    let host = env.start();
    let token = create_token(&env, "acme/laptop", "deploy");
    let body = done().to_string();
    let publish =
        |token: &str| as_tenant(&env, token, &["publish", "work", "--json", "--body", &body]);

    let ids = publish(&token).ok().published_ids();
    host.wait_until_done(TIMEOUT, &ids);
    let audit = host.wait_for_line("test message published");
    assert_eq!(ids, [audit.field("message_id")]);
    assert!(audit.field("caller").ends_with("acme/laptop"), "{audit:?}");

    env.configure(&config.replace("allow_test_messages = true", ""));
    host.wait_for_line("configuration reloaded");
    let refused = publish(&token);
    assert!(refused.stderr.contains("`allow_test_messages = true`"), "{refused:#?}");
    let _ = publish(&env.token()).ok();
}

fn a_test_message_is_refused_if_others_could_get_it() {
    let env = TestEnv::new(&config());
    let _host = env.start();
    let token = create_token(&env, "acme/laptop", "operate");

    let message = json!({ "source": "theirs" });
    let status = |subscription| send(&env, &token, subscription, &message).status;
    assert_eq!(["work", "theirs", "repair", "first"].map(status), [201, 404, 409, 409]);
    assert_eq!(["work", "theirs", "dead", "shared"].map(|it| env.peek(it).len()), [1, 0, 0, 0]);
}

fn a_test_message_cannot_forge_metadata() {
    let env = TestEnv::new(&config());
    let _host = env.start();
    let token = create_token(&env, "acme/laptop", "deploy");

    for name in [
        "rejectedBy",
        "REJECTIONREASON",
        "firstMessageId",
        "redriveCount",
        "idempotency-key",
        "order-id",
        "pumphouse",
        "ApproximateReceiveCount",
        "CloudPubSubDeadLetterSourceSubscription",
    ] {
        let answer = send(&env, &token, "work", &json!({ "headers": { name: "1" } }));
        assert!(answer.status == 422 && answer.text.contains(name), "{answer:?}");
    }

    let forged = json!({ "id": "forged", "delivery_count": 7, "headers": { "type": "order" } });
    assert_eq!(send(&env, &token, "work", &forged).status, 201);
    let [queued] = &env.peek("work")[..] else { panic!("expected one message") };
    assert_ne!(queued["id"], "forged");
    assert_eq!((&queued["delivery_count"], &queued["headers"]), (&json!(0), &forged["headers"]));
}

fn a_flood_of_test_messages_stops_only_its_tenant() {
    let env = TestEnv::new(&format!("[embedded]\nmode = 'memory'\n{}", config()));
    let _host = env.start();
    let [token, other] = ["acme/a", "other/b"].map(|name| create_token(&env, name, "deploy"));

    let file = env.path("body");
    for (size, is_too_large) in [(256 << 10, false), (300 << 10, true)] {
        std::fs::write(&file, vec![0; size]).unwrap();
        let output =
            as_tenant(&env, &token, &["publish", "work", "--file", file.to_str().unwrap()]);
        let found = (output.code != 0, output.stderr.contains("too large"));
        assert_eq!(found, (is_too_large, is_too_large), "{output:#?}");
    }

    let flood = as_tenant(&env, &token, &["publish", "work", "--body", "a", "--count", "1000"]);
    assert!(flood.stderr.contains("60 test messages in the last minute"), "{flood:#?}");
    assert_eq!(send(&env, &other, "theirs", &json!({})).status, 201);
}
