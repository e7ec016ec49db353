//! Attacks hosts that have 512 MiB and 1 GiB of memory. Run it with `cargo xtask memory`.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a test fails by panicking, and this one prints its figures"
)]

mod attack;
mod backlog;
mod uploads;

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{fs, thread};

use jiff::{SignedDuration, Timestamp};
use pumphouse_e2e::script::done;
use pumphouse_e2e::{Cgroup, Host, TIMEOUT, TestEnv, publish_to, run_all};

use attack::{ATTACKERS, CONCURRENCY};
use backlog::Backlogs;
use uploads::COMPILER_KILLED;

/// The variable that says how long an attack lasts. Without it, this program lists no tests.
/// Marking them as ignored wouldn't do, because CI also runs ignored tests.
const SECONDS_VARIABLE: &str = "PUMPHOUSE_MEMORY_SECONDS";
const SMALL_TENANT: &str = "small";
const MIB: u64 = 1 << 20;

/// All tests share the server, because filling its topic takes a while.
static BACKLOGS: LazyLock<Backlogs> = LazyLock::new(Backlogs::fill);

pumphouse_e2e::tests! {
    a_small_tenant_works_during_all_attacks_in_512_mib,
    a_small_tenant_works_during_all_attacks_in_1_gib,
    kafka_backlogs_keep_their_rate_in_512_mib,
}

fn main() -> ExitCode {
    run_all(1, if std::env::var_os(SECONDS_VARIABLE).is_some() { &[TESTS] } else { &[] })
}

fn duration() -> Duration {
    let seconds = std::env::var(SECONDS_VARIABLE).unwrap().parse().expect("a number of seconds");
    Duration::from_secs(seconds)
}

fn a_small_tenant_works_during_all_attacks_in_512_mib() {
    attack_host(512 * MIB);
}

fn a_small_tenant_works_during_all_attacks_in_1_gib() {
    attack_host(1_024 * MIB);
}

fn kafka_backlogs_keep_their_rate_in_512_mib() {
    let cgroup = Cgroup::create(512 * MIB);
    let limited = BACKLOGS.measure_rate(&cgroup.launcher(), duration() / 4);
    let unlimited = BACKLOGS.measure_rate(&[], duration() / 4);

    println!("\nmessages a second: {limited:.1} in 512 MiB, {unlimited:.1} without a limit");
    assert_eq!(cgroup.oom_kills(), 0, "the kernel killed a process");
    assert!(limited >= 0.8 * unlimited, "the limit costs more than a fifth of the rate");
}

fn attack_host(memory: u64) {
    let cgroup = Cgroup::create(memory);
    let env = configure();
    let mut host = env.spawn_through(&cgroup.launcher());
    host.wait_ready();

    let end = Instant::now() + duration();
    let (sent, uploads) = thread::scope(|scope| {
        let (env, host) = (&env, &host);
        let mut uploaders = Vec::new();
        for (index, attacker) in ATTACKERS.iter().enumerate() {
            scope.spawn(move || attacker.send_bursts(env, host, end));
            uploaders
                .push(scope.spawn(move || uploads::upload_bombs(env, attacker.name, index, end)));
        }
        let sender = scope.spawn(move || send_steadily(env, end));

        let mut peak = 0;
        while uploaders.iter().any(|uploader| !uploader.is_finished()) {
            peak = peak.max(cgroup.anonymous_bytes());
            thread::sleep(Duration::from_millis(10));
        }
        // Print these figures before joining the threads, which panics if the kernel has killed the
        // host.
        println!("\npeak anonymous memory: {} MiB", peak >> 20);
        println!("processes that the kernel killed: {}", cgroup.oom_kills());

        let mut uploads = BTreeMap::<String, usize>::new();
        for result in uploaders.into_iter().flat_map(|uploader| uploader.join().unwrap()) {
            *uploads.entry(result).or_default() += 1;
        }
        (sender.join().unwrap(), uploads)
    });

    let delays = host.log.with_message("work delayed");
    let for_memory = delays.iter().filter(|line| line.field("waits_for") == "memory");
    let delayed_tenants = BTreeSet::from_iter(for_memory.map(|line| line.field("tenant")));
    println!("tenants that waited for memory: {delayed_tenants:?}\nuploads: {uploads:#?}");
    print_calls_and_failures(&host);

    check_small_tenant(&host, &sent);
    assert_eq!(cgroup.oom_kills(), 0, "the kernel killed a process");
    for compression in backlog::COMPRESSIONS {
        let labels = [("subscription", &*format!("expanding-{compression}")), ("outcome", "ack")];
        let acks = host.metrics().sum("pumphouse_deliveries_total", &labels);
        println!("records with {compression}: {acks} handled");
        assert!(acks > 0.0, "no record with {compression} was handled");
    }
    assert!(!delayed_tenants.is_empty(), "the attack was too weak: no tenant waited for memory");
    assert!(
        uploads.contains_key(COMPILER_KILLED),
        "the attack was too weak: no compiler was killed"
    );
}

fn configure() -> TestEnv {
    let tenant = |name: &str, keys: &str, concurrency: usize| {
        format!(
            "[tenants.{name}.handlers.work]
             component = '{{guests}}/conformance.wasm'
             {keys}
             [subscriptions.{name}]
             source.embedded.queue = '{name}'
             handler = '{name}/work'
             concurrency = {concurrency}\n"
        )
    };
    let mut text = BACKLOGS.configuration("") + &BACKLOGS.expanding_subscriptions();
    text += &tenant(SMALL_TENANT, "", 16);
    for attacker in &ATTACKERS {
        text += &tenant(attacker.name, attacker.keys, CONCURRENCY);
        text += &format!("[tenants.{}.handlers.bomb]\n", attacker.name);
    }
    env_with(&text)
}

fn env_with(configuration: &str) -> TestEnv {
    let env = TestEnv::with_host("", "");
    env.use_separate_compile_cache();
    // Unlike other tests, these need the default number of instances.
    let text = env.text(configuration).replace("max_instances", "# max_instances");
    fs::write(env.config(), text).unwrap();
    env
}

/// Sends ten messages per second to the small tenant, which doesn't attack. Returns when each was
/// sent, by its id.
fn send_steadily(env: &TestEnv, end: Instant) -> BTreeMap<String, Timestamp> {
    let mut sent = BTreeMap::new();
    while Instant::now() < end {
        let now = Timestamp::now();
        sent.insert(publish_to(&env.admin(), SMALL_TENANT, &done()), now);
        thread::sleep(Duration::from_millis(100));
    }
    sent
}

fn print_calls_and_failures(host: &Host) {
    let metrics = host.metrics();
    println!("worker failures: {}", metrics.sum("pumphouse_worker_failures_total", &[]));
    for name in ["worker_failures", "handler_calls", "faults", "aborted_calls"] {
        let lines = metrics.0.lines().filter_map(|line| line.strip_prefix("pumphouse_"));
        for line in lines.filter(|line| line.starts_with(name) && !line.ends_with(" 0")) {
            println!("{line}");
        }
    }
}

fn check_small_tenant(host: &Host, sent: &BTreeMap<String, Timestamp>) {
    let labels = [("subscription", SMALL_TENANT), ("outcome", "ack")];
    host.wait_until(TIMEOUT, "the small tenant's acks", || {
        host.metrics().sum("pumphouse_deliveries_total", &labels) >= sent.len() as f64
    });
    host.wait_until_done(TIMEOUT, &Vec::from_iter(sent.keys().cloned()));

    let mut calls = host.log.calls();
    calls.retain(|call| sent.contains_key(&call.id));
    let waits = calls.iter().map(|call| call.at.duration_since(sent[&call.id]));
    let max_wait = waits.max().unwrap_or(SignedDuration::ZERO).as_millis();
    println!("small tenant: {} messages, longest wait {max_wait} ms", sent.len());

    let repeated = Vec::from_iter(calls.iter().filter(|call| call.count > 0));
    assert!(repeated.is_empty(), "the small tenant got messages again: {repeated:?}");
    assert_eq!(calls.len(), sent.len(), "expected one call for each message");
}
