//! Shared code of these tests.

use std::collections::{BTreeMap, BTreeSet};

use pumphouse_e2e::{Line, Scene};
use serde_json::{Value, json};

/// A handler that follows the commands in the message's body.
pub(crate) const WORK: &str = r#"
[tenants.acme]
limits = { memory = "16MiB", deadline = "2s" }

[tenants.acme.handlers.work]
component = "{guests}/conformance.wasm"
grants.logging = true
"#;

/// [`WORK`] and a subscription to which `rest` adds lines.
pub(crate) fn work(rest: &str) -> String {
    format!(
        "{WORK}\n[subscriptions.work]\nsource = {{ embedded.queue = \"work\" }}\nhandler = \"acme/work\"\n{rest}\n"
    )
}

/// Logs "done" and then acknowledges the message.
pub(crate) fn done() -> Value {
    json!({ "do": "log", "text": "done", "then": "ack" })
}

/// Like [`done`], after a pause.
pub(crate) fn slowly_done(ms: u64) -> Value {
    json!({ "do": "sleep", "ms": ms, "then": done() })
}

/// Each delivery takes the next step.
pub(crate) fn sequence(steps: &[Value]) -> Value {
    json!({ "do": "sequence", "steps": steps })
}

pub(crate) fn set(ids: &[String]) -> BTreeSet<String> {
    ids.iter().cloned().collect()
}

/// What the conformance guest logged about a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deed {
    Called(u32),
    Done,
}

/// What the conformance guest logged on all hosts, in order.
pub(crate) fn deeds(scene: &Scene) -> Vec<(String, Deed)> {
    scene.logs().iter().flat_map(|log| log.lines()).filter_map(|line| deed(&line)).collect()
}

fn deed(line: &Line) -> Option<(String, Deed)> {
    if !line.is_guests() {
        return None;
    }
    let id = line.field("message_id").to_owned();
    if line.field("text") == "done" {
        return Some((id, Deed::Done));
    }
    let count = line.field("text").split(' ').find_map(|word| word.strip_prefix("count="))?;
    Some((id, Deed::Called(count.parse().ok()?)))
}

/// The delivery counts of each message's calls, in order.
pub(crate) fn counts(scene: &Scene) -> BTreeMap<String, Vec<u32>> {
    let mut counts: BTreeMap<String, Vec<u32>> = BTreeMap::new();
    for call in scene.calls() {
        counts.entry(call.id).or_default().push(call.count);
    }
    counts
}

/// A header of a message from [`Scene::peek`].
pub(crate) fn header<'a>(message: &'a Value, name: &str) -> &'a str {
    let headers = message["headers"].as_array().unwrap();
    let found = headers.iter().find(|header| header[0] == name);
    found.and_then(|header| header[1].as_str()).unwrap_or_default()
}

/// The ids of the original messages whose copies are in a queue.
pub(crate) fn originals(scene: &Scene, queue: &str) -> Vec<String> {
    let waiting = scene.peek(queue);
    waiting.iter().map(|copy| header(copy, "originalMessageId").to_owned()).collect()
}
