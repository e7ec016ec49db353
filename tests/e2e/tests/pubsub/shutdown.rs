//! Checks what happens to messages when the host shuts down.

use std::time::{Duration, Instant};

use pumphouse_e2e::pubsub::{Project, emulator};
use pumphouse_e2e::{LONG, Signal, block_on};
use pumphouse_test_brokers::grpc::GrpcProxy;
use serde_json::json;

use crate::common::{PULL, STREAM, STREAM_ORDERED, WORK, done, slowly_done, subscription};

pumphouse_e2e::tests! {
    what_an_open_pull_brings_is_given_back,
    what_a_stream_pushed_and_holds_is_given_back_at_once,
}

const GRACE: Duration = Duration::from_secs(12);

fn long_deadline() -> String {
    WORK.replace("deadline = \"2s\"", "deadline = \"60s\"")
}

/// Messages that an open pull returns after the signal are released immediately. The handler that needs 3 s finishes,
/// and its message is acknowledged. The endless call is aborted, and its message is released.
fn what_an_open_pull_brings_is_given_back() {
    let project = Project::new("shutdown-pull");
    let proxy = block_on(GrpcProxy::start(&emulator())).unwrap();
    let text = long_deadline() + &subscription("pull", PULL, "concurrency = 12");
    let scene = project.scene(&proxy.endpoint(), "shutdown_timeout = \"12s\"", &text);
    let mut host = scene.start();
    let slow = project.publish("pull", &slowly_done(3_000));
    let endless = project.publish("pull", &json!({ "do": "loop" }));
    host.until(LONG, "two calls", || host.log.calls().len() == 2);
    host.until(LONG, "an open pull", || proxy.in_flight("Pull") >= 1);
    let asked = Instant::now();
    host.signal(Signal::TERM);
    host.until(LONG, "the drain", || {
        !host.log.saying("shutting down; a second signal aborts running calls").is_empty()
    });
    let pulls = proxy.count("Pull");
    let mut wanted = project.publish_all("pull", &vec![done(); 5]);
    assert_eq!(host.wait_exit(LONG), 0);
    let took = asked.elapsed();
    assert!(took < GRACE + Duration::from_secs(1), "{took:?}");
    let mut visible = ids(&project, "pull");
    wanted.push(endless);
    wanted.sort();
    visible.sort();
    assert_eq!(visible, wanted);
    assert_eq!(scene.guest_said("done"), [slow]);
    assert_eq!(proxy.count("Pull"), pulls, "no new pull");
    let left = project.left("pull");
    assert_eq!(left.len(), wanted.len(), "{left:#?}");
}

/// Messages that a stream has pushed but no handler has started are released immediately, in order.
fn what_a_stream_pushed_and_holds_is_given_back_at_once() {
    let project = Project::new("shutdown-stream");
    let proxy = block_on(GrpcProxy::start(&emulator())).unwrap();
    let text = long_deadline()
        + &subscription("stream", STREAM, "concurrency = 2")
        + &subscription("stream-ordered", STREAM_ORDERED, "concurrency = 2");
    let scene = project.scene(&proxy.endpoint(), "shutdown_timeout = \"12s\"", &text);
    let mut host = scene.start();
    let endless = json!({ "do": "loop" });
    let slow = [
        project.publish("stream", &slowly_done(3_000)),
        project.publish_keyed("stream-ordered", "a", &[slowly_done(3_000)]).remove(0),
    ];
    let cut = [
        project.publish("stream", &endless),
        project.publish_keyed("stream-ordered", "b", std::slice::from_ref(&endless)).remove(0),
    ];
    host.until(LONG, "four calls", || host.log.calls().len() == 4);
    let held = [
        project.publish_all("stream", &vec![done(); 5]),
        project.publish_keyed("stream-ordered", "b", &vec![done(); 5]),
    ];
    for name in ["stream", "stream-ordered"] {
        host.until(LONG, "held messages", || {
            host.metrics().sum("pumphouse_buffered_messages", &[("subscription", name)]) == 5.0
        });
    }
    let asked = Instant::now();
    host.signal(Signal::TERM);
    // The slow handler is still running.
    let visible = pumphouse_e2e::until_some(Duration::from_secs(2), "what was held", || {
        let visible = ids(&project, "stream");
        (!visible.is_empty()).then_some(visible)
    });
    assert_eq!(visible.len(), 5, "{visible:?}");
    assert!(visible.iter().all(|id| held[0].contains(id)), "{visible:?}");
    assert_eq!(host.wait_exit(LONG), 0);
    let took = asked.elapsed();
    assert!(took < GRACE + Duration::from_secs(1), "{took:?}");
    assert_eq!(ids(&project, "stream"), [cut[0].clone()]);
    // The host releases the first message of a key with a delay of a second.
    let mut behind = Vec::new();
    pumphouse_e2e::until(Duration::from_secs(10), "all of the key", || {
        behind.extend(ids(&project, "stream-ordered"));
        behind.len() >= 6
    });
    // The emulator may send the next message of the key before the released one.
    let head = behind.iter().position(|id| *id == cut[1]).expect("the endless one");
    behind.remove(head);
    assert_eq!(behind, held[1], "in their order");
    let mut ended = scene.guest_said("done");
    ended.sort();
    let mut slow = slow.to_vec();
    slow.sort();
    assert_eq!(ended, slow);
    for (name, left) in [("stream", 6), ("stream-ordered", 6)] {
        assert_eq!(project.left(name).len(), left, "{name}: what was handled is acknowledged");
    }
}

/// The ids of the available messages, in order.
fn ids(project: &Project, subscription: &str) -> Vec<String> {
    project.visible(subscription).into_iter().map(|one| one.id).collect()
}
