//! Tests the settings and secrets that tenants set with `pumphouse settings` and
//! `pumphouse secrets`. "Values" means both.

use std::fs;

use pumphouse_e2e::{Host, Output, TIMEOUT, TestEnv, run};
use serde_json::{Value, json};

use crate::support::common::header;

pumphouse_e2e::tests! {
    values_reach_the_handler_and_a_secret_is_never_shown,
    a_wrong_key_blocks_the_handler_and_a_list_of_keys_changes_the_key,
    names_and_values_beyond_the_limits_are_refused,
}

const KEY: &str = "0123456789abcdef0123456789abcdef";
const NEW_KEY: &str = "fedcba9876543210fedcba9876543210";
const SECRET: &str = "the-tenants-secret";

/// The handler answers by rejecting, so its answers are the errors of the dead letters in
/// `answers`. For the body `length`, the answer is the length of the secret `token`.
const CONFIG: &str = r#"
[tenants.acme.handlers.orders]
component = "{guests}/secrets.wasm"
grants.settings.fixed = "the operator's"

[subscriptions.orders]
source.embedded.queue = "orders"
handler = "acme/orders"
dead_letter.embedded.queue = "answers"
"#;

fn new_env() -> TestEnv {
    let env = TestEnv::with_host("secrets_key.file = 'key'", CONFIG);
    fs::write(env.path("key"), KEY).unwrap();
    env
}

fn command(env: &TestEnv, arguments: &[&str], input: &str) -> Output {
    run(env.pumphouse(arguments).args(["--handler", "acme/orders"]), input)
}

fn assert_refused(env: &TestEnv, arguments: &[&str], input: &str, error: &str) {
    let output = command(env, arguments, input);
    assert!(output.code == 1 && output.stderr.contains(error), "{error}: {output:#?}");
}

/// Runs a command, and waits until the handler has the new values.
fn change(env: &TestEnv, host: &Host, arguments: &[&str], input: &str) {
    let updates = || host.log.with_message("secrets and settings updated").len();
    let before = updates();
    let _ = command(env, arguments, input).ok();
    host.wait_until(TIMEOUT, "the update", || updates() > before);
}

fn wait_for_answers(env: &TestEnv, host: &Host, expected: &[&str]) {
    host.wait_until(TIMEOUT, &format!("the answers {expected:?}"), || {
        let copies = env.peek("answers");
        copies.iter().map(|copy| header(copy, "rejectionMessage")).eq(expected.iter().copied())
    });
}

fn values_reach_the_handler_and_a_secret_is_never_shown() {
    let env = new_env();
    let host = env.start();
    change(&env, &host, &["secrets", "set", "token"], &format!("{SECRET}\n"));
    change(&env, &host, &["secrets", "set", "other"], "another secret");
    change(&env, &host, &["settings", "set", "url", "https://\x1b.example"], "");
    env.publish("orders", &json!("other"));
    wait_for_answers(&env, &host, &["[secret other]"]);

    // A reload that replaces the handler keeps its values.
    change(&env, &host, &["secrets", "unset", "other"], "");
    env.configure(&CONFIG.replace("the operator's", "changed"));
    host.wait_for_line("configuration reloaded");
    env.publish("orders", &json!("length"));
    wait_for_answers(&env, &host, &["[secret other]", "18"]);
    env.publish("orders", &json!("other"));
    wait_for_answers(&env, &host, &["[secret other]", "18", "none"]);

    env.publish_all("orders", &[], &["setting", "log", "panic"].map(Value::from));
    let expected = ["url is https://\\u{1b}.example!", "is [secret token]!", "with [secret token]"];
    let logs = host.wait_for(TIMEOUT, "the lines", || {
        let logs = command(&env, &["logs"], "").ok().stdout;
        expected.iter().all(|line| logs.contains(line)).then_some(logs)
    });

    let list = |arguments: &[&str]| command(&env, arguments, "").ok().stdout;
    let settings = list(&["settings", "list"]);
    assert!(settings.contains("https://\\u{1b}.example") && !settings.contains("token"));
    let secrets: Value = serde_json::from_str(&list(&["secrets", "list", "--json"])).unwrap();
    assert_eq!(secrets["values"].as_array().unwrap().len(), 1);
    assert_eq!(secrets["values"][0]["name"], "token");
    assert_eq!(secrets["values"][0]["value"], Value::Null);

    let mut texts = vec![logs, host.status().to_string(), host.log.text()];
    let files = fs::read_dir(env.path("state")).unwrap();
    let files = files.filter_map(|file| fs::read(file.unwrap().path()).ok());
    texts.extend(files.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()));
    assert!(texts.iter().any(|text| text.contains("updated_by")), "the store's file is read");
    assert!(!texts.iter().any(|text| text.contains(SECRET)));
}

fn a_wrong_key_blocks_the_handler_and_a_list_of_keys_changes_the_key() {
    let env = new_env();
    let host = env.start();
    change(&env, &host, &["secrets", "set", "token"], SECRET);
    assert_eq!(host.stop(), 0);

    fs::write(env.path("key"), NEW_KEY).unwrap();
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the problem", || {
        env.command("status", &[]).stdout.contains("token, because host.secrets_key is wrong")
    });
    env.publish("orders", &json!("length"));
    assert_refused(&env, &["secrets", "set", "other"], SECRET, "key can't decrypt");
    assert_eq!(host.stop(), 0);

    fs::write(env.path("key"), format!("{NEW_KEY},{KEY}")).unwrap();
    let host = env.start();
    host.wait_for_line("secrets encrypted with the current key");
    wait_for_answers(&env, &host, &["18"]);
    assert_eq!(host.stop(), 0);

    fs::write(env.path("key"), NEW_KEY).unwrap();
    let host = env.start();
    env.publish("orders", &json!("length"));
    wait_for_answers(&env, &host, &["18", "18"]);
    assert!(env.lines().iter().all(|line| line.field("message") != "handler failed"));
}

fn names_and_values_beyond_the_limits_are_refused() {
    let env = TestEnv::new(CONFIG);
    let _host = env.start();
    let large = "x".repeat(8 * 1024);
    for name in ["a", "b", "c", "d"] {
        let _ = command(&env, &["settings", "set", name, &large], "").ok();
    }

    let refuse = |arguments: &[&str], input, error| assert_refused(&env, arguments, input, error);
    refuse(&["settings", "set", "e", "x"], "", "at most 32768 bytes");
    refuse(&["settings", "set", "a", &format!("{large}x")], "", "the limit is 8192");
    refuse(&["settings", "set", "fixed", "x"], "", "belongs to the operator's grants");
    refuse(&["secrets", "set", "fixed"], SECRET, "belongs to the operator's grants");
    refuse(&["settings", "set", "1st", "x"], "", "invalid name");
    refuse(&["secrets", "set", "pin"], "123", "at least 4 bytes");
    refuse(&["secrets", "set", "token"], SECRET, "host.secrets_key");
    refuse(&["secrets", "unset", "a"], "", "has no secret");

    let output = command(&env, &["secrets", "set", "token", SECRET], "");
    assert!(output.code != 0 && !output.stderr.contains(SECRET), "{output:#?}");
}
