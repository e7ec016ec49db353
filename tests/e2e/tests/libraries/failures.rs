//! Checks the jobs that are meant to fail, which show what a library does with an error.

use pumphouse_e2e::{Host, TIMEOUT, TestEnv};
use serde_json::json;

use crate::list::Library;

/// Runs the job if it's meant to fail, and checks its last dead letter.
pub(crate) fn check(env: &TestEnv, host: &Host, library: &Library) {
    let Some(expected) = &library.fails else { return };
    for _ in 0..library.calls.unwrap_or(1) {
        let before = env.peek("failed").len();
        env.publish("jobs", &json!(library.name));
        host.wait_until(TIMEOUT, "a dead letter", || env.peek("failed").len() > before);
    }

    let failed = env.peek("failed");
    let last = failed.last().expect("a dead letter");
    assert!(last["headers"].to_string().contains(expected), "{last:#}");
}
