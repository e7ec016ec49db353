//! Tests that run on every broker: the start, outages, crashes and the shutdown of a host.

use std::time::{Duration, Instant};

use pumphouse_e2e::script::{done, done_after, handler, hang_once, reject, reject_until_redriven};
use pumphouse_e2e::{Host, Response, Signal, TIMEOUT, TestEnv, request, run};
use serde_json::{Value, json};

use crate::common::{
    Broker, RECEIVE_FAILED, RECOVERY_TIMEOUT, block_on, new_env, replace_provision,
};
pub(crate) use crate::plans::a_shared_source_feeds_each_tenant_separately;

/// Lists these tests for one broker.
macro_rules! tests_on {
    ($module:ident::$broker:ident) => {
        tests_on!(
            $module::$broker,
            the_host_recovers_from_closed_slow_and_silent_connections,
            a_killed_host_loses_nothing,
            dead_letters_are_found_and_redriven_without_an_index,
            an_idle_host_stays_connected,
            the_host_waits_for_an_unavailable_broker,
            a_shutdown_releases_unfinished_messages,
            validate_waits_until_the_queues_exist,
            a_rehearsal_accepts_our_own_queues_and_reports_an_outage,
            publish_works_without_a_host,
            a_tenants_test_message_reaches_its_handler,
            a_shared_source_feeds_each_tenant_separately,
            message_bodies_are_never_logged
        )
    };
    ($module:ident::$broker:ident, $($name:ident),+) => {
        &[$(pumphouse_e2e::Test {
            path: concat!(module_path!(), "::", stringify!($module), "::", stringify!($name)),
            group: None,
            run: lifecycle::$name::<$module::$broker>,
            runs_alone: false,
        }),+]
    };
}
pub(crate) use tests_on;

pub(crate) fn the_host_recovers_from_closed_slow_and_silent_connections<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    let mut host = env.start();
    broker.assert_receiving(&host);

    block_on(broker.network().disconnect());
    broker.assert_receiving(&host);

    broker.network().throttle(20_000);
    broker.assert_receiving(&host);
    broker.network().throttle(0);

    broker.wait_for_receives(&host);
    broker.freeze(&host);
    broker.assert_receiving(&host);
    host.wait_ready();
    broker.stop_and_assert_empty(host);
}

/// When the killed host's leases have expired, the next host handles the unfinished messages with a
/// higher delivery count (rules C-1 and C-19).
pub(crate) fn a_killed_host_loses_nothing<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    let host = env.start();
    let ids = broker.send_to_all("a", &hang_once());
    host.wait_for_calls(&ids);
    host.kill();

    let host = env.start();
    host.wait_until(RECOVERY_TIMEOUT, "the redeliveries", || {
        ids.iter().all(|id| env.done_ids().contains(id))
    });
    // A new message with the same ordering key still gets through.
    broker.assert_receiving(&host);
    broker.stop_and_assert_empty(host);
    for id in &ids {
        let counts = env.delivery_counts(id);
        assert!(counts.len() > 1 && counts.is_sorted_by(|a, b| a < b), "{id}: {counts:?}");
    }
}

/// Leaves the host idle for 35 s, which is longer than the intervals of heartbeats and keep-alive
/// pings. No receive may fail or time out meanwhile.
pub(crate) fn an_idle_host_stays_connected<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    let host = env.start();
    let errors = || {
        ["pumphouse_receive_errors_total", "pumphouse_receive_timeouts_total"]
            .map(|name| host.metrics().sum(name, &[]))
    };
    broker.wait_for_receives(&host);
    let before = errors();
    std::thread::sleep(Duration::from_secs(35));
    assert!(host.is_working(), "{}", host.status());
    broker.assert_receiving(&host);
    assert_eq!(errors(), before, "{}", host.log.text());
    broker.stop_and_assert_empty(host);
}

/// How long `cargo xtask idle` leaves each host without messages. `None` in other runs.
pub(crate) fn idle_time() -> Option<Duration> {
    let seconds = std::env::var("PUMPHOUSE_IDLE_SECONDS").ok()?;
    Some(Duration::from_secs(seconds.parse().unwrap()))
}

/// Leaves hosts idle for minutes, and checks that they log nothing and then handle a message
/// promptly. Each source has a separate host, because the requests for one source could keep the
/// connection of another open.
pub(crate) fn idle_minutes_log_nothing_and_delay_nothing<B: Broker>() {
    /// The time limit for handling the first message after the idle period. It is far below the 80
    /// s that we have seen when a stream had broken unnoticed.
    const MAX_DELAY: Duration = Duration::from_secs(10);
    let broker = B::new();
    let start = |source: &&'static str| {
        let (section, keys) =
            (broker.direct_section() + &handler("10s"), broker.subscription_keys(source));
        let env = new_env(
            "",
            &format!("{section}[subscriptions.{source}]\nhandler = 'acme/work'\n{keys}"),
        );
        let host = env.start();
        host.wait_until_done(RECOVERY_TIMEOUT, &[broker.send(source, "a", &done())]);
        (*source, host, env)
    };
    let hosts = Vec::from_iter(B::SOURCES.iter().map(start));

    let count_lines = |host: &Host| {
        let has_usage = || !host.log.with_message("tenant usage").is_empty();
        host.wait_until(RECOVERY_TIMEOUT, "the usage of the first call", has_usage);
        host.log.lines().len()
    };
    let earlier_lines = Vec::from_iter(hosts.iter().map(|(_, host, _)| count_lines(host)));
    std::thread::sleep(idle_time().unwrap());

    for ((source, host, _env), earlier_lines) in hosts.into_iter().zip(earlier_lines) {
        let lines = host.log.lines().split_off(earlier_lines);
        assert!(lines.is_empty(), "{:#?}", Vec::from_iter(lines.iter().map(|line| &line.text)));
        host.wait_until_done(MAX_DELAY, &[broker.send(source, "a", &done())]);
        assert_eq!(host.stop(), 0);
    }
}

/// The broker is unavailable when the host starts, and again later. The host logs the outage once
/// for each subscription, not for each attempt. The broker's client prints and logs nothing.
pub(crate) fn the_host_waits_for_an_unavailable_broker<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    block_on(broker.network().take_down());
    let mut host = env.spawn_through(&["sh", "-c", "exec \"$@\" >stdout.txt", "sh"]);
    broker.wait_for_outage(&host);
    assert_eq!(host.readiness(), 503, "it must not replace a working host");
    block_on(broker.network().restore());
    host.wait_ready();
    host.wait_until(TIMEOUT, "a ready host", || host.readiness() == 200);
    broker.assert_receiving(&host);

    block_on(broker.network().take_down());
    broker.wait_for_outage(&host);
    assert_eq!(host.readiness(), 200);
    host.wait_for_line(RECEIVE_FAILED);
    let attempts = || host.metrics().sum("pumphouse_receive_errors_total", &[]) as usize;
    let lines = || host.log.with_message(RECEIVE_FAILED).len();
    let (attempts_before, lines_before) = (attempts(), lines());
    host.wait_until(RECOVERY_TIMEOUT, "more attempts", || {
        attempts() >= attempts_before + 2 * B::SOURCES.len()
    });
    assert!(lines() <= lines_before + B::SOURCES.len(), "{}", host.log.text());

    block_on(broker.network().restore());
    broker.assert_receiving(&host);
    host.wait_ready();
    host.wait_for_line("receiving again");
    broker.stop_and_assert_empty(host);
    assert_eq!(std::fs::read_to_string(env.path("stdout.txt")).unwrap(), "");
    for line in env.lines() {
        assert!(line.field("target").starts_with("pumphouse"), "{}", line.text);
    }
}

/// Short calls finish and long ones are aborted. Their messages are released, and so are those that
/// open receive calls return after the signal.
pub(crate) fn a_shutdown_releases_unfinished_messages<B: Broker>() {
    let broker = B::new();
    // The lease is longer than any wait here, so a message comes back only if the host releases it.
    let env = new_env("shutdown_timeout = \"16s\"", &broker.config("4m", ""));
    let mut host = env.start();
    let mut unfinished = broker.send_to_all("a", &hang_once());
    host.wait_for_calls(&unfinished);
    let slow = broker.send_to_all("b", &done_after(3_000));
    host.wait_for_calls(&slow);
    broker.wait_for_receives(&host);

    let start = Instant::now();
    host.begin_shutdown(Signal::TERM);
    // Send a message to each source that the host polls, and skip Pub/Sub's streams. A message that
    // is pushed to a closing stream may never reach the host, which then can't release it.
    let polled = B::SOURCES.iter().filter(|source| !source.starts_with("stream"));
    unfinished.extend(polled.map(|source| broker.send(source, "c", &done())));
    assert_eq!(host.wait_exit(TIMEOUT), 0);
    assert!(start.elapsed() < Duration::from_secs(17), "{:?}", start.elapsed());
    host.wait_until_done(Duration::ZERO, &slow);
    assert_eq!(env.done_ids().len(), slow.len());

    let host = env.start();
    host.wait_until_done(TIMEOUT, &unfinished);
    broker.stop_and_assert_empty(host);
    slow.iter().for_each(|id| assert_eq!(env.delivery_counts(id), [0]));
}

/// Without `provision = "create"`, the default `"validate"` applies: the host creates no queues,
/// and waits until they exist.
pub(crate) fn validate_waits_until_the_queues_exist<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    // The rehearsal must only announce the queues. If it created them, the host below wouldn't
    // report them as missing.
    let rehearsal = env.command("check", &["--connect"]).ok();
    assert!(rehearsal.stdout.contains("  will-create: "), "{rehearsal:#?}");

    env.configure(&replace_provision(&broker.config("10s", ""), ""));
    let rehearsal = env.command("check", &["--connect"]);
    assert!(rehearsal.code == 78 && rehearsal.stdout.contains("  error: "), "{rehearsal:#?}");
    let mut host = env.spawn();
    for source in B::SOURCES {
        host.wait_until(RECOVERY_TIMEOUT, "the missing queue's name", || {
            let problem = &host.status_of("subscriptions", source)["problem"];
            problem.as_str().is_some_and(|problem| problem.contains(&broker.queue(source)))
        });
    }
    assert_eq!(host.readiness(), 503);

    // A second host, which has `provision = "create"`, creates the queues.
    assert_eq!(broker.env().start().stop(), 0);
    host.wait_ready();
    broker.assert_receiving(&host);
    broker.stop_and_assert_empty(host);
}

pub(crate) fn a_rehearsal_accepts_our_own_queues_and_reports_an_outage<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    assert_eq!(env.start().stop(), 0);
    let ids = broker.send_to_all("a", &done());

    let rehearsal = env.command("check", &["--connect"]).ok();
    assert_eq!(rehearsal.stdout.matches("  found: ").count(), B::SOURCES.len(), "{rehearsal:#?}");
    let starts = Vec::from_iter(rehearsal.stdout.lines().filter(|it| it.starts_with("  starts: ")));
    assert_eq!(starts.len(), B::SOURCES.len(), "{rehearsal:#?}");
    // Only Pub/Sub doesn't count its messages.
    let has_count = |line: &&str| line.contains("; 1 message waits");
    assert_eq!(starts.iter().all(has_count), B::NAME != "Pub/Sub", "{rehearsal:#?}");
    for unexpected in ["  warning: ", "  will-create: "] {
        assert!(!rehearsal.stdout.contains(unexpected), "{rehearsal:#?}");
    }

    let host = env.start();
    host.wait_until_done(RECOVERY_TIMEOUT, &ids);
    let _ = host.kill();

    block_on(broker.network().take_down());
    let rehearsal = env.command("check", &["--connect"]);
    assert!(rehearsal.code == 1 && rehearsal.stdout.contains("  unreachable: "), "{rehearsal:#?}");
    let totals = rehearsal.stdout.lines().last().unwrap();
    assert!(totals.starts_with("0 errors") && totals.ends_with(" unreachable"), "{totals}");
}

/// The handler gets the header and the key from the command line, and the id that `publish`
/// printed.
pub(crate) fn publish_works_without_a_host<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    // Creates the queues.
    assert_eq!(env.start().stop(), 0);
    let ordered = B::SOURCES.last().unwrap();
    let output = env.command("publish", &[ordered, "--key", "a", "--body", "hello"]).ok();
    assert!(
        output.stdout.starts_with(&format!("published 1 message to {}", B::NAME)),
        "{output:#?}"
    );
    let body = json!({ "do": "report", "then": done() });
    let ids = env.publish_all(ordered, &["--key", "a", "--header", "type=greeting"], &[body]);

    let host = env.start();
    host.wait_until_done(RECOVERY_TIMEOUT, &ids);
    broker.stop_and_assert_empty(host);
    let line = env.lines().into_iter().find(|line| line.field("context") == "report").unwrap();
    let report: Value = serde_json::from_str(line.field("text")).unwrap();
    assert_eq!(report["ordering-key"], "a");
    assert_eq!(report["headers"], json!([["type", "greeting"]]));
}

fn env_with_test_messages(broker: &impl Broker) -> TestEnv {
    new_env("shutdown_timeout = \"10s\"", &broker.config("10s", "allow_test_messages = true"))
}

fn send_test_message(env: &TestEnv, subscription: &str) -> Response {
    let token =
        run(&mut env.pumphouse(&["tokens", "create", "acme/a", "--role", "deploy"]), "").ok();
    let url = format!("{}/v1/subscriptions/{subscription}/messages", env.admin());
    let message = json!({ "body": done().to_string(), "ordering_key": "a" });
    request("POST", &url, token.stdout.trim(), &message)
}

pub(crate) fn a_tenants_test_message_reaches_its_handler<B: Broker>() {
    let broker = B::new();
    let env = env_with_test_messages(&broker);
    let host = env.start();
    let answer = send_test_message(&env, B::SOURCES.last().unwrap());
    assert_eq!(answer.status, 201, "{answer:?}");
    host.wait_until_done(RECOVERY_TIMEOUT, &[answer.json()["id"].as_str().unwrap().to_owned()]);
}

pub(crate) fn message_bodies_are_never_logged<B: Broker>() {
    const MARKER: &str = "body-marker-5e1c0f77d2a94b13";
    let broker = B::new();
    let env =
        new_env("log.level = \"trace\"\nshutdown_timeout = \"10s\"", &broker.config("10s", ""));
    let host = env.start();
    let [_, acknowledged] = [reject(), done()].map(|mut body| {
        body["marker"] = MARKER.into();
        broker.send_to_all("a", &body)
    });
    host.wait_until_done(TIMEOUT, &acknowledged);
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], B::SOURCES.len());
    broker.stop_and_assert_empty(host);
    assert_eq!(env.logs()[0].text().lines().find(|line| line.contains(MARKER)), None);
}

pub(crate) fn dead_letters_are_found_and_redriven_without_an_index<B: Broker>() {
    let broker = B::new();
    let env = broker.env();
    let host = env.start();
    let send = |key| broker.send_to_all(key, &reject_until_redriven(&done()));
    let count = ["a", "b"].map(send).concat().len();
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], count);
    let ids = |arguments: &[&str]| {
        let mut ids = env.dead_letters(arguments).ok().published_ids();
        ids.sort();
        ids
    };
    let recorded = ids(&["list", "--json"]);
    assert_eq!((recorded.len(), host.stop()), (count, 0));

    // Restart the host to get current metrics. A host measures its dead-letter queues when it
    // starts, and then only every 15 seconds.
    let host = env.start();
    host.wait_until(TIMEOUT, "the dead letters have a number and an age", || {
        let metrics = host.metrics();
        metrics.sum("pumphouse_dead_letter_depth", &[]) >= count as f64
            && metrics.has("pumphouse_dead_letter_oldest_age_seconds")
    });
    assert_eq!(host.stop(), 0);

    // Delete the index of dead letters.
    for suffix in ["", "-wal", "-shm"] {
        let _ = std::fs::remove_file(env.path(&format!("state/dead-letters.db{suffix}")));
    }
    let host = env.start();
    let summary = env.dead_letters(&[]);
    assert!(summary.stderr.contains("--scan reads it"), "{summary:?}");
    // The command fails only if the broker reports dead letters that the host's index lacks. Not
    // every broker reports a count.
    assert_eq!(summary.code == 1, summary.stderr.contains("this host knows 0"), "{summary:?}");
    assert_eq!(ids(&["list", "--json", "--scan"]), recorded);
    assert_eq!(ids(&["redrive", "--json", "--all"]), recorded);
    host.wait_until(TIMEOUT, "all handled", || env.done_ids().len() == count);
    assert_eq!(env.dead_letters(&["--scan"]).ok().stdout, "no dead letters found\n");
}

/// Checks that the host refuses to publish a redrive or a test message to a topic that has another
/// reader, who would get the message too. A second host plays that reader. `other_source` is the
/// line `source = …` of its subscription, and must name the topic of `B::SOURCES[0]`.
pub(crate) fn assert_no_redrive_to_other_readers<B: Broker>(broker: &B, other_source: &str) {
    let env = env_with_test_messages(broker);
    let host = env.start();
    let id = broker.send(B::SOURCES[0], "", &reject());
    host.wait_for_metric("pumphouse_dead_letter_messages_total", &[], 1);
    let redrive = || env.dead_letters(&["redrive", &id, "--via", "source", "--dry-run"]);
    assert!(redrive().ok().stdout.ends_with("1 planned\n"));

    let subscription = format!("[subscriptions.other]\nhandler = \"acme/work\"\n{other_source}\n");
    let other_env = new_env("", &(broker.section() + &handler("10s") + &subscription));
    let other_host = other_env.start();
    other_host.wait_until_done(RECOVERY_TIMEOUT, &[broker.send(B::SOURCES[0], "", &done())]);
    host.wait_until(RECOVERY_TIMEOUT, "the refusal", || {
        let output = redrive();
        output.code == 1 && output.stdout.contains("other reads it too")
    });

    let answer = send_test_message(&env, B::SOURCES[0]);
    assert!(answer.status == 409 && answer.text.contains("has another reader"), "{answer:?}");
}
