//! Checks that a host continues from the state of release 0.1, and refuses the state of a newer
//! release. The recorded state is in `tests/frozen/release-0.1`, where the script `record.sh` shows
//! what it contains.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, digest, get, get_with_token, guest, root};
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use serde_json::Value;

pumphouse_e2e::tests! {
    a_single_host_continues_from_release_0_1,
    a_newer_file_stops_the_start_and_no_file_changes,
    a_newer_file_stops_the_start_while_another_program_has_it_open,
    every_operation_of_release_0_1_still_exists,
}

const BROKER_FILE: &str = "broker/broker.sqlite";
const FILES: [&str; 4] = [BROKER_FILE, "state.db", "dead-letters.db", "tenants.db"];

fn sample_path(name: &str) -> PathBuf {
    root().join("tests/frozen/release-0.1").join(name)
}

fn sample(name: &str) -> String {
    fs::read_to_string(sample_path(name)).unwrap()
}

fn create_env(host_keys: &str, extra: &str) -> TestEnv {
    let host_keys = format!("secrets_key.env = 'SECRETS_KEY'\n{host_keys}");
    let mut env = TestEnv::with_host(&host_keys, &(sample("common.toml") + extra));
    env.set_var("SECRETS_KEY", "the-key-of-the-frozen-samples-only");
    env.deploy("conformance.wasm", &guest("conformance"));
    env
}

/// Creates a SQLite file in the state folder from its recorded dump. `kind` is the dump's folder:
/// `single` or `shared`.
fn restore_file(env: &TestEnv, kind: &str, file: &str) {
    let path = env.path("state").join(file);
    let dump = sample(&format!("{kind}/{}.sql", path.file_name().unwrap().display()));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    Connection::open(path).unwrap().execute_batch(&dump).unwrap();
}

fn restore_single_host() -> TestEnv {
    let env = create_env("", "");
    for file in FILES {
        restore_file(&env, "single", file);
    }
    fs::create_dir(env.path("state/paused")).unwrap();
    fs::copy(sample_path("single/paused/orders"), env.path("state/paused/orders")).unwrap();
    env
}

/// Whether `new` equals `old`, except that its objects may have additional fields.
fn includes(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => {
            old.iter().all(|(name, old)| new.get(name).is_some_and(|new| includes(new, old)))
        }
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| includes(new, old))
        }
        _ => new == old,
    }
}

fn start_and_continue(env: &TestEnv, kind: &str) -> Host {
    // The host is ready only if it can load the deployed version and decrypt its secret.
    let host = env.start();
    let _ = env.command("check", &["--connect"]).ok();

    let answers: BTreeMap<String, Value> =
        serde_json::from_str(&sample(&format!("{kind}/answers.json"))).unwrap();
    for (path, old) in answers {
        let new = get(&format!("{}{path}", env.admin())).unwrap().json();
        assert!(includes(&new, &old), "{path} answers {new:#} instead of {old:#}");
    }

    let token = sample(&format!("{kind}/token.txt"));
    let caller = get_with_token(&format!("{}/v1/caller", env.admin()), token.trim());
    assert_eq!(caller.unwrap().status, 200);

    // Two recorded messages are unfinished. One waits in the paused subscription, behind a
    // duplicate that the host must skip. The other has two handlers, of which the first has already
    // finished. A handler logs "repeated" if the host repeats finished work.
    let _ = env.command("resume", &["orders"]).ok();
    host.wait_until(TIMEOUT, "both messages", || env.done_ids().len() >= 2);
    let _ = env.dead_letters(&["redrive", "--all"]).ok();
    assert!(env.peek("dead").is_empty());
    assert!(host.log.ids_with_text("repeated").is_empty());

    let rollback = env.for_handler("acme/deployed", &["rollback"]).ok();
    assert!(rollback.stdout.contains(r#"COLOR is back to "red""#), "{rollback:#?}");
    host
}

fn a_single_host_continues_from_release_0_1() {
    let env = restore_single_host();
    assert_eq!(start_and_continue(&env, "single").stop(), 0);
}

/// The digest of each file in and below the folder. Doesn't follow the link to the compile cache,
/// which other tests change.
fn digests_in(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut digests = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            digests.insert(path.clone(), digest(&path));
        } else if !path.is_symlink() {
            digests.extend(digests_in(&path));
        }
    }
    digests
}

#[track_caller]
fn assert_refused(env: &TestEnv, error: &str) {
    for options in [&["--connect"][..], &["--connect", "--json"]] {
        let output = env.command("check", options);
        assert!(output.code == 78 && output.stdout.contains(error), "{output:#?}");
    }
    let output = env.command("run", &[]);
    assert!(output.code == 78 && output.stderr.contains(error), "{output:#?}");
}

fn a_newer_file_stops_the_start_and_no_file_changes() {
    for file in FILES {
        // After a crash, the newer schema version is only in SQLite's write-ahead log, and not yet
        // in the main file.
        for has_crashed in [false, true] {
            let env = restore_single_host();
            let state = env.path("state");
            fs::write(state.join("host.lock"), "").unwrap();
            let newer = Connection::open(state.join(file)).unwrap();
            newer.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, has_crashed).unwrap();
            newer.pragma_update(None, "user_version", 999).unwrap();
            drop(newer);
            let before = digests_in(&state);

            let error = format!("{file}: a newer pumphouse wrote the file (schema version 999)");
            assert_refused(&env, &error);
            assert_eq!(digests_in(&state), before, "{file}");
        }
    }
}

fn a_newer_file_stops_the_start_while_another_program_has_it_open() {
    let env = restore_single_host();
    let other = Connection::open(env.path("state/tenants.db")).unwrap();
    // In WAL mode, even an idle connection holds a lock on the file.
    other.pragma_update(None, "journal_mode", "WAL").unwrap();
    other.pragma_update(None, "user_version", 999).unwrap();

    assert_refused(&env, "tenants.db: a newer pumphouse wrote the file");
}

fn every_operation_of_release_0_1_still_exists() {
    let text = fs::read_to_string(root().join("docs/openapi.json")).unwrap();
    let api: Value = serde_json::from_str(&text).unwrap();
    for operation in sample("operations.txt").lines() {
        let (method, path) = operation.split_once(' ').unwrap();
        assert!(api["paths"][path][method].is_object(), "`{operation}` no longer exists");
    }
}

#[cfg(feature = "cloud")]
pub(crate) mod shared {
    use pumphouse_e2e::TIMEOUT;
    use pumphouse_e2e::script::done;
    use pumphouse_test_brokers::Postgres;
    use rusqlite::Connection;

    use super::{
        BROKER_FILE, assert_refused, create_env, restore_file, sample, start_and_continue,
    };

    pumphouse_e2e::tests! {
        a_host_with_a_shared_store_continues_from_release_0_1: postgres,
        newer_state_is_refused_before_the_shared_store_changes: postgres,
    }

    fn newer_state_is_refused_before_the_shared_store_changes() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let server = runtime.block_on(Postgres::start()).unwrap();
        let store = runtime.block_on(server.create_database()).unwrap();
        let client = runtime.block_on(Postgres::connect(&store)).unwrap();
        let mut env = create_env("store.env = 'STORE_URL'", "");
        env.set_var("STORE_URL", &store);

        restore_file(&env, "single", "tenants.db");
        let file = env.path("state/tenants.db");
        Connection::open(&file).unwrap().pragma_update(None, "user_version", 999).unwrap();
        assert_refused(&env, "tenants.db: a newer pumphouse wrote the file");
        std::fs::remove_file(file).unwrap();

        let newer = "CREATE SCHEMA pumphouse;
            CREATE TABLE pumphouse.migrations AS SELECT 999 AS version";
        runtime.block_on(client.batch_execute(newer)).expect("the database is still empty");
        assert_refused(&env, "host.store: the database has schema version 999");
    }

    fn a_host_with_a_shared_store_continues_from_release_0_1() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let server = runtime.block_on(Postgres::start()).unwrap();
        let execute = |url: &str, statements: &str| {
            let client = runtime.block_on(Postgres::connect(url)).unwrap();
            runtime.block_on(client.batch_execute(statements)).unwrap();
        };
        let store = runtime.block_on(server.create_database()).unwrap();
        let ledger = format!("postgres://ledger:ledger@{}/ledger", server.address());
        execute(&store, "CREATE USER ledger PASSWORD 'ledger'");
        execute(&store, "CREATE DATABASE ledger OWNER ledger");
        execute(&store, &sample("shared/store.sql"));
        execute(&ledger, &sample("shared/ledger.sql"));

        let mut env = create_env("store.env = 'STORE_URL'", &sample("ledger.toml"));
        env.set_var("STORE_URL", &store);
        env.set_var("LEDGER_URL", &ledger);
        restore_file(&env, "shared", BROKER_FILE);
        let host = start_and_continue(&env, "shared");

        // The recorded database says that order 1 was handled. That record (its mark) contains the
        // event that the handler published. A duplicate of the order must make the host publish
        // that event again, with the same idempotency key.
        env.publish_with("ledger", &["--header", "order=1"], &done());
        host.wait_until(TIMEOUT, "the mark's message", || env.peek("events").len() == 2);
        let events = env.peek("events");
        for field in ["headers", "content_type", "ordering_key", "body"] {
            assert_eq!(events[0][field], events[1][field]);
        }
        assert_eq!(host.stop(), 0);
    }
}
