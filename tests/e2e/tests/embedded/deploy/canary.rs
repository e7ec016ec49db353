//! Deploys canaries to a single host.

use std::thread;

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, digest, guest};
use serde_json::{Value, json};

pumphouse_e2e::tests! {
    a_bad_canary_is_rolled_back_with_its_error_and_makes_no_dead_letter,
    a_good_canary_survives_a_reload_and_is_promoted,
    a_canary_is_refused_or_ended_on_request,
    a_canary_that_fixes_a_failing_version_advises_a_plain_deployment,
}

const ORDERS: &str = "acme/orders";
const ONE: &str = "version_one";
const TWO: &str = "version_two";

fn config(limits: &str) -> String {
    format!(
        r#"
[tenants.acme.handlers.orders]
grants.secrets.token = {{ env = "TOKEN" }}
{limits}

[subscriptions.orders]
handler = "acme/orders"
source.embedded.queue = "orders"
dead_letter.embedded.queue = "orders-dead"
max_deliveries = 1
"#
    )
}

/// Starts a host whose handler has no version yet.
fn start() -> (TestEnv, Host) {
    start_with(&config(""))
}

fn start_with(config: &str) -> (TestEnv, Host) {
    let mut env = TestEnv::new(config);
    env.set_var("TOKEN", "a-long-secret");

    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);
    (env, host)
}

fn deploy(env: &TestEnv, name: &str, options: &str) -> Output {
    let file = guest(name);
    let mut arguments = vec!["deploy", file.to_str().unwrap()];
    arguments.extend(options.split_whitespace());
    env.for_handler(ORDERS, &arguments)
}

fn handler(host: &Host) -> Value {
    host.status_of("handlers", ORDERS)
}

fn wait_for_canary(host: &Host) {
    host.wait_until(TIMEOUT, "the canary", || handler(host)["canary"].is_object());
}

/// Publishes a message, and returns whether version 1 or 2 handles it.
fn handling_version(env: &TestEnv, host: &Host) -> u8 {
    let id = env.publish("orders", &json!("any"));

    host.wait_for(TIMEOUT, "the call", || {
        let lines = host.log.lines();
        let is_logged = |text: String| lines.iter().any(|line| line.field("text") == text);
        [1, 2].into_iter().find(|version| is_logged(format!("version={version} id={id}")))
    })
}

#[track_caller]
fn assert_fails(output: &Output, text: &str) {
    assert!(output.code == 1 && output.stderr.contains(text), "{output:#?}");
}

fn a_bad_canary_is_rolled_back_with_its_error_and_makes_no_dead_letter() {
    const ERROR: &str = "failed with [secret token] (testing/secrets/src/lib.rs:";
    let (env, host) = start();
    let _ = deploy(&env, ONE, "").ok();

    let output = thread::scope(|scope| {
        let deployment = scope.spawn(|| deploy(&env, "secrets", "--canary 100%"));
        wait_for_canary(&host);
        env.publish_all("orders", &[], &vec![json!("error"); 10]);
        deployment.join().unwrap()
    });

    assert_fails(&output, &format!("the canary was rolled back: {ERROR}"));
    host.wait_until(TIMEOUT, "the end", || {
        host.status_of("subscriptions", "orders")["handled"] == 10
            && handler(&host)["canary"].is_null()
            && handler(&host)["canary_error"].is_string()
    });
    assert_eq!(host.status_of("subscriptions", "orders")["rejected"], 0);
    assert_eq!(handler(&host)["digest"], digest(&guest(ONE)));

    for output in [env.for_handler(ORDERS, &["history"]), env.command("status", &[])] {
        assert!(output.stdout.contains(ERROR), "{output:#?}");
    }

    assert_fails(&env.for_handler(ORDERS, &["rollback"]), "already a rollback");
    for options in ["", "--canary 100%"] {
        assert_fails(&deploy(&env, "secrets", options), "add --force");
    }

    // Try the same component as a canary again. Its earlier failures must not count against it.
    let output = deploy(&env, "secrets", "--canary 100% --min-time 1s --min-messages 0 --force");
    assert!(output.ok().stdout.contains("promoted"));
    assert!(handler(&host)["canary_error"].is_null());
}

fn a_good_canary_survives_a_reload_and_is_promoted() {
    let (env, host) = start();
    let _ = deploy(&env, ONE, "").ok();
    let options = "--canary 100% --min-time 1s --min-messages 4";

    // For a moment after a reload, the active version gets all messages. So keep publishing until
    // the canary gets one.
    let give_two_messages_to_canary = || {
        for _ in 0..2 {
            host.wait_until(TIMEOUT, "a call of the canary", || handling_version(&env, &host) == 2);
        }
    };

    let output = thread::scope(|scope| {
        let deployment = scope.spawn(|| deploy(&env, TWO, options));
        wait_for_canary(&host);
        give_two_messages_to_canary();
        let status = env.command("status", &[]).stdout;
        assert!(status.contains(&digest(&guest(TWO))[..12]) && status.contains("100%"), "{status}");

        env.configure(&config("limits.deadline = \"40s\""));
        host.wait_for_line("configuration reloaded");
        assert_eq!(handler(&host)["digest"], digest(&guest(ONE)));

        give_two_messages_to_canary();
        deployment.join().unwrap()
    });

    assert!(output.ok().stdout.ends_with("the canary was promoted\nit runs on 1 host\n"));
    assert_eq!(handler(&host)["digest"], digest(&guest(TWO)));
    assert!(handler(&host)["canary"].is_null());
}

fn a_canary_is_refused_or_ended_on_request() {
    let (env, host) = start();
    assert_fails(&deploy(&env, ONE, "--canary 10%"), "the first one can't be a canary");
    let _ = deploy(&env, ONE, "").ok();

    for options in ["--canary 0%", "--canary 101%", "--min-time 1m"] {
        assert_eq!(deploy(&env, TWO, options).code, 64, "{options}");
    }

    let output = deploy(&env, TWO, "--canary 10% --min-time 1s --timeout 1ms");
    assert_fails(&output, "0 of 100 messages handled");
    wait_for_canary(&host);

    let _ = env.for_handler(ORDERS, &["rollback"]).ok();
    assert_eq!(handler(&host)["digest"], digest(&guest(ONE)));
    assert!(handler(&host)["canary"].is_null());
}

fn a_canary_that_fixes_a_failing_version_advises_a_plain_deployment() {
    let retries = "retry = { backoff = \"100ms\", max_backoff = \"100ms\", window = \"1h\" }";
    let (env, host) = start_with(&config("").replace("max_deliveries = 1", retries));
    let _ = deploy(&env, "secrets", "").ok();
    env.publish("orders", &json!("error"));
    let count = |name: &str| host.status_of("subscriptions", "orders")[name].as_u64().unwrap();
    host.wait_until(TIMEOUT, "a failure", || count("failed") > 0);
    host.wait_until(TIMEOUT, "the unfinished message", || {
        env.command("status", &[]).stdout.contains("OLDEST UNFINISHED MESSAGE")
    });

    // The command gives its advice only after it has seen enough failures. On a busy machine it may
    // time out first, so end that canary and try again.
    host.wait_until(TIMEOUT, "the advice", || {
        let output = deploy(&env, ONE, "--canary 50% --min-time 1s --timeout 2s --force");
        let has_advice = output.stderr.contains("deploy it without --canary");
        if !has_advice {
            let _ = env.for_handler(ORDERS, &["rollback"]);
        }
        has_advice
    });

    let _ = deploy(&env, ONE, "").ok();
    host.wait_until(TIMEOUT, "the fix", || count("handled") == 1);
}
