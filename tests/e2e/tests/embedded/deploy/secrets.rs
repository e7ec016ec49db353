//! Tests secrets that the operator provides in files, when those files are missing or replaced.

use std::fs;
use std::os::unix::fs::symlink;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use serde_json::json;

use crate::support::common::{header, work};

pumphouse_e2e::tests! {
    a_missing_secret_stops_only_its_handler_and_a_rotated_one_takes_effect,
    unreadable_files_keep_their_values_while_another_secret_is_rotated,
}

const BETA: &str = r#"
[tenants.beta.handlers.length]
component = "{guests}/secrets.wasm"
grants.secrets.token.file = "{here}/secret/token"
reuse_instances = true

[subscriptions.beta]
source.embedded.queue = "beta"
handler = "beta/length"
dead_letter.embedded.queue = "lengths"
"#;

/// Replaces the link to the secret's folder, as Kubernetes does.
fn rotate(env: &TestEnv, value: &str) {
    let folder = env.path(&format!("secret-{}", value.len()));
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("token"), value).unwrap();
    symlink(folder, env.path("secret.new")).unwrap();
    fs::rename(env.path("secret.new"), env.path("secret")).unwrap();
}

/// Waits until the handler has reported these lengths of its secret. It reports a length by
/// rejecting the message with that number as the error.
fn wait_for_lengths(env: &TestEnv, host: &Host, expected: &[&str]) {
    host.wait_until(TIMEOUT, &format!("the lengths {expected:?}"), || {
        let copies = env.peek("lengths");
        copies.iter().map(|copy| header(copy, "rejectionMessage")).eq(expected.iter().copied())
    });
}

fn a_missing_secret_stops_only_its_handler_and_a_rotated_one_takes_effect() {
    let env = TestEnv::new(&(work("") + BETA));
    let checked = env.command("check", &["--json"]).ok().stdout;
    assert!(checked.contains("the handler's subscriptions wait until"), "{checked}");

    let host = env.spawn();
    host.wait_until(3 * TIMEOUT, "the problem", || {
        let problem = &host.status_of("subscriptions", "beta")["problem"];
        problem.as_str().is_some_and(|problem| problem.contains("grants.secrets.token"))
    });
    env.publish("beta", &json!("length"));
    host.wait_until_done(3 * TIMEOUT, &[env.publish("work", &done())]);
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    let exit_code = |name| env.command("status", &["--ready", "--subscription", name]).code;
    assert_eq!(["work", "beta", "unknown"].map(exit_code), [0, 1, 1]);
    let tables = env.command("status", &["--subscription", "work"]).ok().stdout;
    assert!(tables.contains("acme/work") && !tables.contains("beta"), "{tables}");

    rotate(&env, "ten bytes.");
    wait_for_lengths(&env, &host, &["10"]);

    rotate(&env, "twelve bytes");
    host.wait_until(TIMEOUT, "the rotation", || {
        host.log.with_message("secrets and settings updated").len() == 2
    });
    env.publish("beta", &json!("length"));
    wait_for_lengths(&env, &host, &["10", "12"]);

    // If the file disappears, the host reports a problem. But the handler keeps the secret's last
    // value, even after a reload.
    fs::remove_file(env.path("secret")).unwrap();
    host.wait_until(TIMEOUT, "the problem", || {
        host.status_of("handlers", "beta/length")["problem"].is_string()
    });
    let readiness = env.command("status", &["--ready"]).stdout;
    assert!(readiness.contains("beta/length has a problem"), "{readiness}");
    env.configure(&(work("") + BETA + "concurrency = 3"));
    host.wait_for_line("configuration reloaded");
    env.publish("beta", &json!("length"));
    wait_for_lengths(&env, &host, &["10", "12", "12"]);
    assert_eq!(host.stop(), 0);
}

fn unreadable_files_keep_their_values_while_another_secret_is_rotated() {
    let more =
        "grants.secrets.other.file = '{here}/other'\ngrants.settings.url.file = '{here}/url'";
    let env = TestEnv::new(&(work("") + &BETA.replace("reuse_instances = true", more)));
    rotate(&env, "ten bytes.");
    fs::write(env.path("other"), "the other secret").unwrap();

    let host = env.spawn();
    let wait_for_problem = |keys: &[&str]| {
        host.wait_until(3 * TIMEOUT, &format!("a problem with {keys:?}"), || {
            let problem = host.status_of("handlers", "beta/length")["problem"].to_string();
            keys.iter().all(|key| problem.contains(key))
        });
    };
    wait_for_problem(&["grants.settings.url"]);
    fs::write(env.path("url"), "https://example.com").unwrap();
    env.publish("beta", &json!("length"));
    wait_for_lengths(&env, &host, &["10"]);

    fs::remove_file(env.path("other")).unwrap();
    fs::remove_file(env.path("url")).unwrap();
    wait_for_problem(&["grants.settings.url", "grants.secrets.other"]);

    rotate(&env, "twelve bytes");
    host.wait_until(TIMEOUT, "the rotation", || {
        host.log.with_message("secrets and settings updated").len() == 2
    });
    env.publish("beta", &json!("length"));
    wait_for_lengths(&env, &host, &["10", "12"]);
    env.publish("beta", &json!("other"));
    wait_for_lengths(&env, &host, &["10", "12", "[secret other]"]);
    assert_eq!(host.stop(), 0);
}
