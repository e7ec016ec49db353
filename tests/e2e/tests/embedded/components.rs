//! A component that can't be used delays only its handler's messages.

use std::fs;

use pumphouse_e2e::{Host, LONG, Scene, get, guest, publish_to};

use crate::common::done;

pumphouse_e2e::tests! {
    a_bad_component_at_the_start_delays_only_its_own_messages,
    a_bad_component_at_a_reload_delays_only_its_own_messages,
}

/// A tenant, handler, component and subscription with the same name.
fn tenant(name: &str, limits: &str) -> String {
    format!(
        r#"
[tenants.{name}]
limits = {{ {limits} }}

[tenants.{name}.handlers.{name}]
component = "{name}.wasm"
grants.logging = true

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
fn write_half(scene: &Scene, name: &str) {
    let whole = fs::read(guest("conformance")).unwrap();
    fs::write(scene.path(name), &whole[..whole.len() / 2]).unwrap();
}

fn repair(scene: &Scene, name: &str) {
    scene.deploy(&format!("{name}.wasm"), &guest("conformance"));
}

fn publish(scene: &Scene, queue: &str) -> String {
    publish_to(&scene.admin(), queue, &done())
}

fn until_done(scene: &Scene, host: &Host, id: &String) {
    host.until(LONG, "the message", || scene.guest_said("done").contains(id));
}

fn until_condition(host: &Host, name: &str, condition: &str) {
    host.until(LONG, name, || host.status_of("subscriptions", name)["condition"] == condition);
}

/// The number of warnings about a tenant's only handler.
fn warnings(host: &Host, name: &str) -> usize {
    let (lines, handler) = (host.log.lines(), format!("{name}/{name}"));
    let about = |field: &str| field == handler;
    lines
        .iter()
        .filter(|line| line.field("level") == "WARN" && about(line.field("handler")))
        .count()
}

/// Checks that the subscription waits and that readiness, status, metrics and log say why.
fn is_reported(scene: &Scene, host: &Host, name: &str) {
    until_condition(host, name, "waiting");
    let readiness = get(&format!("{}/readyz", scene.admin())).unwrap();
    assert_eq!(readiness.status, 503);
    let not_ready = readiness.json()["not_ready"].as_array().unwrap().clone();
    let problem = not_ready.iter().find(|one| one["name"] == name).unwrap()["problem"].to_string();
    let file = format!("{name}.wasm");
    assert!(problem.contains(&file) && problem.contains(&format!("{name}/{name}")), "{problem}");
    let status = scene.command("status", &[]).ok().stdout;
    let line = status.lines().find(|line| line.starts_with(&format!("{name}/{name}")));
    assert!(line.is_some_and(|line| line.contains(&file)), "{status}");
    let handler = format!("{name}/{name}");
    let rejected = [("handler", handler.as_str())];
    assert_eq!(host.metrics().sum("pumphouse_handler_update_rejected", &rejected), 1.0);
    assert_eq!(warnings(host, name), 1, "{}", host.log.text());
}

fn a_bad_component_at_the_start_delays_only_its_own_messages() {
    let bad = ["half", "missing", "folder", "empty"];
    let scene = Scene::new(&(tenants(&["whole"]) + &tenants(&bad) + SECOND));
    repair(&scene, "whole");
    write_half(&scene, "half.wasm");
    fs::create_dir(scene.path("folder.wasm")).unwrap();
    fs::write(scene.path("empty.wasm"), "").unwrap();
    let mut host = scene.spawn();
    until_condition(&host, "whole", "running");
    let queues = ["half", "missing", "folder", "empty", "second"];
    let waiting = queues.map(|queue| publish(&scene, queue));
    until_done(&scene, &host, &publish(&scene, "whole"));
    bad.iter().for_each(|name| is_reported(&scene, &host, name));
    queues.iter().for_each(|queue| assert_eq!(scene.peek(queue)[0]["deliveries"], 0));

    fs::remove_dir(scene.path("folder.wasm")).unwrap();
    bad.iter().for_each(|name| repair(&scene, name));
    host.wait_ready();
    waiting.iter().for_each(|id| until_done(&scene, &host, id));
    assert!(scene.calls().iter().all(|call| call.count == 0), "{:#?}", scene.calls());
    assert_eq!(host.metrics().sum("pumphouse_handler_update_rejected", &[]), 0.0);
    assert_eq!(host.stop(), 0);
}

/// The rest of the new configuration applies. A running handler keeps its version but gets its new limits. A rejected
/// component is loaded after its limit is raised.
fn a_bad_component_at_a_reload_delays_only_its_own_messages() {
    let scene = Scene::new(&tenants(&["before"]));
    repair(&scene, "before");
    let mut host = scene.start();
    write_half(&scene, "before.wasm");
    write_half(&scene, "half.wasm");
    repair(&scene, "large");
    let changed = tenant("before", "deadline = \"5s\"") + &tenants(&["half"]);
    scene.configure(&(changed.clone() + &tenant("large", "memory = \"64KiB\"")));
    for name in ["half", "large"] {
        is_reported(&scene, &host, name);
    }
    let waiting = ["half", "large"].map(|name| publish(&scene, name));
    until_done(&scene, &host, &publish(&scene, "before"));
    assert_eq!(host.log.saying("configuration reloaded").len(), 1);

    repair(&scene, "half");
    until_done(&scene, &host, &waiting[0]);
    scene.configure(&(changed + &tenant("large", "memory = \"16MiB\"")));
    until_done(&scene, &host, &waiting[1]);
    repair(&scene, "before");
    host.wait_ready();
    assert!(scene.calls().iter().all(|call| call.count == 0), "{:#?}", scene.calls());
    assert_eq!(host.stop(), 0);
}
