//! Measures a host with 10,000 tenants on a plan, with default settings and small Rust handlers.
//! `docs/results/benchmarks.md` describes the method.

use std::fs;
use std::thread::{self, sleep};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use pumphouse_e2e::script::{done, done_after};
use pumphouse_e2e::{Cgroup, Host, Line, TIMEOUT, TestEnv, cpu_seconds, get, request};
use pumphouse_test_brokers::Postgres;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::throughput::median;

const MIB: f64 = (1 << 20) as f64;
const SENDERS: usize = 8;
/// Each tenant's first message compiles its handler.
const LONG_TIMEOUT: Duration = Duration::from_hours(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The concurrency at which a subscription starts.
const SLOW_CALLS: usize = 16;
const BUSY_TENANTS: usize = 10;

/// How much of everything is measured.
struct Sizes {
    tenants: usize,
    idle_time: Duration,
    slow_tenants: usize,
    probes: usize,
    messages: usize,
    flood_megabytes: usize,
    rounds: usize,
}

const FULL: Sizes = Sizes {
    tenants: 10_000,
    idle_time: Duration::from_secs(30),
    slow_tenants: 100,
    probes: 100,
    messages: 30_000,
    flood_megabytes: 432,
    rounds: 3,
};
const QUICK: Sizes = Sizes {
    tenants: 40,
    idle_time: Duration::from_secs(2),
    slow_tenants: 2,
    probes: 3,
    messages: 200,
    flood_megabytes: 8,
    rounds: 1,
};

/// Prints a row of the results for each figure. `parts` selects some of them by name.
pub(crate) fn run(parts: &[String], is_quick: bool) -> Result<()> {
    let sizes = if is_quick { QUICK } else { FULL };
    let all: [(&str, fn(&Sizes) -> Result<()>); _] = [
        ("rate", measure_rate),
        ("store", measure_store),
        ("delay", measure_delay),
        ("poll", measure_poll),
        ("flood", measure_flood),
        ("many", measure_many),
    ];
    for (name, measure) in all {
        if parts.is_empty() || parts.iter().any(|part| part == name) {
            measure(&sizes)?;
        }
    }
    pumphouse_e2e::remove_binary_link();
    Ok(())
}

fn shared(component: &str) -> String {
    format!(
        "[plans.free.handlers.events]
        component = '{{guests}}/{component}.wasm'
        [subscriptions.events]
        source.embedded.queue = 'events'
        tenant = 'header:customer'
        handler = 'events'"
    )
}

fn call(env: &TestEnv, method: &str, path: &str, body: &Value) -> Result<Value> {
    let response = request(method, &(env.admin() + path), &env.token(), body);
    ensure!(response.status < 300, "{method} {path}: {}", response.text);
    Ok(serde_json::from_str(&response.text).unwrap_or_default())
}

fn sign_up(env: &TestEnv, tenant: usize) -> Result<()> {
    call(env, "PUT", &format!("/v1/tenants/t{tenant}"), &json!({ "plan": "free" }))?;
    call(env, "POST", &format!("/v1/tokens/t{tenant}/ci"), &json!({ "role": "operate" })).map(drop)
}

/// Sends a message with its own key, and returns its id.
fn send(env: &TestEnv, tenant: usize, key: usize, body: &str) -> Result<String> {
    let message = json!({
        "headers": { "customer": format!("t{tenant}") },
        "ordering_key": key.to_string(),
        "body": body,
    });
    let answer = call(env, "POST", "/v1/queues/events/messages", &message)?;
    Ok(answer.get("id").and_then(Value::as_str).context("no id")?.to_owned())
}

/// Sends `count` messages to the tenants in turn.
fn send_all(env: &TestEnv, tenants: usize, count: usize, body: &str) -> Result<()> {
    let send_part = |first| {
        (first..count)
            .step_by(SENDERS)
            .try_for_each(|it| send(env, it % tenants, it, body).map(drop))
    };
    thread::scope(|scope| {
        let senders = Vec::from_iter((0..SENDERS).map(|it| scope.spawn(move || send_part(it))));
        senders.into_iter().try_for_each(|it| it.join().ok().context("a sender panicked")?)
    })
}

fn acks(host: &Host, subscription: &str) -> f64 {
    let labels = [("subscription", subscription), ("outcome", "ack")];
    host.metrics().sum("pumphouse_deliveries_total", &labels)
}

fn wait_for_acks(host: &Host, subscription: &str, count: usize) -> Result<()> {
    let started = Instant::now();
    while acks(host, subscription) < count as f64 {
        ensure!(started.elapsed() < LONG_TIMEOUT, "not all messages were handled");
        sleep(POLL_INTERVAL.max(started.elapsed() / 100));
    }
    Ok(())
}

/// What it takes to work off the waiting messages of the busy tenants.
struct Drained {
    rate: f64,
    database_seconds: f64,
}

/// `subscription` is the name under which the metrics count the acks.
fn drain(env: &TestEnv, subscription: &str, sizes: &Sizes) -> Result<Drained> {
    let (host, body) = (env.start(), "x".repeat(256));
    if subscription != "events" {
        (0..BUSY_TENANTS).try_for_each(|tenant| sign_up(env, tenant))?;
    }
    send_all(env, BUSY_TENANTS, BUSY_TENANTS, &body)?;
    wait_for_acks(&host, subscription, BUSY_TENANTS)?;
    call(env, "PUT", "/v1/subscriptions/events/pause", &Value::Null)?;
    send_all(env, BUSY_TENANTS, sizes.messages, &body)?;

    let (started, before) = (Instant::now(), database_seconds());
    call(env, "DELETE", "/v1/subscriptions/events/pause", &Value::Null)?;
    wait_for_acks(&host, subscription, BUSY_TENANTS + sizes.messages)?;
    Ok(Drained {
        rate: sizes.messages as f64 / started.elapsed().as_secs_f64(),
        database_seconds: database_seconds() - before,
    })
}

fn measure_rate(sizes: &Sizes) -> Result<()> {
    let direct = "[tenants.acme.handlers.events]
        component = '{guests}/bench.wasm'
        [subscriptions.events]
        source.embedded.queue = 'events'
        handler = 'acme/events'";
    let rate = |configuration: &str, subscription: &str| {
        drain(&TestEnv::new(configuration), subscription, sizes).map(|drained| drained.rate)
    };

    let mut rounds = Vec::new();
    for _ in 0..sizes.rounds {
        rounds.push((rate(&shared("bench"), "events@*")?, rate(direct, "events")?));
    }
    let middle = |of: fn(&(f64, f64)) -> f64| median(rounds.iter().map(of)).unwrap_or(f64::NAN);
    println!(
        "| rate through the shared source ÷ a direct subscription | {:.2} ({:.0} ÷ {:.0} a second) |",
        middle(|(shared, direct)| shared / direct),
        middle(|(shared, _)| *shared),
        middle(|(_, direct)| *direct),
    );
    Ok(())
}

/// Also returns the server, which runs only while it is kept.
fn on_postgres(runtime: &Runtime) -> Result<(TestEnv, Postgres)> {
    let postgres = runtime.block_on(Postgres::start_with_fsync())?;
    let mut env = TestEnv::with_host("store.env = 'DATABASE_URL'", &shared("bench"));
    env.set_var("DATABASE_URL", &runtime.block_on(postgres.create_database())?);
    Ok((env, postgres))
}

fn measure_store(sizes: &Sizes) -> Result<()> {
    let runtime = Runtime::new()?;
    let (env, _postgres) = on_postgres(&runtime)?;
    let Drained { rate, database_seconds } = drain(&env, "events@*", sizes)?;
    println!(
        "| a message through PostgreSQL: the database's processor time | {:.0} µs, at {rate:.0} a second |",
        database_seconds * 1e6 / sizes.messages as f64
    );
    Ok(())
}

/// The milliseconds from sending a message until its tenant has handled it. The end is the time in
/// the handler's log line, because reading the log takes longer the more tenants have written to it.
fn probe(env: &TestEnv, host: &Host, tenant: usize, key: usize) -> Result<f64> {
    let sent_at = SystemTime::now();
    let id = send(env, tenant, key, &done().to_string())?;
    let is_done = |line: &Line| line.field("message_id") == id && line.field("text") == "done";
    loop {
        sleep(POLL_INTERVAL);
        if let Some(line) = host.log.lines().into_iter().find(is_done) {
            let done_at = UNIX_EPOCH + line.at().as_duration().unsigned_abs();
            return Ok(done_at.duration_since(sent_at)?.as_secs_f64() * 1e3);
        }
        ensure!(sent_at.elapsed()? < TIMEOUT, "the quiet tenant's message wasn't handled");
    }
}

fn median_delay(env: &TestEnv, host: &Host, tenant: usize, sizes: &Sizes) -> Result<f64> {
    let delays = (0..sizes.probes).map(|key| probe(env, host, tenant, key));
    median(delays.collect::<Result<Vec<_>>>()?.into_iter()).context("there were no messages")
}

fn measure_delay(sizes: &Sizes) -> Result<()> {
    let (env, quiet) = (TestEnv::new(&shared("conformance")), sizes.slow_tenants);
    let host = env.start();
    let delay = || median_delay(&env, &host, quiet, sizes);

    (0..=quiet).try_for_each(|tenant| sign_up(&env, tenant))?;
    send_all(&env, quiet + 1, quiet + 1, r#"{"do":"ack"}"#)?;
    wait_for_acks(&host, "events@*", quiet + 1)?;
    let alone = delay()?;

    let slow_calls = quiet * SLOW_CALLS;
    send_all(&env, quiet, slow_calls, &done_after(28_000).to_string())?;
    host.wait_until(TIMEOUT, "all slow calls", || {
        host.metrics().sum("pumphouse_inflight", &[("subscription", "events@*")])
            >= slow_calls as f64
    });
    sleep(sizes.idle_time / 10);
    let crowded = delay()?;
    println!(
        "| an awake tenant's delay next to {quiet} slow ones ÷ alone | {:.1} ({crowded:.1} ÷ {alone:.1} ms) |",
        crowded / alone
    );
    host.kill();
    Ok(())
}

/// The polling tenant and its neighbours are in the file, so all of them are loaded.
fn measure_poll(sizes: &Sizes) -> Result<()> {
    let neighbours = sizes.tenants / 10;
    let sections = Vec::from_iter((0..neighbours).map(|number| {
        format!(
            "[tenants.f{number}.handlers.events]
            component = '{{guests}}/bench.wasm'
            [subscriptions.f{number}]
            source.embedded.queue = 'f{number}'
            handler = 'f{number}/events'"
        )
    }));
    let env = TestEnv::new(&format!("{}\n{}", shared("conformance"), sections.join("\n")));
    let host = env.start();
    sign_up(&env, 0)?;
    probe(&env, &host, 0, 0)?;
    let alone = median_delay(&env, &host, 0, sizes)?;

    let token = call(&env, "POST", "/v1/tokens/f0/ci", &json!({ "role": "read" }))?;
    let secret = token.get("secret").and_then(Value::as_str).context("no secret")?;
    let (url, mut polls) = (env.admin() + "/status", 0);
    let crowded = thread::scope(|scope| {
        let probes = scope.spawn(|| median_delay(&env, &host, 0, sizes));
        while !probes.is_finished() {
            polls += usize::from(request("GET", &url, secret, &Value::Null).status == 200);
        }
        probes.join().ok().context("the probes panicked")?
    })?;
    println!(
        "| delay while one of {neighbours} neighbours polls `/status`; alone | {crowded:.1} ms, next to {polls} answers; {alone:.1} ms |"
    );
    host.kill();
    Ok(())
}

fn measure_flood(sizes: &Sizes) -> Result<()> {
    let grant = "\n[plans.free.handlers.events.grants.publish.next]\nembedded.queue = 'next'";
    let (env, quiet) = (TestEnv::new(&(shared("conformance") + grant)), 1);
    let host = env.start();
    let slowest = |mut delays: Vec<f64>| {
        delays.sort_by(f64::total_cmp);
        delays.get(delays.len() * 95 / 100).copied().context("there were no messages")
    };
    (0..=quiet).try_for_each(|tenant| sign_up(&env, tenant))?;
    send_all(&env, quiet + 1, quiet + 1, r#"{"do":"ack"}"#)?;
    wait_for_acks(&host, "events@*", quiet + 1)?;
    let alone = (0..sizes.probes).map(|key| probe(&env, &host, quiet, key));
    let alone = slowest(alone.collect::<Result<_>>()?)?;

    let command = json!({ "do": "publish", "to": "next", "bytes": 1_000_000, "times": 4 });
    let (calls, acks_before) = (sizes.flood_megabytes / 4, quiet + 1 + sizes.probes);
    let (started, mut delays) = (Instant::now(), Vec::new());
    send_all(&env, 1, calls, &command.to_string())?;
    while delays.is_empty() || acks(&host, "events@*") < (acks_before + calls + delays.len()) as f64
    {
        ensure!(started.elapsed() < LONG_TIMEOUT, "not all messages were handled");
        delays.push(probe(&env, &host, quiet, delays.len())?);
    }
    let (seconds, crowded) = (started.elapsed().as_secs_f64(), slowest(delays)?);
    println!(
        "| 95th percentile of the delay while a neighbour publishes {} MB; alone | {crowded:.0} ms for {seconds:.1} s; {alone:.0} ms |",
        sizes.flood_megabytes
    );
    Ok(())
}

fn measure_many(sizes: &Sizes) -> Result<()> {
    ensure!(Cgroup::is_available(), "limiting the host's memory needs root");
    let (runtime, cgroup) = (Runtime::new()?, Cgroup::create(1 << 30));
    let (env, _postgres) = on_postgres(&runtime)?;
    env.use_separate_compile_cache();
    let start = || {
        let mut host = env.spawn_through(&cgroup.launcher());
        host.wait_ready();
        host
    };
    let (host, tenants, sample) = (start(), sizes.tenants, sizes.tenants / 20);

    let cost = |numbers: std::ops::Range<usize>| -> Result<f64> {
        let (before, count) = (host_seconds(&host) + database_seconds(), numbers.len());
        numbers.into_iter().try_for_each(|tenant| sign_up(&env, tenant))?;
        Ok((host_seconds(&host) + database_seconds() - before) * 1e3 / count as f64)
    };
    cost(0..10)?;
    let few = cost(10..10 + sample)?;
    cost(10 + sample..tenants - sample)?;
    let many = cost(tenants - sample..tenants)?;
    println!(
        "| processor time of a sign-up ÷ the same with few tenants | {:.1} ({many:.1} ÷ {few:.1} ms) |",
        many / few
    );

    let started = Instant::now();
    send_all(&env, tenants, tenants, "x")?;
    wait_for_acks(&host, "events@*", tenants)?;
    println!(
        "| a first event for each tenant, in 1 GiB | {:.0} s; {} processes killed by the kernel |",
        started.elapsed().as_secs_f64(),
        cgroup.oom_kills()
    );
    ensure!(cgroup.oom_kills() == 0, "the host exceeded its memory");

    host.wait_until(TIMEOUT, "all tenants sleep", || {
        host.status().get("handlers") == Some(&json!([]))
    });
    let before = database_seconds();
    sleep(sizes.idle_time);
    let cores = (database_seconds() - before) / sizes.idle_time.as_secs_f64();
    let metrics = get(&(env.admin() + "/metrics")).context("no metrics")?.text.len();
    let memory = host.memory_with_workers() as f64 / MIB;
    println!("| idle: memory; `/metrics` | {memory:.0} MiB; {} kB |", metrics / 1000);
    println!("| idle: the database's processor time | {cores:.3} cores |");

    ensure!(host.stop() == 0, "the host didn't stop cleanly");
    let host = start();
    sleep(sizes.idle_time / 10);
    println!("| processor time of a restart | {:.2} s |", host_seconds(&host));
    Ok(())
}

fn host_seconds(host: &Host) -> f64 {
    cpu_seconds(host.id()).unwrap_or(f64::NAN)
}

/// The processor time of all PostgreSQL processes on this machine, including those that have ended.
fn database_seconds() -> f64 {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ticks = processes.filter_map(|process| {
        let stat = fs::read_to_string(process.path().join("stat")).ok()?;
        let fields = stat.split_once("(postgres) ")?.1.split(' ');
        Some(fields.skip(11).take(4).filter_map(|ticks| ticks.parse::<f64>().ok()).sum::<f64>())
    });
    ticks.sum::<f64>() / 100.0
}
