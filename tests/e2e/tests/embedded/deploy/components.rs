//! A component that can't be used delays only its handler's messages.

use std::fs;

use pumphouse_e2e::script::done;
use pumphouse_e2e::{Host, TIMEOUT, TestEnv, guest, publish_to};

pumphouse_e2e::tests! {
    a_bad_component_at_the_start_delays_only_its_own_messages,
    a_bad_component_at_a_reload_delays_only_its_own_messages,
}

/// The configuration of a tenant whose handler, component file and subscription all have its name.
fn tenant(name: &str, limits: &str) -> String {
    format!(
        r#"
[tenants.{name}]
limits = {{ {limits} }}

[tenants.{name}.handlers.{name}]
component = "{name}.wasm"

[subscriptions.{name}]
source = {{ embedded.queue = "{name}" }}
handler = "{name}/{name}"
max_deliveries = 1
dead_letter = {{ embedded.queue = "dead" }}
"#
    )
}

/// Another subscription for the handler `half`.
const SECOND: &str = r#"
[subscriptions.second]
source = { embedded.queue = "second" }
handler = "half/half"
max_deliveries = 1
dead_letter = { embedded.queue = "dead" }
"#;

fn tenants(names: &[&str]) -> String {
    names.iter().map(|name| tenant(name, "")).collect()
}

/// Writes half of a component, as an interrupted copy does.
fn write_half(env: &TestEnv, name: &str) {
    let whole = fs::read(guest("conformance")).unwrap();
    fs::write(env.path(name), &whole[..whole.len() / 2]).unwrap();
}

fn repair(env: &TestEnv, name: &str) {
    env.deploy(&format!("{name}.wasm"), &guest("conformance"));
}

fn publish(env: &TestEnv, queue: &str) -> String {
    publish_to(&env.admin(), queue, &done())
}

fn wait_until_done(env: &TestEnv, host: &Host, id: &String) {
    host.wait_until(TIMEOUT, "the message", || env.done_ids().contains(id));
}

fn wait_for_condition(host: &Host, name: &str, condition: &str) {
    host.wait_until(TIMEOUT, name, || {
        host.status_of("subscriptions", name)["condition"] == condition
    });
}

/// The number of warnings about a tenant's only handler.
fn warnings(host: &Host, name: &str) -> usize {
    let (lines, handler) = (host.log.lines(), format!("{name}/{name}"));
    let is_handler = |field: &str| field == handler;
    lines
        .iter()
        .filter(|line| line.field("level") == "WARN" && is_handler(line.field("handler")))
        .count()
}

/// Checks that the subscription waits and that status, metrics and log say why. The host stays
/// ready.
fn assert_reported(env: &TestEnv, host: &Host, name: &str) {
    wait_for_condition(host, name, "waiting");
    let file = format!("{name}.wasm");
    // Wait for the problem, because the host finds some problems only after it has compiled the
    // file.
    host.wait_until(TIMEOUT, "the problem", || {
        host.status_of("subscriptions", name)["problem"].to_string().contains(&file)
    });
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    let problem = host.status_of("subscriptions", name)["problem"].to_string();
    assert!(problem.contains(&file) && problem.contains(&format!("{name}/{name}")), "{problem}");
    let status = env.command("status", &[]).ok().stdout;
    let line = status.lines().find(|line| line.starts_with(&format!("{name}/{name}")));
    assert!(line.is_some_and(|line| line.contains(&file)), "{status}");
    let handler = format!("{name}/{name}");
    let rejected = [("handler", handler.as_str())];
    assert_eq!(host.metrics().sum("pumphouse_handler_update_rejected", &rejected), 1.0);
    host.wait_until(TIMEOUT, "the warning", || warnings(host, name) > 0);
    assert_eq!(warnings(host, name), 1, "{}", host.log.text());
}

fn a_bad_component_at_the_start_delays_only_its_own_messages() {
    let bad = ["half", "missing", "folder", "empty"];
    let env = TestEnv::new(&(tenants(&["whole"]) + &tenants(&bad) + SECOND));
    repair(&env, "whole");
    write_half(&env, "half.wasm");
    fs::create_dir(env.path("folder.wasm")).unwrap();
    fs::write(env.path("empty.wasm"), "").unwrap();
    let mut host = env.spawn();
    wait_for_condition(&host, "whole", "running");
    let queues = ["half", "missing", "folder", "empty", "second"];
    let waiting = queues.map(|queue| publish(&env, queue));
    wait_until_done(&env, &host, &publish(&env, "whole"));
    bad.iter().for_each(|name| assert_reported(&env, &host, name));
    queues.iter().for_each(|queue| assert_eq!(env.peek(queue)[0]["delivery_count"], 0));

    fs::remove_dir(env.path("folder.wasm")).unwrap();
    bad.iter().for_each(|name| repair(&env, name));
    host.wait_ready();
    waiting.iter().for_each(|id| wait_until_done(&env, &host, id));
    assert!(env.calls().iter().all(|call| call.count == 0), "{:#?}", env.calls());
    assert_eq!(host.metrics().sum("pumphouse_handler_update_rejected", &[]), 0.0);
    assert_eq!(host.stop(), 0);
}

/// A reload meets three bad components, and must still apply the rest of the configuration. The
/// files of `before` and `half` are cut off; `before` is already running, and keeps its old
/// version. `large` exceeds its memory limit, and loads once that limit is raised.
fn a_bad_component_at_a_reload_delays_only_its_own_messages() {
    let env = TestEnv::new(&tenants(&["before"]));
    repair(&env, "before");
    let mut host = env.start();
    write_half(&env, "before.wasm");
    write_half(&env, "half.wasm");
    repair(&env, "large");
    let changed = tenant("before", "deadline = \"5s\"") + &tenants(&["half"]);
    env.configure(&(changed.clone() + &tenant("large", "memory = \"64KiB\"")));
    for name in ["half", "large"] {
        assert_reported(&env, &host, name);
    }
    let waiting = ["half", "large"].map(|name| publish(&env, name));
    wait_until_done(&env, &host, &publish(&env, "before"));
    assert_eq!(host.log.with_message("configuration reloaded").len(), 1);

    repair(&env, "half");
    wait_until_done(&env, &host, &waiting[0]);
    env.configure(&(changed + &tenant("large", "memory = \"16MiB\"")));
    wait_until_done(&env, &host, &waiting[1]);
    repair(&env, "before");
    host.wait_ready();
    assert!(env.calls().iter().all(|call| call.count == 0), "{:#?}", env.calls());
    assert_eq!(host.stop(), 0);
}
