//! `status` and the metrics say whether a subscription is healthy, and name what has failed.

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use serde_json::json;

use crate::support::common::work;
use crate::tenants::tokens::{as_tenant, create_token};

pumphouse_e2e::tests! {
    a_subscription_whose_messages_have_died_is_failing_until_others_succeed,
    a_denial_is_a_problem_although_the_handler_acknowledges,
    a_server_that_refuses_is_named_only_to_its_tenant,
}

/// Checks that the API, the command and the metric agree.
#[track_caller]
fn assert_health(env: &TestEnv, host: &Host, is_healthy: bool) {
    let metric = host.metrics().sum("pumphouse_subscription_healthy", &[("subscription", "work")]);
    let shown = [
        host.status_of("subscriptions", "work")["healthy"] == true,
        env.command("status", &["--ready"]).code == 0,
        metric == 1.0,
    ];
    assert_eq!(shown, [is_healthy; 3], "{}", host.status());
}

fn wait_for_count(host: &Host, subscription: &str, outcome: &str, count: u64) {
    host.wait_until(TIMEOUT, &format!("{count} {outcome}"), || {
        host.status_of("subscriptions", subscription)[outcome] == count
    });
}

fn a_subscription_whose_messages_have_died_is_failing_until_others_succeed() {
    let keys = "max_deliveries = 3\nretry.backoff = \"0s\"\ndead_letter.embedded.queue = \"dead\"";
    let env = TestEnv::new(&work(keys));
    let host = env.start();

    env.publish_all("work", &[], &vec![json!({ "do": "trap", "text": "boom" }); 8]);
    wait_for_count(&host, "work", "rejected", 8);
    assert_health(&env, &host, false);
    let status = env.command("status", &[]).ok().stdout;
    for part in [" failing ", "8 of the last 8 messages failed"] {
        assert!(status.contains(part), "{status}");
    }

    env.publish_all("work", &[], &vec![done(); 8]);
    wait_for_count(&host, "work", "handled", 8);
    assert_health(&env, &host, true);
    let status = env.command("status", &["--subscription", "work"]).ok().stdout;
    for part in ["acme/work has 8 dead letters", "8 of the last 16 messages failed; last cause: "] {
        assert!(status.contains(part), "{status}");
    }

    // Without the destination, its last depth must not keep an alert firing.
    assert!(host.metrics().has("pumphouse_dead_letter_depth"));
    env.configure(&work("dead_letter = \"discard\""));
    host.wait_until(TIMEOUT, "no depth", || !host.metrics().has("pumphouse_dead_letter_depth"));
    host.wait_until(TIMEOUT, "the warning", || {
        env.command("status", &[]).stdout.contains("discards those that are rejected")
    });
}

fn a_denial_is_a_problem_although_the_handler_acknowledges() {
    let grant = |name| format!("grants.publish.{name}.embedded.queue = \"{name}\"\n");
    let config = |grants: String| work("").replace("component =", &format!("{grants}component ="));
    let env = TestEnv::new(&config(grant("first")));
    let host = env.start();

    env.publish("work", &json!({ "do": "publish", "to": "second", "ignore_error": true }));
    wait_for_count(&host, "work", "handled", 1);
    assert_health(&env, &host, false);
    let problem = host.status_of("subscriptions", "work")["problem"].to_string();
    assert!(problem.contains("add `grants.publish.second`"), "{problem}");
    assert_eq!(host.metrics().sum("pumphouse_subscription_grant_missing", &[]), 1.0);

    env.configure(&config(grant("first") + &grant("second")));
    host.wait_for_line("configuration reloaded");
    host.wait_for_metric("pumphouse_subscription_healthy", &[], 1);
    assert_health(&env, &host, true);
    assert_eq!(host.metrics().sum("pumphouse_subscription_grant_missing", &[]), 0.0);
}

const CACHE: &str = r#"
[tenants.beta.handlers.cache]
component = "{guests}/tcp.wasm"
grants.tcp = [{ host = "127.0.0.1:1", private = true }]
limits.deadline = "2s"

[subscriptions.cache]
source.embedded.queue = "cache"
handler = "beta/cache"
max_deliveries = 1
dead_letter.embedded.queue = "dead"
"#;

fn a_server_that_refuses_is_named_only_to_its_tenant() {
    let env = TestEnv::new(&(work("") + CACHE));
    let host = env.start();
    env.publish("cache", &json!("retry 127.0.0.1:1"));
    wait_for_count(&host, "cache", "rejected", 1);
    let error = host.status_of("handlers", "beta/cache")["last_error"].clone();
    assert_eq!(
        error["detail"],
        "the deadline of 2s passed, and 127.0.0.1:1 refused the connection"
    );

    for (tenant, is_shown) in [("beta", true), ("acme", false)] {
        let token = create_token(&env, &format!("{tenant}/reader"), "read");
        let status = as_tenant(&env, &token, &["status"]).ok().stdout;
        let is_listed = status.lines().any(|it| it.ends_with("127.0.0.1:1 refused the connection"));
        assert_eq!([is_listed, status.contains("127.0.0.1")], [is_shown; 2], "{status}");
    }
}
