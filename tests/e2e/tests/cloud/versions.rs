//! Deploys versions to hosts that share PostgreSQL.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::{Duration, Instant};

use pumphouse_e2e::{Host, Output, Signal, TIMEOUT, TestEnv, digest, get_with_token, guest, run};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use crate::common::block_on;

pumphouse_e2e::tests! {
    every_host_gets_the_active_version_from_postgres: postgres,
    a_starting_host_on_postgres_does_not_miss_a_deployment: postgres,
    deploy_fails_unless_every_host_on_postgres_runs_the_version: postgres,
    commands_name_the_hosts_on_postgres_that_do_not_follow_them: postgres,
    a_client_that_disconnects_leaves_no_unused_component_in_postgres: postgres,
    hosts_on_postgres_add_up_their_counts_and_judge_a_canary_without_the_command: postgres,
    a_tenant_is_suspended_while_no_host_on_postgres_has_it: postgres,
    a_version_is_inactive_while_no_host_on_postgres_has_its_handler: postgres,
    a_host_that_missed_an_erasure_in_postgres_never_runs_the_erased_version: postgres,
}

/// After this long without a heartbeat, a host counts as dead.
const HOST_TIMEOUT: Duration = Duration::from_secs(10);

const ORDERS: &str = "acme/orders";
const ONE: &str = "version_one";
const TWO: &str = "version_two";

fn config(limits: &str) -> String {
    let subscription = "handler = \"acme/orders\"\nsource.embedded.queue = \"orders\"";
    format!("[tenants.acme.handlers.orders]\n{limits}\n[subscriptions.orders]\n{subscription}\n")
}

/// A new machine, with an empty disk.
fn machine(url: &str, limits: &str) -> TestEnv {
    let mut env = TestEnv::with_host("store.env = \"DATABASE_URL\"", &config(limits));
    env.set_var("DATABASE_URL", url);
    env
}

fn start(env: &TestEnv) -> Host {
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);
    host
}

fn deploy(env: &TestEnv, name: &str, extra: &[&str]) -> Output {
    env.for_handler(ORDERS, &[&["deploy", guest(name).to_str().unwrap()], extra].concat())
}

fn runs(host: &Host, name: &str) -> bool {
    host.status_of("handlers", ORDERS)["digest"] == digest(&guest(name))
}

fn every_host_gets_the_active_version_from_postgres() {
    let mut postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let (a, b) = (machine(&url, ""), machine(&url, ""));
    fs::remove_file(b.path("state/cache")).unwrap();

    let host_a = start(&a);
    let _ = deploy(&a, ONE, &[]).ok();
    let host_b = b.start();
    assert!(runs(&host_b, ONE));

    assert!(deploy(&a, TWO, &[]).ok().stdout.contains("it runs on 2 hosts"));
    assert!(runs(&host_a, TWO) && runs(&host_b, TWO));
    let _ = b.for_handler(ORDERS, &["rollback"]).ok();
    assert!(runs(&host_a, ONE) && runs(&host_b, ONE));

    postgres.crash();
    assert_eq!(deploy(&a, TWO, &["--force"]).code, 1);
    assert!(runs(&host_a, ONE));
    host_b.kill();
    let host_b = b.spawn();
    host_b.wait_until(TIMEOUT, "the version on the disk", || runs(&host_b, ONE));

    block_on(postgres.restart()).unwrap();
    host_a.wait_until(3 * TIMEOUT, "a deployment", || deploy(&a, TWO, &["--force"]).code == 0);
    host_b.wait_until(TIMEOUT, "the new version", || runs(&host_b, TWO));

    // Erase the history of deployments, as restoring an old backup of the database would.
    let database = block_on(Postgres::connect(&url)).unwrap();
    block_on(database.batch_execute("DELETE FROM pumphouse.histories")).unwrap();
    host_b.kill();
    for host in [&host_a, &start(&b)] {
        host.wait_until(TIMEOUT, "the problem", || {
            host.status_of("handlers", ORDERS)["problem"].to_string().contains("deploy it again")
        });
    }

    // Make the store fail in a deployment's last step, the write to the history. The command can't
    // know whether that write took effect.
    block_on(database.batch_execute("ALTER TABLE pumphouse.histories ADD CHECK (false)")).unwrap();
    let output = deploy(&a, ONE, &[]);
    assert!(output.code == 1 && output.stderr.contains("may or may not"), "{output:#?}");
}

fn a_starting_host_on_postgres_does_not_miss_a_deployment() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let (a, b) = (machine(&url, ""), machine(&url, ""));
    let _host_a = start(&a);
    let _ = deploy(&a, ONE, &[]).ok();

    // Freeze the second host while it downloads the first version, before its first heartbeat.
    let database = block_on(Postgres::connect(&url)).unwrap();
    block_on(database.batch_execute("BEGIN; LOCK pumphouse.component_chunks")).unwrap();
    let host_b = b.spawn();
    let observer = block_on(Postgres::connect(&url)).unwrap();
    let waiting =
        "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query ~ 'SELECT bytes'";
    host_b.wait_until(TIMEOUT, "the download", || {
        block_on(observer.execute(waiting, &[])).unwrap() > 0
    });
    host_b.signal(Signal::STOP);
    block_on(database.batch_execute("COMMIT")).unwrap();

    let _ = deploy(&a, TWO, &[]).ok();
    host_b.signal(Signal::CONT);
    host_b.wait_for_line("pumphouse started");
    let log = host_b.log.text();
    let (before_start, _) = log.split_once("pumphouse started").unwrap();
    assert!(before_start.contains(&digest(&guest(TWO))[..12]), "{log}");
}

fn deploy_fails_unless_every_host_on_postgres_runs_the_version() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let (a, b) = (machine(&url, ""), machine(&url, "limits.memory = \"64KiB\""));
    let (host_a, host_b) = (start(&a), start(&b));

    let output = deploy(&a, ONE, &[]);
    let problem = format!(":{}: version {} is incompatible", b.port(), &digest(&guest(ONE))[..12]);
    assert!(output.code == 1 && output.stderr.contains(&problem), "{output:#?}");

    b.configure(&config(""));
    host_b.wait_until(TIMEOUT, "the version", || runs(&host_b, ONE));
    let _ = deploy(&a, TWO, &[]).ok();

    // Freeze one host, but date its heartbeat into the future. It must count as alive, however long
    // the commands take.
    host_b.signal(Signal::STOP);
    let database = block_on(Postgres::connect(&url)).unwrap();
    let keep_alive = "UPDATE pumphouse.hosts SET seen_at = now() + interval '1 hour'";
    block_on(database.batch_execute(keep_alive)).unwrap();

    let output = deploy(&a, ONE, &["--timeout", "1s"]);
    assert!(output.code == 1 && output.stderr.contains("timed out"), "{output:#?}");

    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| deploy(&a, ONE, &[]));
        let changes = || host_a.log.with_message("handler version changed").len();
        host_a.wait_until(TIMEOUT, "the deployment", || changes() == 4);

        // The rollback returns to the version that the frozen host last reported. That old
        // heartbeat doesn't count as a confirmation, because the host could have loaded the other
        // version since.
        let output = a.for_handler(ORDERS, &["rollback", "--timeout", "1s"]);
        assert!(output.code == 1 && output.stderr.contains("timed out"), "{output:#?}");

        let output = waiting.join().unwrap();
        assert!(output.code == 1 && output.stderr.contains("has replaced"), "{output:#?}");
    });
}

fn commands_name_the_hosts_on_postgres_that_do_not_follow_them() {
    let mut postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let (a, b) = (machine(&url, ""), machine(&url, "component = \"{guests}/version_one.wasm\""));
    let (host_a, host_b) = (start(&a), start(&b));

    let output = deploy(&a, ONE, &[]);
    assert!(output.code == 1 && output.stderr.contains("remove `component`"), "{output:#?}");

    // Simulate a long outage of PostgreSQL. Afterwards the last heartbeat of `host_b` is old,
    // although that host may be alive. So a command must wait for it before giving up.
    host_b.signal(Signal::STOP);
    let crashed = Instant::now();
    postgres.crash();
    host_a.wait_for_line("shared store unavailable");
    block_on(postgres.restart()).unwrap();
    let database = block_on(Postgres::connect(&url)).unwrap();
    let make_silent = "UPDATE pumphouse.hosts SET seen_at = now() - interval '10 minutes'";
    block_on(database.batch_execute(make_silent)).unwrap();
    host_a.wait_for_line("shared store available again");

    let output = deploy(&a, TWO, &[]).ok();
    assert!(crashed.elapsed() >= HOST_TIMEOUT, "it didn't wait for the other host: {output:#?}");
    let unconfirmed = format!(":{} did not confirm", b.port());
    assert!(output.stderr.contains(&unconfirmed), "{output:#?}");

    for output in [a.for_handler(ORDERS, &["rollback"]), a.command("pause", &["orders"])] {
        assert!(output.code == 1 && output.stderr.contains(&unconfirmed), "{output:#?}");
    }
    assert!(runs(&host_a, ONE));

    host_b.signal(Signal::CONT);
    host_a.wait_until(TIMEOUT, "the confirmation", || a.command("pause", &["orders"]).code == 0);
}

fn a_client_that_disconnects_leaves_no_unused_component_in_postgres() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let env = machine(&url, "");
    let host = start(&env);
    let database = block_on(Postgres::connect(&url)).unwrap();
    // This lock stalls the upload: the host can still read how much space is used, but can't write
    // a chunk of the component. The client disconnects during the stall.
    block_on(database.batch_execute("BEGIN; LOCK pumphouse.component_chunks IN SHARE MODE"))
        .unwrap();

    let component = fs::read(guest(ONE)).unwrap();
    let head = format!(
        "POST /v1/handlers/{ORDERS}/versions?digest={} HTTP/1.1\r\n\
         authorization: Bearer {}\r\ncontent-length: {}\r\n\r\n",
        digest(&guest(ONE)),
        env.token(),
        component.len()
    );
    let mut stream = TcpStream::connect(("127.0.0.1", env.port())).unwrap();
    stream.write_all(&[head.as_bytes(), &component].concat()).unwrap();

    let waiting = "SELECT FROM pg_locks
        WHERE NOT granted AND relation = 'pumphouse.component_chunks'::regclass";
    host.wait_until(TIMEOUT, "the first chunk", || {
        !block_on(database.query(waiting, &[])).unwrap().is_empty()
    });
    stream.shutdown(Shutdown::Write).unwrap();
    assert_eq!(stream.read(&mut [0]).unwrap_or(0), 0, "the host has answered");

    block_on(database.batch_execute("COMMIT")).unwrap();
    host.wait_until(TIMEOUT, "the version", || runs(&host, ONE));
}

/// Promoting or rolling back the canary needs four messages. Each host gets only two, so neither
/// can decide by its own counts.
fn hosts_on_postgres_add_up_their_counts_and_judge_a_canary_without_the_command() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let (a, b) = (machine(&url, ""), machine(&url, ""));
    let hosts = [start(&a), start(&b)];
    let _ = deploy(&a, ONE, &[]).ok();

    let wait_for_all = |what: &str, condition: &dyn Fn(&Host) -> bool| {
        hosts.iter().for_each(|host| host.wait_until(TIMEOUT, what, || condition(host)));
    };
    let try_canary = |name: &str| {
        let options = "--canary 100% --min-time 1s --min-messages 4 --timeout 1ms";
        let output = deploy(&a, name, &options.split(' ').collect::<Vec<_>>());
        assert!(output.code == 1 && output.stderr.contains("canary continues"), "{output:#?}");

        wait_for_all("the canary", &|host| {
            host.status_of("handlers", ORDERS)["canary"].is_object()
        });
        for env in [&a, &b] {
            env.publish_all("orders", &[], &[json!("one"), json!("two")]);
        }
    };

    // This canary fails every message, because the secret that it reads isn't set.
    try_canary("secrets");
    wait_for_all("the rollback", &|host| {
        host.status_of("handlers", ORDERS)["canary_error"].is_string() && runs(host, ONE)
    });

    try_canary(TWO);
    wait_for_all("the promotion", &|host| runs(host, TWO));

    let history = a.for_handler(ORDERS, &["history"]).ok().stdout;
    assert_eq!(history.matches("automatic").count(), 2, "{history}");
}

fn command(env: &TestEnv, arguments: &[&str]) -> Output {
    run(&mut env.pumphouse(arguments), "")
}

fn token_status(env: &TestEnv, token: &str) -> u16 {
    get_with_token(&(env.admin() + "/status"), token.trim()).unwrap().status
}

fn a_tenant_is_suspended_while_no_host_on_postgres_has_it() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let [own, other, new] = [(); 3].map(|()| machine(&url, ""));
    other.configure(&config("").replace("acme", "beta"));

    let (own_host, other_host) = (start(&own), start(&other));
    let token = command(&own, &["tokens", "create", "acme/ci", "--role", "read"]).ok().stdout;
    let _ = deploy(&own, ONE, &[]).ok();
    assert_eq!([&own, &other].map(|env| token_status(env, &token)), [200, 401]);
    assert!(command(&other, &["tenants", "erase", "acme"]).stderr.contains("still has the tenant"));

    assert_eq!(own_host.stop(), 0);
    other_host.wait_for_line("tenant suspended");

    // The tenant is suspended. A new host whose configuration names `acme` can't know whether that
    // is the same customer, so it accepts no old token and runs no old version until the original
    // host returns.
    let new_host = start(&new);
    assert_eq!(token_status(&new, &token), 401);
    assert!(!runs(&new_host, ONE));

    for host in &[start(&own), new_host] {
        host.wait_until(TIMEOUT, "the version", || runs(host, ONE));
        assert_eq!(token_status(&own, &token), 200);
    }
}

fn a_version_is_inactive_while_no_host_on_postgres_has_its_handler() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let [own, other, new] = [(); 3].map(|()| machine(&url, ""));
    other.configure(&config("").replace("orders", "refunds"));

    let own_host = start(&own);
    let _ = deploy(&own, ONE, &[]).ok();
    let other_host = start(&other);
    assert!(other_host.log.with_message("version of removed handler deactivated").is_empty());
    assert_eq!(own_host.stop(), 0);
    other_host.wait_for_line("version of removed handler deactivated");

    // Only the original host knows that the handler was never removed.
    let new_host = start(&new);
    assert!(!runs(&new_host, ONE));
    for host in &[start(&own), new_host] {
        host.wait_until(TIMEOUT, "the version", || runs(host, ONE));
    }
}

fn a_host_that_missed_an_erasure_in_postgres_never_runs_the_erased_version() {
    let postgres = block_on(Postgres::start()).unwrap();
    let url = block_on(postgres.create_database()).unwrap();
    let [early, late, other] = [(); 3].map(|()| machine(&url, ""));
    other.configure(&config("").replace("acme", "beta"));

    // Erasing a tenant deletes its compiled code. Unlink the shared cache, which other tests need.
    for env in [&early, &late, &other] {
        fs::remove_file(env.path("state/cache")).unwrap();
    }

    let hosts = [&early, &late].map(start);
    let token = command(&early, &["tokens", "create", "acme/ci", "--role", "read"]).ok().stdout;
    let _ = early.for_handler(ORDERS, &["settings", "set", "REGION", "eu"]).ok();
    let _ = deploy(&early, ONE, &[]).ok();
    assert_eq!(hosts.map(Host::stop), [0, 0]);
    let other_host = start(&other);
    let _ = command(&other, &["tenants", "erase", "acme"]).ok();
    assert_eq!(other_host.stop(), 0);

    let cached = || fs::read_dir(early.path("state/cache")).unwrap().count();
    assert_ne!(cached(), 0);
    let early_host = start(&early);
    assert_eq!(cached(), 0);
    let files = || fs::read_dir(early.path("state/components").join(ORDERS)).unwrap().count();
    early_host.wait_until(TIMEOUT, "the component's removal", || files() == 0);
    assert_eq!(token_status(&early, &token), 401);
    assert!(
        !runs(&early_host, ONE) && early_host.status_of("handlers", ORDERS)["problem"].is_null()
    );
    assert!(!early.for_handler(ORDERS, &["settings", "list"]).ok().stdout.contains("REGION"));

    // A new tenant with the same name deploys a version, and only then does `late` return. The test
    // puts a folder at the new version's path, so that `late` can't store that version. `late` must
    // not run the erased version instead.
    let _ = deploy(&early, TWO, &[]).ok();
    let file = format!("state/components/{ORDERS}/{}.wasm", digest(&guest(TWO)));
    fs::create_dir(late.path(&file)).unwrap();
    let late_host = late.spawn();
    late_host.wait_for_line("handler not available: its messages wait");
    assert!(!runs(&late_host, ONE));
}
