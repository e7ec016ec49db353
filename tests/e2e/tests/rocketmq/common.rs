//! Shared code of these tests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pumphouse_e2e::Scene;
use pumphouse_e2e::rocketmq::{Space, message};
use pumphouse_test_brokers::remoting::Request;
use serde_json::{Value, json};

/// The lease of a handler with a deadline of two seconds. It starts with the pop.
pub(crate) const LEASE: Duration = Duration::from_secs(12);
/// Longer than the longest lease here, even on a busy machine.
pub(crate) const PAST_LEASES: Duration = Duration::from_secs(120);
/// The lines of the table `[host]`.
pub(crate) const HOST: &str = "shutdown_timeout = \"10s\"";

/// A handler that follows the commands in the message's body.
pub(crate) const WORK: &str = r#"
[tenants.acme]
limits = { memory = "16MiB", deadline = "2s" }

[tenants.acme.handlers.work]
component = "{guests}/conformance.wasm"
grants.logging = true
"#;

/// A separate dead-letter topic for each kind of topic.
pub(crate) const DEAD: &str = "dead_letter = { rocketmq.topic = \"{space}-dead-{way}\" }";

pub(crate) const FAILED: &str = "settlement failed; the message may be handled again";

/// One of the two kinds of topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Way {
    /// The kind in the configuration. Also names the subscription.
    pub(crate) name: &'static str,
    pub(crate) ordered: bool,
}

pub(crate) const NORMAL: Way = Way { name: "normal", ordered: false };
pub(crate) const FIFO: Way = Way { name: "fifo", ordered: true };
pub(crate) const WAYS: [Way; 2] = [NORMAL, FIFO];

/// A subscription of the host. It reads the topic with the same name in the test's space, as the group `<name>-work`.
/// `rest` adds lines, in which `{way}` stands for the kind.
pub(crate) fn subscription(name: &str, way: Way, rest: &str) -> String {
    let kind = way.name;
    let rest = rest.replace("{way}", kind);
    format!(
        "\n[subscriptions.{name}]\nsource = {{ rocketmq = {{ topic = \"{{space}}-{name}\", group = \"{{space}}-{name}-work\", kind = \"{kind}\" }} }}\nhandler = \"acme/work\"\n{rest}\n"
    )
}

/// One subscription for each of these kinds, with the kind's name.
pub(crate) fn work(ways: &[Way], rest: &str) -> String {
    let each = ways.iter().map(|way| subscription(way.name, *way, rest));
    WORK.to_owned() + &each.collect::<String>()
}

/// Sends a message to a topic of this kind and returns its id. On a FIFO topic, the message has the group `a`.
pub(crate) fn send_to(space: &Space, topic: &str, way: Way, body: &Value) -> String {
    let message = message(body);
    space.send_message(topic, if way.ordered { message.of("a") } else { message })
}

/// Like [`send_to`], for the topic with the kind's name.
pub(crate) fn send(space: &Space, way: Way, body: &Value) -> String {
    send_to(space, way.name, way, body)
}

/// Sends the same body `times` times and returns the ids. On a FIFO topic, the messages take turns in eight groups,
/// each with a different queue.
pub(crate) fn send_many(space: &Space, way: Way, body: &Value, times: usize) -> Vec<String> {
    let groups = ["a", "b", "c", "d", "e", "f", "g", "h"].into_iter().cycle();
    let each = groups.take(times).map(|group| {
        let message = message(body);
        space.send_message(way.name, if way.ordered { message.of(group) } else { message })
    });
    each.collect()
}

/// Matches the requests about the consumer group of a subscription.
pub(crate) fn about(space: &Space, name: &str) -> impl Fn(&Request) -> bool + Send + Sync + use<> {
    let group = space.name(&format!("{name}-work"));
    move |request: &Request| pumphouse_e2e::rocketmq::group_of(request) == group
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

/// The delivery counts of one message's calls, in order.
pub(crate) fn counts_of(scene: &Scene, id: &str) -> Vec<u32> {
    let ours = scene.calls().into_iter().filter(|call| call.id == id);
    ours.map(|call| call.count).collect()
}

/// How often the hosts of a scene logged this message.
pub(crate) fn said(scene: &Scene, message: &str) -> usize {
    scene.lines().iter().filter(|line| line.field("message") == message).count()
}

/// The log lines of a scene's hosts with this message.
pub(crate) fn saying(scene: &Scene, message: &str) -> Vec<String> {
    let lines = scene.lines().into_iter().filter(|line| line.field("message") == message);
    lines.map(|line| line.text).collect()
}

/// Checks that the delivery counts of every message only rise.
pub(crate) fn assert_rising(scene: &Scene) {
    let falling: Vec<_> = counts(scene)
        .into_iter()
        .filter(|(_, counts)| !counts.is_sorted_by(|a, b| a < b))
        .collect();
    assert_eq!(falling, [], "messages of which a count did not rise");
}
