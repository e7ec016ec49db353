//! How `invoke` and `tail` show what a handler publishes. `effects_sql` adds a database.

use std::fs::{self, File};

use pumphouse_e2e::script::publish;
use pumphouse_e2e::{Output, TIMEOUT, TestEnv, guest, run};
use serde_json::{Value, json};

use crate::support::common::header;

pumphouse_e2e::tests! {
    invoke_shows_messages_and_whether_they_would_leave,
    invoke_publishes_only_with_commit_and_tail_shows_no_bodies,
}

/// The configuration of a handler that may publish to `next`.
pub(crate) fn publishing() -> String {
    r#"
[tenants.acme.handlers.work]
component = "{guests}/conformance.wasm"
limits.deadline = "60s"
grants.publish.next = { embedded.queue = "next" }

[subscriptions.work]
source = { embedded.queue = "work" }
handler = "acme/work"
"#
    .to_owned()
}

pub(crate) fn invoke(env: &TestEnv, script: &Value, extra: &[&str]) -> Output {
    let (component, body) = (guest("conformance"), script.to_string());
    let arguments = [&["invoke", component.to_str().unwrap(), "--body", &body], extra].concat();
    run(&mut env.pumphouse(&arguments), "")
}

fn invoke_shows_messages_and_whether_they_would_leave() {
    let env = TestEnv::new(&publishing());
    let script = |answer: &str| {
        json!({
            "do": "publish", "to": "any", "body": "a\u{1b}[2J", "headers": { "type": "parcel" },
            "key": "k", "delay_ms": 5000, "then": { "do": answer },
        })
    };

    let text = invoke(&env, &script("ack"), &[]).ok().stdout;
    assert!(text.starts_with("ack\n→ any (key k, delay 5s)\n    type: parcel\n"), "{text}");
    assert!(text.contains("    a\\u{1b}[2J\n1 message not published"), "{text}");
    let text = invoke(&env, &script("defer"), &[]).ok().stdout;
    assert!(text.contains("1 message dropped"), "{text}");

    for (answer, full, empty) in
        [("ack", "published", "dropped"), ("defer", "dropped", "published")]
    {
        let output = invoke(&env, &script(answer), &["--json"]).ok();
        let json: Value = serde_json::from_str(&output.stdout).unwrap();
        let key = header(&json[full][0], "idempotency-key");
        let message = json!({
            "destination": "any", "body": "a\u{1b}[2J", "ordering_key": "k", "delay_ms": 5000,
            "headers": { "type": "parcel", "idempotency-key": key },
        });
        assert_eq!((&json[full], &json[empty]), (&json!([message]), &json!([])));
    }

    let refused = invoke(&env, &script("ack"), &["--config", env.config().to_str().unwrap()]);
    assert!(refused.stdout.contains("`any` isn't granted"), "{refused:?}");
}

fn invoke_publishes_only_with_commit_and_tail_shows_no_bodies() {
    let env = TestEnv::new(&publishing());
    let script = publish("next", &json!("private"), &json!({ "do": "ack" }));
    let config = env.config();
    let commit = ["--config", config.to_str().unwrap(), "--commit"];
    let host = env.start();

    let _ = invoke(&env, &script, &commit[..2]).ok();
    assert_eq!(env.peek("next").len(), 0);
    for _ in 0..2 {
        assert!(invoke(&env, &script, &commit).ok().stdout.ends_with("1 message published\n"));
    }
    let sent = env.peek("next");
    assert_ne!(header(&sent[0], "idempotency-key"), header(&sent[1], "idempotency-key"));

    let file = File::create(env.path("tail")).unwrap();
    let mut tail = env.pumphouse(&["tail", "--subscription", "work"]);
    let mut tail = tail.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();
    let shown = || fs::read_to_string(env.path("tail")).unwrap();
    host.wait_until(TIMEOUT, "the tail", || shown().contains("waiting for deliveries"));
    env.publish("work", &script);
    host.wait_until(TIMEOUT, "the delivery", || shown().contains("→ next"));

    let key = header(&env.peek("next")[2], "idempotency-key").to_owned();
    assert_eq!(host.stop(), 0);
    tail.wait().unwrap();
    assert!(
        shown().contains(&format!("\n  → next  7 bytes  idempotency-key {key}\n")),
        "{}",
        shown()
    );
    assert!(!shown().contains("private"), "{}", shown());
}
