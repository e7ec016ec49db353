//! Checks what happens to a handler's own `COMMIT` if its call then fails. By default the host
//! rolls it back and warns. With manual transactions it stays (rule T-8). The handler's part of
//! this test is in `with_db_api.py` and `calls.js`.

use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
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

fn fail_on_purpose(env: &TestEnv, host: &Host, job: &str) {
    let before = env.peek("failed").len();
    env.publish("jobs", &json!(job));
    let failed = host.wait_for(2 * TIMEOUT, job, || env.peek("failed").into_iter().nth(before));
    assert!(failed["headers"].to_string().contains("on purpose"), "{failed:#}");
}
