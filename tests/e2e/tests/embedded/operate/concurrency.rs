//! A subscription without `concurrency` finds its own, and the status says what holds it.

use pumphouse_e2e::script::done_after;
use pumphouse_e2e::{TIMEOUT, TestEnv};

use crate::support::common::work;

pumphouse_e2e::tests! {
    c_22_a_backlog_of_waiting_calls_grows_to_the_tenants_limit,
}

fn c_22_a_backlog_of_waiting_calls_grows_to_the_tenants_limit() {
    let env = TestEnv::new(&work("paused = true").replace("\"2s\"", "\"30s\", concurrency = 24"));
    let host = env.start();
    let ids = env.publish_all("work", &[], &vec![done_after(1_000); 200]);
    assert_eq!(host.status_of("subscriptions", "work")["concurrency"], 16);

    let _ = env.command("resume", &["work"]).ok();
    let note = "tenants.acme.limits.concurrency limits the concurrency of work to 24";
    host.wait_until(TIMEOUT, note, || env.command("status", &[]).stdout.contains(note));
    host.wait_until(TIMEOUT, "more than 16 messages in flight", || {
        host.status_of("subscriptions", "work")["in_flight"].as_u64() > Some(20)
    });
    host.wait_until_done(TIMEOUT, &ids);
    assert_eq!(host.stop(), 0);
}
