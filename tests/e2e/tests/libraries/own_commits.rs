//! Checks what happens to a handler's own `COMMIT` if its call then fails. By default the host
//! rolls it back and warns. With manual transactions it stays (rule T-8). The handler's part of
//! this test is in `with_db_api.py` and `calls.js`.

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, run};
use serde_json::json;

const WARNING: &str = "handler's commit rolled back";

/// Runs the check with both kinds of transactions. It reuses the component that has run the
/// libraries' jobs, because building another component is slow.
pub(crate) fn stay_only_with_manual_transactions(env: &TestEnv, configuration: &str) {
    env.configure(configuration);
    let host = env.start();
    fail_on_purpose(env, &host, "commits");
    host.wait_until(TIMEOUT, "the warning", || host.log.text().contains(WARNING));
    host.stop();

    let manual = "grants.database.transactions = 'manual'\ngrants.database.url";
    env.configure(&configuration.replace("grants.database.url", manual));
    let host = env.start();
    fail_on_purpose(env, &host, "commits");
    fail_on_purpose(env, &host, "manual");
    assert!(!host.log.text().contains(WARNING));
}

/// Only the JavaScript project has these jobs, because the host has the rules for all languages.
pub(crate) fn only_a_write_after_an_own_commit_stops_retries(env: &TestEnv, configuration: &str) {
    const NOT_RETRIED: &str = "not retried";
    env.configure(configuration);
    let host = env.start();
    assert!(!fail_on_purpose(env, &host, "plain").contains(NOT_RETRIED));
    assert!(!host.log.text().contains(WARNING));
    assert!(!fail_on_purpose(env, &host, "refused").contains(NOT_RETRIED));
    assert!(fail_on_purpose(env, &host, "charges").contains(NOT_RETRIED));
    let redrive = run(&mut env.pumphouse(&["dead-letters", "redrive", "--all", "--dry-run"]), "");
    assert_eq!(redrive.stdout.matches("could repeat that write").count(), 1, "{}", redrive.stdout);
    host.stop();

    let written = "grants.database.transactions = 'per_call'\ngrants.database.url";
    env.configure(&configuration.replace("grants.database.url", written));
    let host = env.start();
    assert!(!fail_on_purpose(env, &host, "charges").contains(NOT_RETRIED));

    assert!(fail_on_purpose(env, &host, "withdrawals").contains("with 0 left"));
    assert!(fail(env, &host, "locks").contains("which another connection has locked"));

    // The handler catches these errors.
    assert!(fail(env, &host, "servers").contains("write to eu:5432 and us:5432"));
    assert!(host.log.text().contains("the replica has answered"));
    assert!(fail(env, &host, "databases").contains("its connections name"));
    host.stop();
}

fn fail_on_purpose(env: &TestEnv, host: &Host, job: &str) -> String {
    let error = fail(env, host, job);
    assert!(error.contains("on purpose"), "{error}");
    error
}

/// Returns the error in the job's dead letter.
fn fail(env: &TestEnv, host: &Host, job: &str) -> String {
    let before = env.peek("failed").len();
    env.publish("jobs", &json!(job));
    let failed = host.wait_for(2 * TIMEOUT, job, || env.peek("failed").into_iter().nth(before));
    failed["headers"]["rejectionMessage"].to_string()
}
