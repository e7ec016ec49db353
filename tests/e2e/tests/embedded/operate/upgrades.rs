//! Checks that a host continues from what each release has stored, and refuses state that it would
//! misread. `tests/frozen/README.md` describes the samples.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, digest, get, get_with_token, guest, root};
use rusqlite::Connection;
use rusqlite::config::DbConfig;
use serde_json::Value;

pumphouse_e2e::tests! {
    a_single_host_continues_from_every_release,
    a_file_that_is_too_new_or_too_old_stops_the_start_and_no_file_changes,
    a_newer_file_stops_the_start_while_another_program_has_it_open,
    every_operation_of_release_0_1_still_exists,
}

const BROKER_FILE: &str = "broker/broker.sqlite";
const FILES: [&str; 4] = [BROKER_FILE, "state.db", "dead-letters.db", "tenants.db"];

/// The folders in `tests/frozen`, oldest first.
const RELEASES: [&str; 5] = [FIRST_RELEASE, RELEASE_0_1, "store-18", "store-19", "store-20"];
const FIRST_RELEASE: &str = "commit-2da0c860";
/// Also has the configuration that all releases were recorded with.
const RELEASE_0_1: &str = "release-0.1";

/// Whether the release has recorded a dead letter in the store's queues.
fn has_store_queues(release: &str) -> bool {
    sample_path(release, "single/queues.db.sql").exists()
}

fn sample_path(release: &str, name: &str) -> PathBuf {
    root().join("tests/frozen").join(release).join(name)
}

fn sample(release: &str, name: &str) -> String {
    fs::read_to_string(sample_path(release, name)).unwrap()
}

fn create_env(host_keys: &str, extra: &str) -> TestEnv {
    let host_keys = format!("secrets_key.env = 'SECRETS_KEY'\n{host_keys}");
    let mut env = TestEnv::with_host(&host_keys, &(sample(RELEASE_0_1, "common.toml") + extra));
    env.set_var("SECRETS_KEY", "the-key-of-the-frozen-samples-only");
    env.deploy("conformance.wasm", &guest("conformance"));
    env
}

/// Creates a SQLite file in the state folder from its recorded dump. `kind` is the dump's folder:
/// `single` or `shared`.
fn restore_file(env: &TestEnv, release: &str, kind: &str, file: &str) {
    let path = env.path("state").join(file);
    let dump = sample(release, &format!("{kind}/{}.sql", path.file_name().unwrap().display()));
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    Connection::open(path).unwrap().execute_batch(&dump).unwrap();
}

fn restore_single_host(release: &str) -> TestEnv {
    let env = create_env("", "");
    for file in FILES.into_iter().chain(has_store_queues(release).then_some("queues.db")) {
        restore_file(&env, release, "single", file);
    }
    fs::create_dir(env.path("state/paused")).unwrap();
    fs::copy(sample_path(release, "single/paused/orders"), env.path("state/paused/orders"))
        .unwrap();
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

fn start_and_continue(env: &TestEnv, release: &str, kind: &str) -> Host {
    let plans = fs::read_to_string(sample_path(release, "plans.toml")).ok();
    if let Some(plans) = &plans {
        fs::write(env.config(), fs::read_to_string(env.config()).unwrap() + plans).unwrap();
    }
    let _ = env.command("check", &["--connect"]).ok();
    // The host is ready only if it can load the deployed version and decrypt its secret.
    let host = env.start();
    let _ = env.command("check", &["--connect"]).ok();

    let answers: BTreeMap<String, Value> =
        serde_json::from_str(&sample(release, &format!("{kind}/answers.json"))).unwrap();
    for (path, old) in answers {
        let mut new = get(&format!("{}{path}", env.admin())).unwrap().json();
        // One recorded message is due at the start, and the host may have counted its call by now.
        if let Some(calls) = old.pointer("/tenants/0/calls").and_then(Value::as_u64)
            && new["tenants"][0]["calls"] == calls + 1
        {
            new["tenants"][0]["calls"] = calls.into();
        }
        assert!(includes(&new, &old), "{path} answers {new:#} instead of {old:#}");
    }

    let token = sample(release, &format!("{kind}/token.txt"));
    let caller = get_with_token(&format!("{}/v1/caller", env.admin()), token.trim());
    assert_eq!(caller.unwrap().status, 200);

    // Two recorded messages are unfinished. One waits in the paused subscription, behind a
    // duplicate that the host must skip. The other has two handlers, of which the first has already
    // finished. A handler logs "repeated" if the host repeats finished work.
    let _ = env.command("resume", &["orders"]).ok();
    host.wait_until(TIMEOUT, "both messages", || env.done_ids().len() >= 2);
    let redrive = env.dead_letters(&["redrive", "--all"]).ok().stdout;
    let dead_letters = 1 + usize::from(has_store_queues(release));
    assert!(redrive.ends_with(&format!("{dead_letters} handled\n")), "{redrive}");
    assert!(env.peek("dead").is_empty());
    assert!(host.log.ids_with_text("repeated").is_empty());

    if plans.is_some() {
        let _ = env.command("resume", &["events@ann"]).ok();
        host.wait_until(TIMEOUT, "the backlog", || host.log.ids_with_text("waited").len() == 2);
    }

    let rollback = env.for_handler("acme/deployed", &["rollback"]).ok();
    // The first release didn't record which settings a version had.
    let has_restored = rollback.stdout.contains(r#"COLOR is back to "red""#);
    assert_eq!(has_restored, release != FIRST_RELEASE, "{rollback:#?}");
    host
}

/// Describes each column and index of the SQLite files.
fn describe_tables(env: &TestEnv) -> Vec<String> {
    let select = "
        SELECT json_array(s.type, s.name, c.cid, c.name, c.type, c.\"notnull\", c.dflt_value, c.pk)
        FROM sqlite_schema AS s LEFT JOIN pragma_table_info(s.name) AS c ORDER BY 1";
    let describe = |file: &&str| {
        let connection = Connection::open(env.path("state").join(file)).unwrap();
        let mut select = connection.prepare(select).unwrap();
        Vec::from_iter(select.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap))
    };
    FILES.iter().flat_map(describe).collect()
}

fn create_tables(env: &TestEnv) {
    let host = env.spawn();
    host.wait_for_line("pumphouse started");
    let _ = env.dead_letters(&[]).ok();
    assert_eq!(host.stop(), 0);
}

fn a_single_host_continues_from_every_release() {
    let new = create_env("", "");
    create_tables(&new);

    for release in RELEASES {
        let env = restore_single_host(release);
        assert_eq!(start_and_continue(&env, release, "single").stop(), 0);
        assert_eq!(describe_tables(&env), describe_tables(&new), "{release}");
    }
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

fn a_file_that_is_too_new_or_too_old_stops_the_start_and_no_file_changes() {
    let too_new = FILES.map(|file| (file, 999, "a newer pumphouse"));
    let too_old = ("tenants.db", 5, "a pumphouse from before the first release");

    for (file, version, author) in too_new.into_iter().chain([too_old]) {
        // After a crash, the schema version is only in SQLite's write-ahead log, and not yet in the
        // main file.
        for has_crashed in [false, true] {
            // These files could be converted, which must not happen either.
            let env = restore_single_host(FIRST_RELEASE);
            let state = env.path("state");
            fs::write(state.join("host.lock"), "").unwrap();
            let other = Connection::open(state.join(file)).unwrap();
            other.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, has_crashed).unwrap();
            other.pragma_update(None, "user_version", version).unwrap();
            drop(other);
            let before = digests_in(&state);

            let error = format!("{file}: {author} wrote the file (schema version {version})");
            assert_refused(&env, &error);
            assert_eq!(digests_in(&state), before, "{file}");
        }
    }
}

fn a_newer_file_stops_the_start_while_another_program_has_it_open() {
    let env = restore_single_host(RELEASE_0_1);
    let other = Connection::open(env.path("state/tenants.db")).unwrap();
    // In WAL mode, even an idle connection holds a lock on the file.
    other.pragma_update(None, "journal_mode", "WAL").unwrap();
    other.pragma_update(None, "user_version", 999).unwrap();

    assert_refused(&env, "tenants.db: a newer pumphouse wrote the file");
}

fn every_operation_of_release_0_1_still_exists() {
    let text = fs::read_to_string(root().join("docs/openapi.json")).unwrap();
    let api: Value = serde_json::from_str(&text).unwrap();
    for operation in sample(RELEASE_0_1, "operations.txt").lines() {
        let (method, path) = operation.split_once(' ').unwrap();
        assert!(api["paths"][path][method].is_object(), "`{operation}` no longer exists");
    }
}

#[cfg(feature = "cloud")]
pub(crate) mod shared {
    use pumphouse_e2e::script::done;
    use pumphouse_e2e::{TIMEOUT, TestEnv};
    use pumphouse_test_brokers::Postgres;
    use rusqlite::Connection;
    use tokio::runtime::Runtime;

    use super::{
        BROKER_FILE, FIRST_RELEASE, RELEASE_0_1, RELEASES, assert_refused, create_env,
        create_tables, restore_file, sample, start_and_continue,
    };

    pumphouse_e2e::tests! {
        a_host_with_a_shared_store_continues_from_every_release: postgres,
        a_host_that_is_killed_during_a_conversion_finishes_it_at_its_next_start: postgres,
        state_that_is_too_new_or_too_old_is_refused_before_the_shared_store_changes: postgres,
    }

    /// Describes each column, index, trigger and function.
    const DESCRIBE_TABLES: &str = "
        SELECT string_agg(line, E'\n' ORDER BY line) FROM (
            SELECT concat_ws(' ', table_name, rank() OVER own, column_name, data_type, is_nullable,
                column_default, collation_name)
            FROM information_schema.columns WHERE table_schema = 'pumphouse'
            WINDOW own AS (PARTITION BY table_name ORDER BY ordinal_position)
            UNION SELECT indexdef FROM pg_indexes WHERE schemaname = 'pumphouse'
            UNION SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE NOT tgisinternal
            -- A sample has no empty lines.
            UNION SELECT proname || replace(prosrc, E'\n\n', E'\n') FROM pg_proc WHERE pronamespace = 'pumphouse'::regnamespace
        ) AS lines (line)";

    /// A new server with an empty database for the store.
    struct Server {
        postgres: Postgres,
        store: String,
        runtime: Runtime,
    }

    impl Server {
        fn start() -> Self {
            let runtime = Runtime::new().unwrap();
            let postgres = runtime.block_on(Postgres::start()).unwrap();
            let store = runtime.block_on(postgres.create_database()).unwrap();
            Self { postgres, store, runtime }
        }

        fn execute(&self, url: &str, statements: &str) {
            let client = self.runtime.block_on(Postgres::connect(url)).unwrap();
            self.runtime.block_on(client.batch_execute(statements)).unwrap();
        }

        fn select_text(&self, statement: &str) -> String {
            let client = self.runtime.block_on(Postgres::connect(&self.store)).unwrap();
            self.runtime.block_on(client.query_one(statement, &[])).unwrap().get(0)
        }

        fn create_env(&self, extra: &str) -> TestEnv {
            let mut env = create_env("store.env = 'STORE_URL'", extra);
            env.set_var("STORE_URL", &self.store);
            env
        }

        fn restore(&self, release: &str) -> TestEnv {
            let ledger = format!("postgres://ledger:ledger@{}/ledger", self.postgres.address());
            self.execute(&self.store, "CREATE USER ledger PASSWORD 'ledger'");
            self.execute(&self.store, "CREATE DATABASE ledger OWNER ledger");
            self.execute(&self.store, &sample(release, "shared/store.sql"));
            self.execute(&ledger, &sample(release, "shared/ledger.sql"));

            let mut env = self.create_env(&sample(RELEASE_0_1, "ledger.toml"));
            env.set_var("LEDGER_URL", &ledger);
            restore_file(&env, release, "shared", BROKER_FILE);
            env
        }
    }

    fn state_that_is_too_new_or_too_old_is_refused_before_the_shared_store_changes() {
        let server = Server::start();
        let env = server.create_env("");

        restore_file(&env, RELEASE_0_1, "single", "tenants.db");
        let file = env.path("state/tenants.db");
        Connection::open(&file).unwrap().pragma_update(None, "user_version", 999).unwrap();
        assert_refused(&env, "tenants.db: a newer pumphouse wrote the file");
        std::fs::remove_file(file).unwrap();

        // This fails unless the database is still empty.
        let newer = "CREATE SCHEMA pumphouse;
            CREATE TABLE pumphouse.migrations AS SELECT 999 AS version";
        server.execute(&server.store, newer);
        assert_refused(&env, "host.store: the database has schema version 999");

        server.execute(&server.store, "UPDATE pumphouse.migrations SET version = 15");
        assert_refused(&env, "before the first release created the database (schema version 15)");
    }

    fn a_host_that_is_killed_during_a_conversion_finishes_it_at_its_next_start() {
        let server = Server::start();
        let env = server.restore(FIRST_RELEASE);

        // The conversion changes other tables first, and then waits for this one.
        let blocker = server.runtime.block_on(Postgres::connect(&server.store)).unwrap();
        let lock = blocker.batch_execute("BEGIN; LOCK pumphouse.handler_values IN SHARE MODE");
        server.runtime.block_on(lock).unwrap();

        let host = env.spawn();
        let waiting = "SELECT count(*)::text FROM pg_locks WHERE NOT granted";
        host.wait_until(TIMEOUT, "the conversion", || server.select_text(waiting) != "0");
        host.kill();
        drop(blocker);

        assert_eq!(start_and_continue(&env, FIRST_RELEASE, "shared").stop(), 0);
    }

    fn a_host_with_a_shared_store_continues_from_every_release() {
        let new = Server::start();
        create_tables(&new.create_env(""));

        for release in RELEASES {
            let server = Server::start();
            let env = server.restore(release);
            let host = start_and_continue(&env, release, "shared");
            assert_eq!(server.select_text(DESCRIBE_TABLES), new.select_text(DESCRIBE_TABLES));

            // The recorded database says that order 1 was handled. Its mark contains the event that
            // the handler published. A duplicate of the order must make the host publish that event
            // again, with the same idempotency key.
            env.publish_with("ledger", &["--header", "order=1"], &done());
            host.wait_until(TIMEOUT, "the mark's message", || env.peek("events").len() == 2);
            let events = env.peek("events");
            for field in ["headers", "content_type", "ordering_key", "body"] {
                assert_eq!(events[0][field], events[1][field]);
            }
            assert_eq!(host.stop(), 0);
        }
    }
}
