//! Changes the configuration of a running host.

use pumphouse_e2e::script::{done, done_after, handler, hang_once};
use pumphouse_e2e::{Host, Signal, TIMEOUT, TestEnv, publish_to};

use crate::support::common::{set, work};

pumphouse_e2e::tests! {
    an_invalid_configuration_changes_nothing,
    sighup_reloads_the_configuration,
    a_change_during_the_start_is_applied,
    a_reload_adds_a_large_tenant_and_logs_each_changed_grant,
    a_reload_neither_aborts_a_long_call_nor_waits_for_it,
    s_5_a_renamed_subscription_keeps_its_marks,
}

fn subscription(name: &str) -> String {
    format!(
        "[subscriptions.{name}]\nsource = {{ embedded.queue = \"{name}\" }}\nhandler = \"acme/work\"\nmax_deliveries = 3\ndead_letter = {{ embedded.queue = \"{name}-dead\" }}\n"
    )
}

fn configuration(names: &[&str]) -> String {
    names.iter().fold(handler("30s"), |text, name| text + &subscription(name))
}

fn problem(host: &Host) -> String {
    host.status()["configuration_problem"].as_str().unwrap_or_default().to_owned()
}

fn running(host: &Host) -> Vec<String> {
    let status = host.status();
    let all = status["subscriptions"].as_array().into_iter().flatten();
    let running = all.filter(|entry| entry["condition"] == "running");
    running.filter_map(|entry| entry["name"].as_str().map(str::to_owned)).collect()
}

/// Checks that both subscriptions still run, and that status, metrics and log say why the
/// configuration was rejected.
fn assert_rejected(env: &TestEnv, host: &Host, times: usize, reason: &str) {
    host.wait_until(TIMEOUT, reason, || problem(host).contains(reason));
    host.wait_until(TIMEOUT, "the log line", || {
        host.log.with_message("configuration rejected").len() >= times
    });
    assert_eq!(running(host), ["one", "two"]);
    assert_eq!(host.metrics().value("pumphouse_config_rejected"), Some(1.0));
    let logged = host.log.with_message("configuration rejected");
    assert_eq!(logged.len(), times, "{logged:#?}");
    assert!(logged[times - 1].field("problem").contains(reason), "{logged:#?}");
    assert!(logged[times - 1].field("level") == "ERROR", "{logged:#?}");
    for name in ["one", "two"] {
        // Doesn't use the command `publish`, which would read the broken configuration.
        let id = publish_to(&env.admin(), name, &done());
        host.wait_until_done(TIMEOUT, &[id]);
    }
}

/// No message is lost or interrupted, and a valid reload still works afterwards.
fn an_invalid_configuration_changes_nothing() {
    let env = TestEnv::new(&configuration(&["one", "two"]));
    let host = env.start();
    // These calls take longer than a reload.
    let long = env.publish_all("one", &[], &vec![done_after(1_500); 30]);
    let mut rejections = 0;
    for (text, reason) in [
        (configuration(&["one", "two"]) + "[subscriptions.three\n", "syntax"),
        (
            configuration(&["one", "two"])
                + "[subscriptions.three]\nsource = { pubsub.queue = \"three\" }\nhandler = \"acme/work\"\n",
            "pubsub",
        ),
        (
            configuration(&["one", "two"])
                + &subscription("three").replace("max_deliveries", "max_delivery"),
            "did you mean `max_deliveries`?",
        ),
        (
            configuration(&["one", "two"]).replace("one-dead", "two").replace("two-dead", "one"),
            "F-5",
        ),
    ] {
        env.configure(&text);
        rejections += 1;
        assert_rejected(&env, &host, rejections, reason);
    }
    env.configure(&configuration(&["one", "two", "three"]));
    host.wait_until(TIMEOUT, "three subscriptions", || running(&host) == ["one", "three", "two"]);
    host.wait_until(TIMEOUT, "no more problem", || problem(&host).is_empty());
    assert_eq!(host.metrics().value("pumphouse_config_rejected"), Some(0.0));
    let id = env.publish("three", &done());
    host.wait_until_done(TIMEOUT, &[id]);
    host.wait_until(TIMEOUT, "all messages", || {
        set(&long).is_subset(&set(&env.done_ids())) && env.peek("one").is_empty()
    });
    // No reload interrupted a call.
    assert!(env.calls().iter().all(|call| call.count == 0));
    assert_eq!(host.stop(), 0);
}

/// The configuration changes while the host compiles a handler.
fn a_change_during_the_start_is_applied() {
    let env = TestEnv::new(&configuration(&["one"]));
    std::fs::remove_file(env.path("state/cache")).unwrap();
    let mut host = env.spawn();
    host.wait_for_line("embedded broker started");
    env.configure(&configuration(&["one", "two"]));
    host.wait_ready();
    host.wait_until(TIMEOUT, "the second subscription", || running(&host) == ["one", "two"]);
    host.wait_for_line("configuration reloaded");
    assert_eq!(host.log.with_message("configuration reloaded").len(), 1);
    assert_eq!(host.stop(), 0);
}

/// SIGHUP reloads immediately. Removed subscriptions drain, changed ones drain and restart, and the
/// others keep running.
fn sighup_reloads_the_configuration() {
    let env = TestEnv::new(&configuration(&["removed", "changed", "unchanged"]));
    let host = env.start();
    let ids = env.publish_all("removed", &[], &vec![done_after(1_000); 3]);
    host.wait_until(TIMEOUT, "calls", || env.calls().len() == 3);
    // Send the signal immediately, before the host's watcher notices the changed file.
    let changed = configuration(&["changed", "unchanged"])
        .replace("[subscriptions.changed]", "[subscriptions.changed]\nconcurrency = 2");
    env.configure(&changed);
    host.signal(Signal::HUP);
    host.wait_until(TIMEOUT, "the reload", || {
        host.log.with_message("configuration reloaded").len() == 1
    });
    let logged = &host.log.with_message("configuration reloaded")[0];
    assert_eq!((logged.field("stopped"), logged.field("restarted")), ("removed", "changed"));
    assert_eq!(logged.field("started"), "");
    host.wait_until(TIMEOUT, "the others", || running(&host) == ["changed", "unchanged"]);
    // The host finished the running calls.
    host.wait_until_done(TIMEOUT, &ids);
    // Again, without a change.
    host.signal(Signal::HUP);
    host.wait_for_line("configuration unchanged");
    let id = env.publish("changed", &done());
    host.wait_until_done(TIMEOUT, &[id]);
    assert_eq!(host.stop(), 0);
}

/// A reload restarts the subscription while one of its calls runs for minutes. Other messages must
/// go on meanwhile, and only the shutdown aborts the call.
fn a_reload_neither_aborts_a_long_call_nor_waits_for_it() {
    let text = |concurrency: u32| {
        let text = configuration(&["long", "other"]).replace("30s", "10m");
        text.replace("max_deliveries", &format!("concurrency = {concurrency}\nmax_deliveries"))
    };
    let env = TestEnv::with_host("shutdown_timeout = \"2s\"", &text(2));
    let host = env.start();
    let long = [env.publish("long", &hang_once())];
    host.wait_for_calls(&long);

    env.configure(&text(3));
    host.wait_for_line("configuration reloaded");
    let slow = ["long", "other"].map(|name| env.publish(name, &done_after(2_500)));
    host.wait_until_done(TIMEOUT, &slow);
    host.wait_until(TIMEOUT, "only the long call", || {
        host.status_of("subscriptions", "long")["in_flight"] == 1
    });
    assert_eq!(env.delivery_counts(&long[0]), [0]);

    let _ = host.stop();
    let aborted = env.logs()[0].with_message("call aborted; the message will be delivered again");
    assert_eq!(aborted.len(), 1);
    assert_eq!(aborted[0].field("message_id"), long[0]);
}

fn a_reload_adds_a_large_tenant_and_logs_each_changed_grant() {
    let with_grants = |grants: &str| {
        let added = "[tenants.large.handlers.work]\ncomponent = '{guests}/conformance.wasm'";
        let own = subscription("large").replace("acme", "large");
        format!("{}{added}\nlimits.memory = '256MiB'\n{grants}\n{own}", configuration(&["one"]))
    };
    let env = TestEnv::new(&configuration(&["one"]));
    let host = env.start();

    env.configure(&with_grants("grants.settings = { OLD = '', PASSWORD = 'first-value' }"));
    host.wait_until(TIMEOUT, "the new tenant", || running(&host) == ["large", "one"]);
    host.wait_until_done(TIMEOUT, &[env.publish("large", &done())]);

    env.configure(&with_grants(
        "grants.settings.PASSWORD = 'second-value'\ngrants.tcp = [{ host = '*:25' }]",
    ));
    host.wait_until(TIMEOUT, "the reload", || {
        host.log.with_message("configuration reloaded").len() == 2
    });

    let lines = host.log.with_message("grant changed");
    let fields = ["handler", "change", "grant"];
    assert_eq!(
        Vec::from_iter(lines.iter().map(|line| fields.map(|name| line.field(name)).join(" "))),
        [
            "large/work added logging",
            "large/work added settings.OLD",
            "large/work added settings.PASSWORD",
            "large/work removed settings.OLD",
            "large/work added tcp *:25 (up to 48 connections from each host)",
            "large/work changed settings.PASSWORD",
        ]
    );
    assert!(!host.log.text().contains("-value"));
}

fn s_5_a_renamed_subscription_keeps_its_marks() {
    let config = work("deduplicate.key = 'header:key'");
    let env = TestEnv::new(&config);
    let host = env.start();
    env.publish_with("work", &["--header", "key=k"], &done());
    host.wait_until_settled(TIMEOUT);

    env.configure(&config.replace("subscriptions.work", "subscriptions.renamed"));
    host.wait_until(TIMEOUT, "the new name", || running(&host) == ["renamed"]);
    env.publish_with("renamed", &["--header", "key=k"], &done());
    host.wait_until_settled(TIMEOUT);
    assert_eq!(env.done_ids().len(), 1);
}
