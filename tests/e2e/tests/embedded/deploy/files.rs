//! Replaces the component of a running handler in different ways.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use pumphouse_e2e::{Host, Line, TIMEOUT, TestEnv, digest, guest, publish_to};
use serde_json::{Value, json};

use crate::support::common::set;

pumphouse_e2e::tests! {
    each_switch_of_a_symlink_causes_one_reload,
    each_edit_of_the_configuration_causes_a_reload,
    a_swap_under_load_handles_each_message_once,
    an_incompatible_component_leaves_the_old_version_running,
}

const HANDLER: &str = r#"
[tenants.acme.handlers.versions]
component = "versions.wasm"
"#;

fn versions(extra: &str) -> String {
    format!(
        "{HANDLER}\n[subscriptions.versions]\nsource = {{ embedded.queue = \"versions\" }}\nhandler = \"acme/versions\"\n{extra}\n"
    )
}

/// The path of a component that logs its version: 1 for odd numbers, and 2 for even ones.
fn component(version: usize) -> std::path::PathBuf {
    guest(if version % 2 == 1 { "version_one" } else { "version_two" })
}

fn active_digest(host: &Host) -> String {
    host.status_of("handlers", "acme/versions")["digest"].as_str().unwrap_or_default().to_owned()
}

fn wait_for_version(host: &Host, version: usize) {
    let expected = digest(&component(version));
    host.wait_until(TIMEOUT, "the new version", || active_digest(host) == expected);
}

/// Publishes a message and returns the version that handled it.
fn handled_by(env: &TestEnv, host: &Host) -> u8 {
    let id = publish_to(&env.admin(), "versions", &json!("any"));
    let suffix = format!(" id={id}");
    host.wait_for(TIMEOUT, "the message", || {
        let lines = host.log.lines();
        let line =
            lines.iter().find(|line| line.is_from_guest() && line.field("text").ends_with(&suffix));
        line.map(version_of)
    })
}

fn version_of(line: &Line) -> u8 {
    match line.field("text").split(' ').next() {
        Some("version=1") => 1,
        Some("version=2") => 2,
        _ => panic!("{line:?}"),
    }
}

/// Kubernetes updates mounted files by switching the link `..data`. The host must reload once for
/// each switch.
fn each_switch_of_a_symlink_causes_one_reload() {
    let env = TestEnv::new(&versions(""));
    let mount = env.path("mount");
    fs::create_dir(&mount).unwrap();
    let mount_version = |round: usize| {
        let data = mount.join(format!("..data-{round}"));
        fs::create_dir(&data).unwrap();
        fs::copy(component(round), data.join("versions.wasm")).unwrap();
        let text = env.text(&versions(&format!("concurrency = {}", round + 1)));
        fs::write(data.join("pumphouse.toml"), text).unwrap();
        symlink(format!("..data-{round}"), mount.join("..data-new")).unwrap();
        fs::rename(mount.join("..data-new"), mount.join("..data")).unwrap();
        if round > 0 {
            fs::remove_dir_all(mount.join(format!("..data-{}", round - 1))).unwrap();
        }
    };
    mount_version(0);
    for name in ["versions.wasm", "pumphouse.toml"] {
        symlink(Path::new("..data").join(name), mount.join(name)).unwrap();
    }
    let config = mount.join("pumphouse.toml");
    let mut host =
        env.spawn_command(&env.pumphouse(&["run".as_ref(), "-c".as_ref(), config.as_os_str()]));
    host.wait_ready();
    for round in 1..=10 {
        mount_version(round);
        wait_for_version(&host, round);
        let reloads = || host.log.with_message("configuration reloaded").len();
        host.wait_until(TIMEOUT, "the configuration", || reloads() == round);
    }
    host.wait_until(TIMEOUT, "ten replacements", || {
        host.log.with_message("handler replaced").len() == 10
    });
    assert_eq!(host.log.with_message("configuration reloaded").len(), 10);
    assert!(host.log.with_message("new handler version rejected").is_empty());
    assert_eq!(host.stop(), 0);
}

fn each_edit_of_the_configuration_causes_a_reload() {
    let env = TestEnv::new(&versions("concurrency = 1"));
    fs::copy(component(1), env.path("versions.wasm")).unwrap();
    let host = env.start();
    for round in 1..=2 {
        let edit = format!("s/^concurrency = {round}$/concurrency = {}/", round + 1);
        let mut sed = std::process::Command::new("sed");
        let _ = pumphouse_e2e::run(sed.args(["-i.old", &edit]).arg(env.config()), "").ok();
        host.wait_until(TIMEOUT, "the edit", || {
            host.log.with_message("configuration reloaded").len() == round
        });
    }
    assert_eq!(host.stop(), 0);
}

/// No message is lost, fails or is handled by both versions. Calls that start after the swap use
/// the new version.
fn a_swap_under_load_handles_each_message_once() {
    let env = TestEnv::new(&versions("concurrency = 1"));
    fs::copy(component(1), env.path("versions.wasm")).unwrap();
    let host = env.start();
    let published = std::thread::scope(|scope| {
        let publishing = scope.spawn(|| {
            let batches =
                (0..12).map(|_| env.publish_all("versions", &[], &vec![json!("any"); 50]));
            batches.flatten().collect::<Vec<String>>()
        });
        host.wait_until(TIMEOUT, "some calls", || guest_lines(&host).len() > 30);
        env.deploy("versions.wasm", &component(2));
        wait_for_version(&host, 2);
        publishing.join().unwrap()
    });
    let last = env.publish_all("versions", &[], &vec![json!("any"); 5]);
    let all: Vec<String> = published.into_iter().chain(last).collect();
    host.wait_until(TIMEOUT, "all handled", || guest_lines(&host).len() >= all.len());

    let lines = guest_lines(&host);
    let ids: Vec<String> = lines.iter().map(|line| line.field("message_id").to_owned()).collect();
    assert_eq!(ids.len(), all.len(), "each is handled once");
    assert_eq!(set(&ids), set(&all));
    let versions: Vec<u8> = lines.iter().map(version_of).collect();
    assert!(versions.is_sorted(), "the old version ran after the new one: {versions:?}");
    assert_eq!((versions[0], versions[versions.len() - 1]), (1, 2));
    host.wait_until_settled(TIMEOUT);
    let metrics = host.metrics();
    let first = [("outcome", "ack"), ("redelivered", "false")];
    assert_eq!(metrics.sum("pumphouse_deliveries_total", &first), all.len() as f64);
    assert_eq!(metrics.sum("pumphouse_faults_total", &[]), 0.0);
    assert_eq!(host.stop(), 0);
}

fn guest_lines(host: &Host) -> Vec<Line> {
    host.log.lines().into_iter().filter(Line::is_from_guest).collect()
}

/// The status, the metrics and one warning report the problem until the file is replaced again.
fn an_incompatible_component_leaves_the_old_version_running() {
    let env = TestEnv::new(&versions(""));
    env.deploy("versions.wasm", &component(1));
    let host = env.start();
    let problem = || host.status_of("handlers", "acme/versions")["problem"].clone();

    // These bytes are an empty core module: valid WebAssembly, but not a component.
    fs::write(env.path("new"), b"\0asm\x01\0\0\0").unwrap();
    env.deploy("versions.wasm", &env.path("new"));
    host.wait_until(TIMEOUT, "the rejection", || problem().to_string().contains("core module"));
    assert_eq!(handled_by(&env, &host), 1);
    host.wait_for_metric("pumphouse_handler_update_rejected", &[], 1);

    env.deploy("versions.wasm", &component(2));
    wait_for_version(&host, 2);
    assert_eq!(handled_by(&env, &host), 2);
    host.wait_for_metric("pumphouse_handler_update_rejected", &[], 0);
    assert_eq!(problem(), Value::Null);
    assert_eq!(host.log.with_message("new handler version rejected").len(), 1);
    assert_eq!(host.stop(), 0);
}
