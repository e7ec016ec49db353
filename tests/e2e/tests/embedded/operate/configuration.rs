//! Checks which configurations the host rejects, and what `check` prints.

use pumphouse_e2e::TestEnv;
use serde_json::Value;

use crate::support::common::work;

pumphouse_e2e::tests! {
    an_unknown_key_prevents_the_start,
    the_host_logs_configuration_warnings,
    a_reload_logs_warnings_too,
    check_and_the_start_warn_about_a_file_without_subscriptions,
    check_prints_subscriptions_and_warnings,
}

fn subscription(name: &str, queue: &str, dead: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource = {{ embedded.queue = \"{queue}\" }}\nhandler = \"acme/work\"\ndead_letter = {{ embedded.queue = \"{dead}\" }}\n"
    )
}

/// The error names the file, the line and the key, and suggests a similar key.
fn an_unknown_key_prevents_the_start() {
    let text = work("max_delivery = 3");
    let env = TestEnv::new(&text);
    let line = 1 + env.text(&text).lines().position(|line| line == "max_delivery = 3").unwrap();
    let location = format!("pumphouse.toml:{line}:");
    let output = env.command("run", &[]);
    assert_eq!(output.code, 78, "{output:#?}");
    for part in [&location, "subscriptions.work.max_delivery", "did you mean `max_deliveries`?"] {
        assert!(output.stderr.contains(part), "{part} in {output:#?}");
    }
    // A host creates this file when it starts, so its absence shows that none has started.
    assert!(!env.path("state/host.lock").exists());
}

fn the_host_logs_configuration_warnings() {
    let env = TestEnv::new(&work("max_deliveries = 0\ndead_letter.embedded.queue = \"dead\""));
    let host = env.start();
    let line = host.wait_for_line("configuration warning");
    assert!(
        line.field("finding").contains("work") && line.field("finding").contains("-1"),
        "{line:?}"
    );
    assert_eq!(host.stop(), 0);
}

fn a_reload_logs_warnings_too() {
    let keys = "max_deliveries = 3\ndeduplicate = {}\ndead_letter.embedded.queue = \"dead\"";
    let env = TestEnv::new(&work(keys));
    let host = env.start();

    env.configure(&work(""));

    let line = host.wait_for_line("configuration warning");
    assert!(line.field("finding").contains("F-4"), "{line:?}");
    assert_eq!(host.wait_for_line("handled messages forgotten").field("handler"), "acme/work");
}

fn check_and_the_start_warn_about_a_file_without_subscriptions() {
    let env = TestEnv::new("");
    let host = env.start();
    let line = host.wait_for_line("configuration warning");
    assert!(line.field("finding").contains("no subscriptions"), "{line:?}");
    assert_eq!(host.stop(), 0);

    std::fs::write(env.path("pumphouse.toml"), "").unwrap();
    let printed = env.command("check", &[]).ok().stdout;
    assert!(printed.contains("no subscriptions") && printed.contains("1 warning"), "{printed}");
}

/// `check` prints warnings but still succeeds. Their codes, such as F-4, are defined in
/// `docs/how-it-works/rules.md`. With `--verbose`, it also prints the delivery guarantee (rule
/// S-1).
fn check_prints_subscriptions_and_warnings() {
    let text = work("max_deliveries = 3\nretry = { backoff = \"0s\" }\nordering = \"key\"");
    let env = TestEnv::new(&(text + &subscription("endless", "e", "e-dead")));
    let printed = env.command("check", &[]).ok().stdout;
    for part in [
        "F-4",
        "F-6",
        "`grants.publish`",
        "`grants.database`",
        "endless: embedded e → acme/work",
        "0 errors, 4 warnings",
    ] {
        assert!(printed.contains(part), "{part} in {printed}");
    }
    let all = env.command("check", &["--verbose"]).ok().stdout;
    assert!(all.contains("at least once") && !printed.contains("at least once"), "{all}");
    let json: Value = serde_json::from_str(&env.command("check", &["--json"]).ok().stdout).unwrap();
    assert_eq!(json["findings"].as_array().unwrap().len(), 4, "{json:#}");
    let subscriptions = json["subscriptions"].as_array().unwrap();
    let work = subscriptions.iter().find(|entry| entry["subscription"] == "work").unwrap();
    // The lease is the deadline of 2 s plus a margin of 10 s.
    assert_eq!(work["lease"], "12s", "{work:#}");
    // `check` doesn't start the host.
    assert!(!env.path("state/host.lock").exists());
}
