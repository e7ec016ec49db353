//! Runs several hosts on one PostgreSQL database and the same SQS queues.

use std::fs;

use pumphouse_e2e::script::{done, handler};
use pumphouse_e2e::{Host, Signal, TIMEOUT, TestEnv, get};
use pumphouse_test_brokers::Postgres;
use serde_json::{Value, json};

use crate::common::{Broker, block_on, new_env};
use crate::sqs::Sqs;

pumphouse_e2e::tests! {
    any_host_shows_the_status_of_all_hosts_on_postgres: sqs,
    the_last_hour_includes_a_host_that_has_stopped_on_postgres: sqs,
    pauses_and_holds_reach_all_hosts_on_postgres: sqs,
    only_work_that_needs_postgres_waits_for_it: sqs,
    secrets_and_logs_are_shared_and_survive_an_outage_or_loss_of_postgres: sqs,
    check_reports_an_unusable_url_of_postgres: sqs,
}

/// The names of the two subscriptions that all hosts share. Only the second one deduplicates.
const PLAIN: &str = "standard";
const DEDUPLICATING: &str = "fifo";

/// A subscription to an embedded queue. Each host has a separate queue, so the test decides which
/// host handles a message.
const LOCAL: &str =
    "[subscriptions.local]\nhandler = \"acme/work\"\nsource.embedded.queue = \"local\"\n";

const STORE_AVAILABLE: &str = "pumphouse_shared_store_available";

/// A database and queues for the hosts of one test.
struct Cluster {
    sqs: Sqs,
    postgres: Postgres,
    url: String,
}

impl Cluster {
    fn new() -> Self {
        let postgres = block_on(Postgres::start()).unwrap();
        let url = block_on(postgres.create_database()).unwrap();
        Self { sqs: Sqs::new(), postgres, url }
    }

    /// The configuration of all hosts, followed by `extra`.
    fn config(&self, extra: &str) -> String {
        let subscription = |name| {
            let keys = self.sqs.subscription_keys(name);
            format!("[subscriptions.{name}]\nhandler = \"acme/work\"\n{keys}\n")
        };
        let (plain, deduplicating) = (subscription(PLAIN), subscription(DEDUPLICATING));
        let head = self.sqs.section() + &handler("10s");
        format!("{head}{plain}{deduplicating}deduplicate = {{}}\n{extra}")
    }

    /// A new machine, with an empty disk.
    fn machine(&self) -> TestEnv {
        let host = "shutdown_timeout = \"10s\"\nstore.env = \"DATABASE_URL\"";
        let mut env = new_env(host, &self.config(""));
        env.set_var("DATABASE_URL", &self.url);
        env
    }
}

/// Starts a host whose configuration includes [`LOCAL`], and sends it a message.
fn start_with_message(env: &TestEnv, config: &str) -> Host {
    env.configure(config);
    let host = env.start();
    env.publish("local", &done());
    host
}

fn run(env: &TestEnv, command: &str, arguments: &[&str]) -> String {
    env.command(command, arguments).ok().stdout
}

fn wait_for_condition(host: &Host, subscription: &str, condition: &str) -> Value {
    host.wait_for(TIMEOUT, &format!("{subscription} is {condition}"), || {
        Some(host.status_of("subscriptions", subscription))
            .filter(|it| it["condition"] == condition)
    })
}

fn wait_for_gauge(host: &Host, name: &str, value: f64) {
    host.wait_until(TIMEOUT, name, || host.metrics().value(name) == Some(value));
}

fn any_host_shows_the_status_of_all_hosts_on_postgres() {
    let cluster = Cluster::new();
    let (a, b) = (cluster.machine(), cluster.machine());
    let [host_a, host_b] = [&a, &b].map(|env| start_with_message(env, &cluster.config(LOCAL)));

    for env in [&a, &b] {
        host_a.wait_until(TIMEOUT, "the totals of two equal hosts", || {
            let status = run(env, "status", &["--json", "--subscription", "local"]);
            let status: Value = serde_json::from_str(&status).unwrap();
            let problems = [0, 1].map(|index| status["hosts"][index]["problems"].clone());
            status["subscriptions"][0]["handled"] == 2 && problems == [json!([]), json!([])]
        });
    }
    wait_for_gauge(&host_a, "pumphouse_living_hosts", 2.0);
    for command in ["status", "tenants", "check"] {
        assert!(run(&a, command, &[]).contains("apply to each host"), "{command}");
    }

    // Give `b` a configuration whose text differs from that of `a`. The added line only states a
    // default, so the reload restarts nothing.
    b.configure(&cluster.config(&format!("{LOCAL}paused = false")));
    let differs = format!(":{}  its configuration differs", b.port());
    host_a.wait_until(TIMEOUT, &differs, || run(&a, "status", &[]).contains(&differs));

    host_b.kill();
    host_a.wait_until(TIMEOUT, "a silent host", || run(&a, "status", &[]).contains("silent for"));
    wait_for_gauge(&host_a, "pumphouse_silent_hosts", 1.0);
    assert_eq!(run(&a, "status", &["--ready"]), "ready\n");
}

fn the_last_hour_includes_a_host_that_has_stopped_on_postgres() {
    let cluster = Cluster::new();
    let (a, b) = (cluster.machine(), cluster.machine());
    let [host_a, host_b] = [&a, &b].map(|env| start_with_message(env, &(handler("10s") + LOCAL)));
    for host in [&host_a, &host_b] {
        host.wait_until(TIMEOUT, "the message", || {
            host.status_of("subscriptions", "local")["handled"] == 1
        });
    }
    assert_eq!(host_b.stop(), 0);

    let hour = get(&(a.admin() + "/v1/activity?subscriptions=local")).unwrap().json();
    for series in [&hour["total"], &hour["subscriptions"]["local"]] {
        let handled = series["handled"].as_array().unwrap().iter().filter_map(Value::as_u64);
        assert_eq!(handled.sum::<u64>(), 2, "{hour}");
        assert_eq!(series["deployments"].as_array().unwrap().len(), 1, "{hour}");
    }
}

fn pauses_and_holds_reach_all_hosts_on_postgres() {
    let cluster = Cluster::new();
    let (a, b) = (cluster.machine(), cluster.machine());
    let (host_a, host_b) = (a.start(), b.start());

    assert!(run(&a, "pause", &[PLAIN]).contains("paused on all hosts"));
    assert_eq!(host_b.status_of("subscriptions", PLAIN)["condition"], "paused");

    // The handler asks for a hold, which stops its subscription for a while. Only one host gets
    // this message, but the hold must reach both.
    let hold = json!({ "do": "hold", "ms": 600_000, "then": done() });
    cluster.sqs.send(DEDUPLICATING, "a", &hold);
    wait_for_condition(&host_a, DEDUPLICATING, "held");
    wait_for_condition(&host_b, DEDUPLICATING, "held");

    host_a.kill();
    let c = cluster.machine();
    let replacement = c.spawn();
    wait_for_condition(&replacement, PLAIN, "paused");

    run(&c, "resume", &[PLAIN]);
    wait_for_condition(&host_b, PLAIN, "running");
}

fn only_work_that_needs_postgres_waits_for_it() {
    let mut cluster = Cluster::new();
    let (a, b) = (cluster.machine(), cluster.machine());
    let host = a.start();
    wait_for_gauge(&host, STORE_AVAILABLE, 1.0);

    cluster.postgres.crash();
    let waiting = cluster.sqs.send(DEDUPLICATING, "a", &done());
    let status = wait_for_condition(&host, DEDUPLICATING, "waiting");
    assert!(status["problem"].as_str().unwrap().contains("store postgres://"), "{status}");
    host.wait_until_done(TIMEOUT, &[cluster.sqs.send(PLAIN, "a", &done())]);
    assert_eq!(host.readiness(), 200);

    wait_for_gauge(&host, STORE_AVAILABLE, 0.0);
    assert!(run(&a, "status", &[]).starts_with("only this host is shown"));
    assert!(a.command("status", &["--ready"]).stdout.contains("shared store is unavailable"));

    // Pauses are kept in PostgreSQL, which is down. A new host has no earlier copy on its disk, so
    // it can't know what is paused, and must wait.
    let new_host = b.spawn();
    let status = wait_for_condition(&new_host, PLAIN, "waiting");
    assert!(status["problem"].as_str().unwrap().contains("whether it is paused"), "{status}");
    assert_eq!(new_host.readiness(), 503);
    assert!(!a.done_ids().contains(&waiting));

    block_on(cluster.postgres.restart()).unwrap();
    host.wait_until(TIMEOUT, "the message that waited", || {
        [a.done_ids(), b.done_ids()].concat().contains(&waiting)
    });
    wait_for_condition(&new_host, PLAIN, "running");
    assert_eq!(new_host.readiness(), 200);

    // A host that restarts during an outage uses the pauses that it knew last.
    run(&b, "pause", &[PLAIN]);
    wait_for_condition(&host, PLAIN, "paused");
    cluster.postgres.crash();
    host.kill();
    let restarted = a.spawn();
    wait_for_condition(&restarted, PLAIN, "paused");

    // The pause doesn't keep the host from being ready. The host is unready only because of its
    // other subscription, which needs PostgreSQL to deduplicate.
    restarted.wait_until(TIMEOUT, "the reason", || {
        get(&format!("{}/readyz", a.admin())).unwrap().text.contains("subscriptions-failed")
    });
}

fn secrets_and_logs_are_shared_and_survive_an_outage_or_loss_of_postgres() {
    const CONFIG: &str = r#"
        [tenants.acme.handlers.orders]
        component = "{guests}/secrets.wasm"

        [subscriptions.orders]
        handler = "acme/orders"
        source.embedded.queue = "orders"
    "#;
    let mut postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let [a, b, wrong] = ["1", "1", "2"].map(|key| {
        let host = "store.env = 'DATABASE_URL'\nsecrets_key.env = 'KEY'";
        let mut env = TestEnv::with_host(host, CONFIG);
        env.set_var("DATABASE_URL", &url);
        env.set_var("KEY", &key.repeat(32));
        env
    });
    let [host_a, host_b, wrong_host] = [&a, &b, &wrong].map(TestEnv::start);
    let command = |env: &TestEnv, arguments: &[&str]| {
        pumphouse_e2e::run(env.pumphouse(arguments).args(["--handler", "orders"]), "a long secret")
    };
    let wait_for_call = |host: &Host, id: &String| {
        host.wait_until(TIMEOUT, "a call with the secret", || {
            host.log.ids_with_text("the token is [secret token]!").contains(id)
        });
    };

    let _ = command(&a, &["secrets", "set", "token"]).ok();
    host_b.wait_for_line("secrets and settings updated");
    wait_for_call(&host_b, &b.publish("orders", &json!("log")));

    // The third host has the wrong key for secrets. It was already receiving when the secret was
    // set, so it reports the problem and its calls fail.
    host_a.wait_until(TIMEOUT, "the other host's problem", || {
        run(&a, "status", &[]).contains("host.secrets_key is wrong")
    });
    assert!(command(&wrong, &["secrets", "set", "other"]).stderr.contains("key can't decrypt"));
    wrong.publish("orders", &json!("log"));
    assert_eq!(wrong_host.wait_for_line("handler failed").field("fault"), "host");

    host_a.wait_until(TIMEOUT, "the other host's line", || {
        command(&a, &["logs"]).ok().stdout.contains("the token is [secret token]!")
    });
    postgres.crash();
    host_b.wait_for_line("tenants' settings and secrets not refreshed");
    wait_for_call(&host_b, &b.publish("orders", &json!("log")));

    host_a.kill();
    let restarted = a.spawn();
    restarted.wait_until(TIMEOUT, "the problem", || {
        let problem = restarted.status_of("subscriptions", "orders")["problem"].to_string();
        problem.contains("hasn't read the tenant's settings and secrets yet")
    });
    let waiting = a.publish("orders", &json!("log"));

    block_on(postgres.restart()).unwrap();
    wait_for_call(&restarted, &waiting);
    assert!(restarted.log.with_message("handler failed").is_empty());

    // The store loses the secret. Only `host_b`, which is frozen meanwhile, still has it. Messages
    // on the restarted host must wait until `host_b` runs again and restores the secret.
    wrong_host.kill();
    restarted.kill();
    host_b.signal(Signal::STOP);
    let database = block_on(Postgres::connect(&url)).unwrap();
    block_on(database.batch_execute("DELETE FROM pumphouse.secrets")).unwrap();
    let restarted = a.spawn();
    restarted.wait_until(TIMEOUT, "the loss", || {
        restarted.status_of("subscriptions", "orders")["problem"].to_string().contains("has lost")
    });
    let waiting = a.publish("orders", &json!("log"));

    host_b.signal(Signal::CONT);
    wait_for_call(&restarted, &waiting);
    wait_for_call(&host_b, &b.publish("orders", &json!("log")));
    assert!(restarted.log.with_message("handler failed").is_empty());
}

fn check_reports_an_unusable_url_of_postgres() {
    // One warning is about the missing subscriptions, and the other about the missing file `url`.
    let env = TestEnv::with_host("store.file = \"url\"", "");
    assert!(run(&env, "check", &[]).contains("0 errors, 2 warnings"));

    // Nothing listens on this port. That causes no warning, because `check` doesn't connect.
    fs::write(env.path("url"), "postgres://user:hunter2@127.0.0.1:1/app").unwrap();
    assert!(run(&env, "check", &[]).contains("0 errors, 1 warning"));

    fs::write(env.path("url"), "mysql://user:hunter2@127.0.0.1:1/app").unwrap();
    let output = env.command("check", &[]);
    assert_eq!(output.code, 78);
    assert!(output.stdout.contains("invalid URL"), "{output:?}");
    assert!(!output.stdout.contains("hunter2"), "{output:?}");
}
