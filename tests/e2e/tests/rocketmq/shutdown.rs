//! Checks how long the host takes to shut down, and what happens to messages.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use pumphouse_e2e::rocketmq::{Space, Where, message, proxy, started};
use pumphouse_e2e::{Host, LONG, Signal, block_on};
use pumphouse_test_brokers::Setup;
use pumphouse_test_brokers::remoting::code;
use serde_json::json;

use crate::common::{
    FIFO, HOST, NORMAL, WAYS, counts_of, done, send, send_many, set, slowly_done, work,
};

pumphouse_e2e::tests! {
    what_an_open_poll_brings_is_given_back,
    an_idle_host_ends_within_five_seconds,
    a_host_whose_broker_is_dead_ends_within_five_seconds,
    a_host_whose_broker_just_died_ends_within_five_seconds,
    a_host_whose_broker_was_just_killed_ends_within_five_seconds,
    nothing_is_on_standard_output_and_no_line_is_the_clients,
}

const GRACE: Duration = Duration::from_secs(12);

/// A host without running calls must end within this time.
const MOST: Duration = Duration::from_secs(5);

/// Messages that open polls return after the signal are released immediately. The handler that needs 3 s finishes, and
/// its message is acknowledged. The endless call is aborted, and its message is released.
fn what_an_open_poll_brings_is_given_back() {
    let space = Space::new("shutdown");
    let proxy = proxy();
    let text = work(&WAYS, "concurrency = 12").replace("deadline = \"2s\"", "deadline = \"60s\"");
    let scene = space.scene(&proxy.namesrv(), "shutdown_timeout = \"12s\"", &text);
    let mut host = scene.start();
    let of = |way: crate::common::Way, group: &str, body: &serde_json::Value| {
        space.send_message(way.name, message(body).of(group))
    };
    let slow = WAYS.map(|way| of(way, "g", &slowly_done(3_000)));
    let endless = WAYS.map(|way| of(way, "h", &json!({ "do": "loop" })));
    host.until(LONG, "four calls", || host.log.calls().len() == 4);
    host.until(LONG, "open polls", || proxy.in_flight(code::POP_MESSAGE) >= 2);
    let asked = Instant::now();
    host.signal(Signal::TERM);
    host.until(LONG, "the drain", || {
        !host.log.saying("shutting down; a second signal aborts running calls").is_empty()
    });
    let pops = proxy.count(code::POP_MESSAGE);
    let late = WAYS.map(|way| send_many(&space, way, &done(), 5));
    assert_eq!(host.wait_exit(LONG), 0);
    let took = asked.elapsed();
    assert!(took < GRACE + Duration::from_secs(1), "{took:?}");
    assert_eq!(set(&scene.guest_said("done")), set(&slow));
    assert_eq!(proxy.count(code::POP_MESSAGE), pops, "no new poll");
    for ((way, late), endless) in WAYS.iter().zip(late).zip(endless) {
        // The leases of 78 s haven't ended yet. On a normal topic, the broker takes another 2 s or so to notice the
        // release.
        let found = space.visible_within(Duration::from_secs(20), way.name, way.ordered, 6);
        let ids: Vec<String> = found.into_iter().map(|one| one.id).collect();
        assert_eq!(set(&ids), set(&[late, vec![endless]].concat()), "{}", way.name);
        assert_eq!(ids.len(), 6, "{}", way.name);
    }
}

/// The host has open polls and a long shutdown timeout.
fn an_idle_host_ends_within_five_seconds() {
    let space = Space::new("idle");
    let proxy = proxy();
    let scene = space.scene(&proxy.namesrv(), "shutdown_timeout = \"40s\"", &work(&WAYS, ""));
    let host = scene.start();
    host.until(LONG, "polls", || proxy.in_flight(code::POP_MESSAGE) >= 2);
    let took = ended(host);
    assert!(took < MOST, "{took:?}");
}

/// The host can't reach the name server or the broker, and doesn't wait for them.
fn a_host_whose_broker_is_dead_ends_within_five_seconds() {
    let space = Space::new("dead-broker");
    let proxy = proxy();
    let scene = space.scene(&proxy.namesrv(), "shutdown_timeout = \"40s\"", &work(&WAYS, ""));
    for silent in [false, true] {
        let host = scene.start();
        host.until(LONG, "polls", || proxy.in_flight(code::POP_MESSAGE) >= 2);
        if silent {
            // The connections fall silent without being closed.
            proxy.half_open();
        }
        block_on(proxy.refuse(true));
        if !silent {
            block_on(proxy.cut());
            let waits = |name| host.status_of("subscriptions", name)["condition"] == "waiting";
            host.until(LONG, "both waiting", || WAYS.iter().all(|way| waits(way.name)));
        }
        let took = ended(host);
        assert!(took < MOST, "silent {silent}: {took:?}");
        block_on(proxy.heal());
    }
}

/// The connections of open polls were just closed, and the broker is unavailable. The client never completes such a
/// poll. The host must not wait for it, however old the poll is.
fn a_host_whose_broker_just_died_ends_within_five_seconds() {
    let space = Space::new("just-dead");
    let proxy = proxy();
    let scene = space.scene(&proxy.namesrv(), "shutdown_timeout = \"40s\"", &work(&WAYS, ""));
    for age in [0, 400, 1_100, 1_900, 2_700].map(Duration::from_millis) {
        let host = scene.start();
        host.until(LONG, "polls", || proxy.in_flight(code::POP_MESSAGE) >= 2);
        sleep(age);
        block_on(proxy.refuse(true));
        block_on(proxy.cut());
        let took = ended(host);
        assert!(took < MOST, "polls of {age:?}: {took:?}");
        block_on(proxy.heal());
    }
}

/// Kills the broker itself, immediately after the start and later. The restarted broker still has all topics.
fn a_host_whose_broker_was_just_killed_ends_within_five_seconds() {
    let mut server = started(Setup::default());
    let space = Space::at(&Where::of(&server), "just-killed");
    let scene = space.scene(&space.place().namesrv, "shutdown_timeout = \"40s\"", &work(&WAYS, ""));
    for age in [0, 1_500].map(Duration::from_millis) {
        let host = scene.start();
        sleep(age);
        server.kill_broker(0);
        let took = ended(host);
        assert!(took < MOST, "after {age:?}: {took:?}");
        block_on(server.restart_broker(0)).unwrap();
    }
    let host = scene.start();
    let ids = WAYS.map(|way| send(&space, way, &done()));
    host.until(LONG, "both", || set(&scene.guest_said("done")) == set(&ids));
    assert_eq!(host.stop(), 0);
}

/// Stops the host and returns how long that took.
fn ended(host: Host) -> Duration {
    let asked = Instant::now();
    assert_eq!(host.stop(), 0);
    asked.elapsed()
}

/// At the default log level, the log has no lines of the RocketMQ client.
fn nothing_is_on_standard_output_and_no_line_is_the_clients() {
    let space = Space::new("output");
    let proxy = proxy();
    let scene = space.scene(&proxy.namesrv(), HOST, &work(&WAYS, ""));
    let script = "exec \"$@\" >output.txt";
    let mut host = scene.spawn_through(&["sh", "-c", script, "sh"]);
    host.wait_ready();
    let body = json!({ "do": "sequence", "steps": [{ "do": "defer", "ms": 100 }, done()] });
    let ids = [NORMAL, FIFO].map(|way| send(&space, way, &body));
    host.until(LONG, "both", || set(&scene.guest_said("done")) == set(&ids));
    block_on(proxy.refuse(true));
    block_on(proxy.cut());
    host.until(LONG, "readiness that is refused", || host.readiness() == 503);
    block_on(proxy.heal());
    host.until(Duration::from_secs(60), "readiness", || host.readiness() == 200);
    assert_eq!(host.stop(), 0);
    let output = fs::read_to_string(scene.path("output.txt")).unwrap();
    assert_eq!(output, "", "standard output");
    let foreign: Vec<String> = scene
        .lines()
        .into_iter()
        .filter(|line| !line.field("target").starts_with("pumphouse"))
        .map(|line| line.text)
        .collect();
    assert_eq!(foreign, Vec::<String>::new(), "lines of others");
    assert_eq!(counts_of(&scene, &ids[0]), [0, 1]);
}
