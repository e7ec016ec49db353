//! Shared code of these tests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pumphouse_e2e::Scene;
use serde_json::{Value, json};

/// Longer than the longest lease here. A stream's lease is twice the handler's, which is at most 31 s.
pub(crate) const PAST_LEASES: Duration = Duration::from_secs(150);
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

/// Adds a native dead-letter policy, because Pub/Sub counts deliveries only if there is one. Its limit is far above
/// every `max_deliveries` here.
pub(crate) const COUNTED: &str =
    "native = { max_delivery_attempts = 100, dead_letter.topic = \"native\" }";

/// One of the four ways to receive messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Way {
    /// Also names the subscription.
    pub(crate) name: &'static str,
    pub(crate) mode: &'static str,
    pub(crate) ordered: bool,
}

pub(crate) const PULL: Way = Way { name: "pull", mode: "pull", ordered: false };
pub(crate) const PULL_ORDERED: Way = Way { name: "pull-ordered", mode: "pull", ordered: true };
pub(crate) const STREAM: Way = Way { name: "stream", mode: "stream", ordered: false };
pub(crate) const STREAM_ORDERED: Way =
    Way { name: "stream-ordered", mode: "stream", ordered: true };
pub(crate) const WAYS: [Way; 4] = [PULL, PULL_ORDERED, STREAM, STREAM_ORDERED];

/// A subscription of the host. It reads the Pub/Sub subscription and the topic with the same name. `rest` adds lines.
pub(crate) fn subscription(name: &str, way: Way, rest: &str) -> String {
    let Way { mode, ordered, .. } = way;
    format!(
        "\n[subscriptions.{name}]\nsource = {{ pubsub = {{ subscription = \"{name}\", topic = \"{name}\", mode = \"{mode}\", ordered = {ordered} }} }}\nhandler = \"acme/work\"\n{rest}\n"
    )
}

/// One subscription for each of these ways, with the way's name.
pub(crate) fn work(ways: &[Way], rest: &str) -> String {
    let each = ways.iter().map(|way| subscription(way.name, *way, rest));
    WORK.to_owned() + &each.collect::<String>()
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

/// The delivery counts of each message's calls, in order.
pub(crate) fn counts(scene: &Scene) -> BTreeMap<String, Vec<u32>> {
    let mut counts: BTreeMap<String, Vec<u32>> = BTreeMap::new();
    for call in scene.calls() {
        counts.entry(call.id).or_default().push(call.count);
    }
    counts
}

/// How often the hosts of a scene logged this message.
pub(crate) fn said(scene: &Scene, message: &str) -> usize {
    scene.lines().iter().filter(|line| line.field("message") == message).count()
}
