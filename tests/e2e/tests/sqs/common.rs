//! Shared code of these tests.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};

/// Longer than the longest lease here, which is 31 s.
pub(crate) const PAST_LEASES: Duration = Duration::from_secs(90);
/// The lines of the table `[host]`. The host waits for an open poll for at most half of this time.
pub(crate) const HOST: &str = "shutdown_timeout = \"10s\"";

/// A handler that follows the commands in the message's body.
pub(crate) const WORK: &str = r#"
[tenants.acme]
limits = { memory = "16MiB", deadline = "2s" }

[tenants.acme.handlers.work]
component = "{guests}/conformance.wasm"
grants.logging = true
"#;

/// A subscription to a queue. `rest` adds lines.
pub(crate) fn subscription(name: &str, queue: &str, rest: &str) -> String {
    format!(
        "\n[subscriptions.{name}]\nsource = {{ sqs.queue = \"{queue}\" }}\nhandler = \"acme/work\"\n{rest}\n"
    )
}

/// [`WORK`] and one subscription.
pub(crate) fn work(queue: &str, rest: &str) -> String {
    WORK.to_owned() + &subscription("work", queue, rest)
}

/// Logs "done" and then acknowledges the message.
pub(crate) fn done() -> Value {
    json!({ "do": "log", "text": "done", "then": "ack" })
}

/// Like [`done`], after a pause.
pub(crate) fn slowly_done(ms: u64) -> Value {
    json!({ "do": "sleep", "ms": ms, "then": done() })
}

pub(crate) fn reject() -> Value {
    json!({ "do": "reject", "reason": "delivery-error", "text": "not wanted" })
}

pub(crate) fn set(ids: &[String]) -> BTreeSet<String> {
    ids.iter().cloned().collect()
}
