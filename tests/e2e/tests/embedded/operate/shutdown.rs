//! Checks how the host shuts down.

use std::time::{Duration, Instant};

use pumphouse_e2e::script::{done, done_after, handler, hang_once, sequence};
use pumphouse_e2e::{Host, Signal, TIMEOUT, TestEnv, publish_to};
use serde_json::json;

pumphouse_e2e::tests! {
    a_shutdown_finishes_short_calls_and_aborts_long_ones,
    the_host_shuts_down_as_process_1: namespaces,
    a_second_signal_aborts_running_calls,
    an_idle_host_does_not_wait_for_the_shutdown_timeout,
}

/// Creates an environment whose lease is longer than any wait here, so a message comes back only if
/// the host releases it.
fn setup(shutdown_timeout: &str) -> TestEnv {
    let subscription = "[subscriptions.work]\nsource.embedded.queue = \"work\"\nhandler = \"acme/work\"\nconcurrency = 16\n";
    TestEnv::with_host(
        &format!("shutdown_timeout = \"{shutdown_timeout}\""),
        &(handler("5m") + subscription),
    )
}

/// Checks that the host exits within its timeout of 12 s, and that the next host receives the
/// unfinished messages.
fn check_shutdown(env: &TestEnv, mut host: Host) {
    let publish = |body| publish_to(&env.admin(), "work", &body);
    let endless = publish(sequence(&[json!({ "do": "loop" }), done()]));
    let slow = publish(done_after(3_000));
    host.wait_for_calls(&[endless.clone(), slow.clone()]);

    let start = Instant::now();
    host.begin_shutdown(Signal::TERM);
    // The admin API still accepts messages, but the host no longer receives them.
    let late = publish(done());
    assert_eq!(host.readiness(), 503);
    assert_eq!(host.wait_exit(TIMEOUT), 0);
    assert!(start.elapsed() < Duration::from_secs(13), "{:?}", start.elapsed());
    assert_eq!(env.done_ids(), [slow]);
    assert!(host.log.text().contains(r#""waits_for":"1 message in progress""#));

    env.start().wait_until_done(TIMEOUT, &[endless.clone(), late.clone()]);
    assert_eq!(env.delivery_counts(&endless), [0, 1]);
    assert_eq!(env.delivery_counts(&late), [0]);
    assert_eq!(env.calls().len(), 4);
}

fn a_shutdown_finishes_short_calls_and_aborts_long_ones() {
    let env = setup("12s");
    check_shutdown(&env, env.start());
}

/// In a container the host is process 1, which gets only the signals that it has handlers for.
fn the_host_shuts_down_as_process_1() {
    let env = setup("12s");
    let mut unshare = vec!["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];
    if !pumphouse_e2e::is_root() {
        unshare.push("--map-root-user");
    }
    let mut host = env.spawn_through(&unshare);
    host.target_process_1();
    host.wait_ready();
    check_shutdown(&env, host);
}

fn a_second_signal_aborts_running_calls() {
    for second in [Signal::TERM, Signal::INT] {
        let env = setup("1h");
        let mut host = env.start();
        let ids = env.publish_all("work", &[], &[hang_once(), hang_once()]);
        host.wait_for_calls(&ids);
        host.begin_shutdown(Signal::INT);
        host.signal(second);
        assert_eq!(host.wait_exit(TIMEOUT), 0);
        // The host released the messages instead of acknowledging them.
        env.start().wait_until_done(TIMEOUT, &ids);
    }
}

/// The second part checks that a signal during the start also leads to exit code 0.
fn an_idle_host_does_not_wait_for_the_shutdown_timeout() {
    let env = setup("1h");
    let host = env.start();
    assert_eq!(host.stop(), 0);
    let mut host = env.spawn();
    host.wait_until(TIMEOUT, "the process", || {
        !host.log.text().is_empty() || host.readiness() != 0
    });
    host.signal(Signal::TERM);
    assert_eq!(host.wait_exit(TIMEOUT), 0);
}
