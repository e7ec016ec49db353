//! Runs handlers that misbehave in the same process as handlers that don't.

use std::time::{Duration, Instant};

use pumphouse_e2e::script::{done, done_after};
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, get};
use serde_json::json;

use crate::support::common::{header, originals, set};

pumphouse_e2e::tests! {
    on_linux_the_memory_limit_bounds_the_process,
    messages_wait_for_a_free_instance,
    a_guest_cannot_read_the_environment,
    // Runs alone.
    [a_busy_tenant_starves_nobody],
}

/// A tenant, handler and subscription with the same name.
fn tenant(name: &str, guest: &str, limits: &str, extra: &str) -> String {
    format!(
        r#"
[tenants.{name}]
limits = {{ {limits} }}

[tenants.{name}.handlers.{name}]
component = "{{guests}}/{guest}.wasm"

[subscriptions.{name}]
source = {{ embedded.queue = "{name}" }}
handler = "{name}/{name}"
{extra}
"#
    )
}

fn faults(host: &Host, subscription: &str, kind: &str) -> f64 {
    host.metrics().sum("pumphouse_faults_total", &[("subscription", subscription), ("kind", kind)])
}

/// One tenant runs more endless loops than there are cores. Another tenant's messages, a slow
/// tenant's leases and the admin API stay on time.
fn a_busy_tenant_starves_nobody() {
    let env = TestEnv::new(
        &[
            tenant("busy", "hostile", "memory = \"16MiB\", deadline = \"4s\"", "concurrency = 16"),
            tenant("quick", "conformance", "memory = \"16MiB\", deadline = \"10s\"", ""),
            tenant(
                "slow",
                "conformance",
                "memory = \"16MiB\", deadline = \"20s\"",
                "concurrency = 4",
            ),
        ]
        .concat(),
    );
    let host = env.start();
    env.publish_all("busy", &[], &vec![json!("loop"); 16]);
    let in_flight = || host.status_of("subscriptions", "busy")["in_flight"].as_u64();
    // The tenant receives only as many messages as it can run (C-18). The others stay in the queue.
    host.wait_until(TIMEOUT, "loops on every core", || in_flight() >= Some(3));
    let slow = env.publish_all("slow", &[], &vec![done_after(1_500); 4]);
    let quick = env.publish_all("quick", &[], &vec![done(); 100]);
    let mut latencies = Vec::new();
    host.sample_until(TIMEOUT, "the quick tenant's messages", || {
        let requested = Instant::now();
        for path in ["status", "metrics", "healthz"] {
            assert_eq!(get(&format!("{}/{path}", env.admin())).map(|a| a.status), Some(200));
        }
        latencies.push(requested.elapsed() / 3);
        set(&quick).is_subset(&set(&env.done_ids()))
    });
    host.wait_until_done(TIMEOUT, &slow);
    host.wait_until(TIMEOUT, "aborted loops", || {
        faults(&host, "busy", "deadline") + faults(&host, "busy", "starved") >= 8.0
    });
    latencies.sort();
    assert!(latencies[latencies.len() / 2] < Duration::from_secs(1), "{latencies:?}");
    let metrics = host.metrics();
    assert_eq!(metrics.sum("pumphouse_lease_lost_total", &[]), 0.0);
    let redelivered = [("subscription", "slow"), ("redelivered", "true")];
    assert_eq!(metrics.sum("pumphouse_deliveries_total", &redelivered), 0.0);
    host.kill();
}

/// Eight concurrent calls allocate as much memory as they can.
fn on_linux_the_memory_limit_bounds_the_process() {
    let extra =
        "concurrency = 8\non_fault = \"reject\"\ndead_letter = { embedded.queue = \"dead\" }";
    let limits = "memory = \"16MiB\", deadline = \"20s\"";
    let env = TestEnv::new(
        &(tenant("greedy", "hostile", limits, extra)
            + &tenant("modest", "conformance", limits, "")),
    );
    let host = env.start();
    let before = host.memory_with_workers();
    env.publish_all("greedy", &[], &vec![json!("memory"); 40]);
    let modest = env.publish_all("modest", &[], &vec![done(); 20]);
    let mut peak = 0;
    host.sample_until(TIMEOUT, "every greedy call ended", || {
        peak = peak.max(host.memory_with_workers());
        originals(&env, "dead").len() == 40
    });
    host.wait_until_done(TIMEOUT, &modest);
    // Eight instances with 16 MiB each, and a margin for the processes.
    assert!(peak < before + (8 * 16 + 96) * (1 << 20), "{before} bytes became {peak}");
    let line = &host.log.with_message("handler failed")[0];
    assert_eq!((line.field("subscription"), line.field("fault")), ("greedy", "memory"));
    assert!(line.field("error").contains("limits.memory"), "{line:?}");
    assert_eq!(faults(&host, "greedy", "memory"), 40.0);
    assert_eq!(host.stop(), 0);
}

/// Waiting for an instance costs no delivery.
fn messages_wait_for_a_free_instance() {
    let text =
        tenant("acme", "conformance", "memory = \"16MiB\", deadline = \"20s\"", "concurrency = 64");
    let env = TestEnv::new(&text);
    let config = std::fs::read_to_string(env.config()).unwrap();
    std::fs::write(env.config(), config.replace("max_instances = 64", "max_instances = 4"))
        .unwrap();
    let host = env.start();
    let ids = env.publish_all("acme", &[], &vec![done_after(20); 200]);
    host.wait_until(TIMEOUT, "all handled", || set(&env.done_ids()) == set(&ids));
    assert!(env.calls().iter().all(|call| call.count == 0));
    let metrics = host.metrics();
    assert_eq!(metrics.sum("pumphouse_faults_total", &[]), 0.0);
    assert_eq!(metrics.sum("pumphouse_released_total", &[]), 0.0);
    assert_eq!(host.stop(), 0);
}

/// The guest looks for everything that it might reach, including secrets in the environment.
fn a_guest_cannot_read_the_environment() {
    const SECRET: &str = "e2e-secret-d41d8cd98f";
    let extra = "invalid_message = { embedded.queue = \"invalid\" }\ndead_letter = { embedded.queue = \"dead\" }";
    let mut env =
        TestEnv::new(&tenant("acme", "hostile", "memory = \"16MiB\", deadline = \"5s\"", extra));
    env.set_var("DATABASE_PASSWORD", SECRET);
    env.set_var("AWS_SECRET_ACCESS_KEY", SECRET);
    let host = env.start();
    env.publish("acme", &json!("look"));
    let copy = host.wait_for(TIMEOUT, "the guest's report", || env.peek("invalid").pop());
    let found = header(&copy, "rejectionMessage");
    assert!(found.lines().count() >= 10, "{found}");
    for line in found.lines() {
        assert!(line.ends_with("=0") || line.ends_with("=denied"), "{line}");
    }
    assert!(!copy.to_string().contains(SECRET));
    assert!(!host.log.text().contains(SECRET));
    assert!(!host.metrics().0.contains(SECRET));
    assert_eq!(host.stop(), 0);
}
