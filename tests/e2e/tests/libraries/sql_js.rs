//! Checks that a JavaScript handler's SQL statements and outgoing messages take effect only if its
//! call completes. The handler's part of this test is `tests/libraries/javascript/common/calls.js`.

use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use serde_json::{Value, json};

/// Reuses the host that has run the libraries' jobs, because building another component is slow.
pub(crate) fn only_complete_calls_count(env: &TestEnv, host: &Host) {
    for name in ["first", "unfinished", "released", "mixed", "rejected", "last"] {
        let before = answers(host);
        env.publish("jobs", &json!(name));
        host.wait_until(TIMEOUT, name, || answers(host) > before);
        host.wait_until_settled(TIMEOUT);
    }

    let failed = env.peek("failed");
    let reasons = [
        "answered inside a transaction",
        "released with uncommitted changes",
        "BEGIN inside a transaction",
        "on purpose",
    ];
    assert_eq!(failed.len(), reasons.len(), "{failed:#?}");
    for (message, reason) in failed.iter().zip(reasons) {
        assert!(message["headers"].to_string().contains(reason), "{message:#}");
    }

    let fields = |it: &Value| {
        json!([
            it["body"],
            it["content_type"],
            it["ordering_key"],
            it["headers"]["color"],
            it["state"]
        ])
    };
    let mut published: Vec<_> = env.peek("published").iter().map(fields).collect();
    published.sort_by_key(Value::to_string);

    let rows = json!([["first", "prepared", null], ["last", "prepared", "rejected"]]);
    let expected = [
        json!([rows.to_string(), "application/json", null, null, "ready"]),
        json!(["bytes", null, null, "blue", "ready"]),
        json!(["é", "text/plain", "A", "red", "delayed"]),
    ];
    assert_eq!(published, expected);
}

fn answers(host: &Host) -> u64 {
    let status = host.status_of("subscriptions", "jobs");
    ["handled", "rejected"].iter().map(|name| status[name].as_u64().expect("a count")).sum()
}
