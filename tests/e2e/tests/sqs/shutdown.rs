//! Checks what happens to messages when the host shuts down.

use std::time::{Duration, Instant};

use pumphouse_e2e::{Depth, LONG, Queue, Signal, block_on, elasticmq, fauxqs, scene, unique};
use pumphouse_test_brokers::proxy::Proxy;
use serde_json::json;

use crate::common::{done, slowly_done};

pumphouse_e2e::tests! {
    what_an_open_poll_brings_is_given_back,
}

/// Messages that an open long poll returns after the signal are released immediately. The handler that needs 3 s
/// finishes, and its message is removed. The endless call is aborted, and its message is released.
fn what_an_open_poll_brings_is_given_back() {
    for server in [fauxqs(), elasticmq()] {
        let proxy = block_on(Proxy::start(&server)).unwrap();
        let name = unique("shutdown");
        let text = crate::common::work(&name, "concurrency = 12")
            .replace("deadline = \"2s\"", "deadline = \"60s\"");
        let scene = scene(&proxy.endpoint(), "shutdown_timeout = \"12s\"", &text);
        let mut host = scene.start();
        let source = Queue::at(&server, &name);
        let slow = source.send(&slowly_done(3_000));
        let endless = source.send(&json!({ "do": "loop" }));
        host.until(LONG, "two calls", || host.log.calls().len() == 2);
        host.until(LONG, "an open poll", || proxy.in_flight("ReceiveMessage") >= 1);
        let asked = Instant::now();
        host.signal(Signal::TERM);
        host.until(LONG, "the drain", || {
            !host.log.saying("shutting down; a second signal aborts running calls").is_empty()
        });
        let polls = proxy.count("ReceiveMessage");
        let _ = source.send_all(&done(), 5);
        assert_eq!(host.wait_exit(LONG), 0);
        let took = asked.elapsed();
        assert!(took < Duration::from_secs(13), "{took:?}");
        // Five unhandled messages and the aborted one. The host released them instead of waiting until their leases of
        // 78 s end.
        assert_eq!(source.depth(), Depth { visible: 6, hidden: 0 });
        assert_eq!(scene.guest_said("done"), [slow]);
        assert_eq!(proxy.count("ReceiveMessage"), polls, "no new receive");
        let ids: Vec<String> =
            source.take(6).iter().map(|m| m["MessageId"].as_str().unwrap().to_owned()).collect();
        assert!(ids.contains(&endless), "{ids:?}");
    }
}
