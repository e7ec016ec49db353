//! Tests the features that only the shared store in PostgreSQL has: the list of hosts, expiry,
//! schema versions, TLS, outages, and holds.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use pumphouse_contract::ports::Actor::Operator;
use pumphouse_contract::routing::BindingState::Done;
use pumphouse_contract::store::{Change, CommitResult};
use pumphouse_store::Store;
use pumphouse_store::cluster::HOST_TIMEOUT;
use pumphouse_test_brokers::Postgres;

use crate::binding_states::{BILLING, DUE, SHIPPING, handlers, load, message, save, states};
use crate::common::{
    HOUR, Hosts, commit, eventually, is_busy, is_handled, key, lock, open, shared_server, suspect,
    try_open,
};

/// Creates an empty database. Returns its URL, and the server, which runs only while it is kept.
pub(crate) async fn database() -> (String, Arc<Postgres>) {
    let server = shared_server().await;
    (server.create_database().await.unwrap(), server)
}

pub(crate) async fn execute(url: &str, sql: &str) {
    Postgres::connect(url).await.unwrap().batch_execute(sql).await.unwrap();
}

async fn count(url: &str, rows: &str) -> i64 {
    let client = Postgres::connect(url).await.unwrap();
    client.query_one(&format!("SELECT count(*) FROM {rows}"), &[]).await.unwrap().get(0)
}

/// Waits until the number of rows is as expected. Reuses one connection, because a new one for each
/// attempt would keep a core busy.
pub(crate) async fn wait_for_count(url: &str, rows: &str, is_expected: impl Fn(i64) -> bool) {
    let client = Postgres::connect(url).await.unwrap();
    let sql = format!("SELECT count(*) FROM {rows}");
    let statement = client.prepare(&sql).await.unwrap();
    let attempt = async || {
        let found: i64 = client.query_one(&statement, &[]).await.unwrap().get(0);
        is_expected(found).then_some(())
    };
    eventually(&sql, attempt).await;
}

async fn heartbeat(store: &Store, report: &str) -> u32 {
    store.cluster.as_ref().unwrap().heartbeat(report.to_owned()).await.unwrap()
}

async fn check_error(store: &Store) -> String {
    store.keys.check().await.unwrap_err().to_string()
}

#[tokio::test]
async fn a_host_lives_until_it_leaves_or_falls_silent() {
    let (url, _server) = database().await;
    let (a, b) = (open(&url).await, open(&url).await);
    let others_of_a = async || a.cluster.as_ref().unwrap().other_hosts().await.unwrap();
    assert_eq!(heartbeat(&a, "a").await, 1);
    assert_eq!(heartbeat(&b, "old").await, 2);
    assert_eq!(heartbeat(&b, "new").await, 2);

    execute(&url, "UPDATE pumphouse.hosts SET seen_at = seen_at - interval '11 s'").await;
    assert_eq!(heartbeat(&a, "a").await, 1);
    let silent = others_of_a().await.pop().unwrap();
    assert!(silent.report == "new" && silent.age > HOST_TIMEOUT, "{silent:?}");

    heartbeat(&b, "new").await;
    b.cluster.as_ref().unwrap().leave().await.unwrap();
    assert_eq!((heartbeat(&a, "a").await, others_of_a().await), (1, Vec::new()));
}

#[tokio::test]
async fn a_host_that_vanished_is_listed_until_it_starts_again() {
    let (url, _server) = database().await;
    let (web_1, web_10) = (r#"{"name":"web-1"}"#, r#"{"name":"web-10"}"#);
    for report in [web_1, web_10] {
        heartbeat(&open(&url).await, report).await;
    }
    execute(&url, "UPDATE pumphouse.hosts SET seen_at = seen_at - interval '50 minutes'").await;

    let restarted = open(&url).await;
    heartbeat(&restarted, r#"{"name":"web-1","version":"2"}"#).await;
    let others = restarted.cluster.as_ref().unwrap().other_hosts().await.unwrap();
    assert_eq!(others.iter().map(|it| &it.report).collect::<Vec<_>>(), [web_10]);
}

#[tokio::test]
async fn the_longest_hold_applies_until_a_resume() {
    let hosts = Hosts::on_postgres().await;
    let orders = async || hosts.b.pauses.list().await.unwrap().pop().unwrap();
    for duration in [HOUR, Duration::from_secs(1)] {
        hosts.a.cluster.as_ref().unwrap().hold("orders", duration).await.unwrap();
    }
    let held = orders().await;
    assert!(!held.is_paused && held.held_for > HOUR / 2, "{held:?}");

    hosts.b.pauses.set("orders", false, Operator).await.unwrap();
    assert_eq!(orders().await.held_for, Duration::ZERO);
}

#[tokio::test]
async fn a_lost_pause_is_restored_unless_it_was_resumed_later() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    let paused = store.pauses.set("orders", true, Operator).await.unwrap();
    let restore =
        || store.cluster.as_ref().unwrap().restore_pause("orders", paused.unwrap(), Operator);
    let is_paused = async || store.pauses.list().await.unwrap().pop().unwrap().is_paused;

    let older_row = "UPDATE pumphouse.pauses SET is_paused = false, revision = 1";
    for backup in ["DELETE FROM pumphouse.pauses", older_row] {
        execute(&url, backup).await;
        assert!(restore().await.unwrap() && is_paused().await, "{backup}");
    }

    store.pauses.set("orders", false, Operator).await.unwrap();
    assert!(!restore().await.unwrap() && !is_paused().await);
}

/// Simulates a frozen host by moving the expiry of its locks into the past.
#[tokio::test]
async fn an_expired_lock_commits_nothing_and_is_never_renewed() {
    let (url, _server) = database().await;
    let (frozen, other) = (open(&url).await, open(&url).await);
    let (mark, calls) = (lock(&frozen, &key("m")).await, lock(&frozen, &suspect("m")).await);
    execute(&url, "UPDATE pumphouse.keys SET expires_at = now() - interval '1 s'").await;

    // Takes another lock and waits until it is renewed. That shows that the host has also had a
    // chance to renew the expired locks.
    let _valid = lock(&frozen, &key("valid")).await;
    execute(&url, "CREATE TABLE before AS SELECT max(expires_at) FROM pumphouse.keys").await;
    let renewed = "pumphouse.keys WHERE expires_at > (TABLE before) + interval '1 s'";
    wait_for_count(&url, renewed, |found| found > 0).await;

    let lost = Ok(CommitResult::LockLost);
    assert_eq!(frozen.keys.commit(&mark, Change::Mark(HOUR)).await, lost);
    assert_eq!(frozen.keys.commit(&calls, Change::UnfinishedCalls(1)).await, lost);

    let _taken_over = lock(&other, &suspect("m")).await;
    drop(calls);
    frozen.keys.flush().await;
    assert!(is_busy(&frozen, &suspect("m")).await, "the old holder can't release it");
}

/// When marks move from SQLite, each has a different remaining lifetime, and they must still be
/// written together. `xmin` shows which transaction wrote a row.
#[tokio::test]
async fn marks_with_different_lifetimes_share_a_statement() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    let keys = Vec::from_iter((0..20).map(|number| key(number.to_string())));
    let locks = join_all(keys.iter().map(|key| lock(&store, key))).await;

    let marks = (1..).map(|hours| Change::Mark(HOUR * hours));
    join_all(locks.iter().zip(marks).map(|(lock, mark)| store.keys.commit(lock, mark))).await;

    let count = "SELECT count(DISTINCT xmin::text), count(DISTINCT expires_at)
        FROM pumphouse.keys WHERE expires_at > now()";
    let row = Postgres::connect(&url).await.unwrap().query_one(count, &[]).await.unwrap();
    assert_eq!((row.get::<_, i64>(0), row.get::<_, i64>(1)), (1, 20));
}

/// While a redrive job writes, it holds a row lock on its key. Requests for keys are batched, so
/// waiting for that row would delay all the others too.
#[tokio::test]
async fn a_request_does_not_wait_for_a_lock_that_is_in_use() {
    let (url, _server) = database().await;
    let (holder, other) = (open(&url).await, open(&url).await);
    let _held = lock(&holder, &key("m")).await;

    let job = Postgres::connect(&url).await.unwrap();
    job.batch_execute("BEGIN; SELECT FROM pumphouse.keys FOR SHARE").await.unwrap();
    assert!(is_busy(&other, &key("m")).await);
}

#[tokio::test]
async fn expired_rows_are_deleted() {
    let (url, _server) = database().await;
    commit(&open(&url).await, &key("valid"), Change::Mark(HOUR)).await;
    let old_rows = "
        INSERT INTO pumphouse.keys SELECT int4send(n), NULL, now() FROM generate_series(1, 12000) n;
        INSERT INTO pumphouse.unfinished_calls VALUES ('old', 1, now());
        INSERT INTO pumphouse.first_ids VALUES ('old', 1, now());
        INSERT INTO pumphouse.binding_states VALUES ('old', 'h', 's', NULL, now());
        INSERT INTO pumphouse.sign_in_codes VALUES ('old', 'operator', '', now());
        INSERT INTO pumphouse.hosts VALUES (1, '', now() - interval '1 hour')";
    execute(&url, old_rows).await;

    let store = try_open(&url).await.unwrap();
    let rows = "(SELECT FROM pumphouse.keys UNION ALL SELECT FROM pumphouse.unfinished_calls
        UNION ALL SELECT FROM pumphouse.first_ids
        UNION ALL SELECT FROM pumphouse.binding_states
        UNION ALL SELECT FROM pumphouse.sign_in_codes
        UNION ALL SELECT FROM pumphouse.hosts) AS all_rows";
    wait_for_count(&url, rows, |found| found == 1).await;
    assert!(is_handled(&store, &key("valid")).await);
}

#[tokio::test]
async fn an_expired_binding_state_means_nothing() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    for handler in [BILLING, SHIPPING] {
        save(&store, &message(1), handler, Done).await;
    }
    execute(&url, "UPDATE pumphouse.binding_states SET expires_at = now()").await;

    save(&store, &message(1), BILLING, DUE).await;
    assert_eq!(load(&store, &message(1)).await, states([(BILLING, DUE)]));
    assert_eq!(handlers(&store).await, [BILLING]);
}

#[tokio::test]
async fn a_failure_of_binding_states_is_a_failure_of_the_store() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    execute(&url, "ALTER TABLE pumphouse.binding_states ADD CONSTRAINT broken CHECK (false)").await;
    store.binding_states.save(&message(1), BILLING, Done).await.unwrap_err();
    assert!(store.keys.has_failed());

    execute(&url, "ALTER TABLE pumphouse.binding_states DROP CONSTRAINT broken").await;
    store.keys.check().await.unwrap();
    save(&store, &message(1), BILLING, Done).await;
    assert!(!store.keys.has_failed());
}

/// This happens during `pg_restore`, which creates the indexes last. Without the primary key, every
/// request would get the lock.
#[tokio::test]
async fn no_lock_is_granted_while_the_index_of_keys_is_missing() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    commit(&store, &key("m"), Change::Mark(HOUR)).await;

    execute(&url, "ALTER TABLE pumphouse.keys DROP CONSTRAINT keys_pkey").await;
    store.keys.lock(&key("m")).await.unwrap_err();

    execute(&url, "ALTER TABLE pumphouse.keys ADD PRIMARY KEY (key)").await;
    assert!(is_handled(&store, &key("m")).await);
}

#[tokio::test]
async fn a_commit_waits_for_the_disk_even_if_the_default_is_not_to() {
    let (url, _server) = database().await;
    let store = open(&format!("{url}?options=-csynchronous_commit%3Doff")).await;
    let check =
        "ALTER TABLE pumphouse.keys ADD CHECK (current_setting('synchronous_commit') = 'on')
        NOT VALID";
    execute(&url, check).await;

    commit(&store, &key("m"), Change::Mark(HOUR)).await;
}

#[tokio::test]
async fn a_plan_for_the_empty_table_reads_few_rows_of_a_large_one() {
    let (url, _server) = database().await;
    let store = open(&url).await;
    for table in ["pumphouse.keys", "pumphouse.binding_states"] {
        execute(&url, &format!("ALTER TABLE {table} SET (autovacuum_enabled = off)")).await;
        execute(&url, &format!("TRUNCATE {table}")).await;
        execute(&url, &format!("VACUUM ANALYZE {table}")).await;
    }
    let use_tables = async |number: u32| {
        commit(&store, &key(number.to_string()), Change::Mark(HOUR)).await;
        save(&store, &message(number), BILLING, Done).await;
        assert!(handlers(&store).await.contains(&BILLING.to_owned()));
        store.binding_states.forget(message(number));
        let is_forgotten = async || load(&store, &message(number)).await.is_empty().then_some(());
        eventually("it is forgotten", is_forgotten).await;
    };
    use_tables(1).await;

    let rows = "INSERT INTO pumphouse.keys
        SELECT int4send(n), NULL, now() + interval '1 hour' FROM generate_series(1, 20000) n;
        INSERT INTO pumphouse.binding_states
        SELECT int4send(n), 'acme/audit', 'acme/orders', NULL, now() + interval '1 hour'
        FROM generate_series(1, 20000) n";
    execute(&url, rows).await;
    use_tables(2).await;

    // Closes the connections, because a connection may report its statistics only when it ends.
    drop(store);
    let connections =
        "pg_stat_activity WHERE datname = current_database() AND application_name = 'pumphouse'";
    let are_closed = async || (count(&url, connections).await == 0).then_some(());
    eventually("the connections are closed", are_closed).await;

    let scanned = "pg_stat_user_tables WHERE seq_tup_read + idx_tup_fetch >= 20000";
    assert_eq!(count(&url, scanned).await, 0);
}

#[tokio::test]
async fn ten_hosts_can_start_on_an_empty_database_together() {
    let (url, _server) = database().await;
    for store in join_all([&*url; 10].map(try_open)).await {
        store.unwrap().keys.check().await.unwrap();
    }
    let rollbacks = "pg_stat_database WHERE datname = current_database() AND xact_rollback > 0";
    assert_eq!(count(&url, rollbacks).await, 0);
}

#[tokio::test]
async fn a_newer_schema_is_refused_by_new_and_running_hosts() {
    let (url, _server) = database().await;
    let running = open(&url).await;
    heartbeat(&running, "").await;
    execute(&url, "INSERT INTO pumphouse.migrations VALUES (99)").await;

    let at_start = try_open(&url).await.err().unwrap().to_string();
    // The heartbeat reads the version. It fails if a new connection has read the version before.
    let _ = running.cluster.as_ref().unwrap().heartbeat(String::new()).await;
    for error in [at_start, check_error(&running).await] {
        assert!(error.contains("schema version 99") && error.contains("upgrade"), "{error}");
    }

    assert!(running.pauses.set("orders", true, Operator).await.is_err());
    assert_eq!(count(&url, "pumphouse.pauses").await, 0);
}

#[tokio::test]
async fn an_older_schema_is_refused() {
    let (url, _server) = database().await;
    open(&url).await;
    execute(&url, "UPDATE pumphouse.migrations SET version = 13").await;

    let error = try_open(&url).await.err().unwrap().to_string();
    assert!(error.contains("schema version 13") && error.contains("can't convert"), "{error}");
}

#[tokio::test]
async fn tls_verifies_the_server() {
    let (url, server) = database().await;
    let untrusted = try_open(&format!("{url}?sslmode=require")).await.unwrap();
    let error = check_error(&untrusted).await;
    assert!(error.contains("add `sslrootcert=PATH`"), "{error}");

    let trusting = format!("{url}?sslrootcert={}", server.ca_file().display());
    let other_name = try_open(&trusting.replace("127.0.0.1", "localhost")).await.unwrap();
    let error = check_error(&other_name).await;
    assert!(error.contains("not valid for name"), "{error}");

    let _store = open(&trusting).await;
    let encrypted =
        "pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE datname = current_database() AND ssl";
    assert!(count(&url, encrypted).await > 0);
}

/// This also shows that the store's role needs no privileges beyond its own schema.
#[tokio::test]
async fn a_new_password_is_used_without_a_restart_and_never_shown() {
    let (url, _server) = database().await;
    execute(
        &url,
        "CREATE ROLE hosts LOGIN PASSWORD 'right'; CREATE SCHEMA pumphouse AUTHORIZATION hosts",
    )
    .await;
    let with_password = |password| url.replace("postgres@", &format!("hosts:{password}@"));

    let current = Arc::new(Mutex::new(with_password("wrong")));
    let file = current.clone();
    let store = pumphouse_postgres::open(move || Ok(file.lock().unwrap().clone())).await.unwrap();
    let error = check_error(&store).await;
    assert!(
        error.contains("password authentication failed") && !error.contains("wrong"),
        "{error}"
    );

    *current.lock().unwrap() = with_password("right");
    eventually("the store works", async || store.keys.check().await.ok()).await;
}

#[tokio::test]
async fn the_store_fails_while_the_database_is_away_silent_or_read_only() {
    let mut server = Postgres::start().await.unwrap();
    let url = server.create_database().await.unwrap();
    let store = open(&url).await;
    commit(&store, &key("m"), Change::Mark(HOUR)).await;
    let fails_with = async |expected: &str| {
        let has_error = async || check_error(&store).await.contains(expected).then_some(());
        eventually(expected, has_error).await;
        assert!(store.keys.has_failed());
    };
    let recovers = async || {
        eventually("the store works", async || store.keys.check().await.ok()).await;
        assert!(is_handled(&store, &key("m")).await);
    };

    server.crash();
    fails_with("refused").await;
    server.restart().await.unwrap();
    recovers().await;

    server.freeze();
    fails_with("no answer within 5 s").await;
    server.thaw();
    recovers().await;

    execute(&url, "ALTER SYSTEM SET default_transaction_read_only = on").await;
    server.restart().await.unwrap();
    fails_with("read-only").await;
    assert!(store.pauses.list().await.is_ok());
    execute(&url, "ALTER SYSTEM RESET default_transaction_read_only").await;
    execute(&url, "SELECT pg_reload_conf()").await;
    recovers().await;
}

#[tokio::test]
async fn the_primary_is_found_behind_frozen_and_read_only_servers() {
    let (frozen, mut read_only) = tokio::try_join!(Postgres::start(), Postgres::start()).unwrap();
    let primary = shared_server().await;
    let addresses = [&frozen, &frozen, &read_only, &*primary].map(Postgres::address);
    let url = |servers: &[String]| format!("postgres://postgres@{}/postgres", servers.join(","));
    execute(&url(&[read_only.address()]), "ALTER SYSTEM SET default_transaction_read_only = on")
        .await;
    read_only.restart().await.unwrap();
    frozen.freeze();

    let without_primary = url(&[frozen.address(), read_only.address()]);
    let error = check_error(&try_open(&without_primary).await.unwrap()).await;
    assert!(error.contains(&format!("{}: no answer", frozen.address())), "{error}");
    assert!(error.contains("does not allow writes"), "{error}");

    commit(&open(&url(&addresses)).await, &key("m"), Change::Mark(HOUR)).await;
}
