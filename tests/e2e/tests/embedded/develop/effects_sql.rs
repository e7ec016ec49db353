//! Tests handlers that have a database: with the commands `invoke`, `test` and `dev`, and during
//! redrives, reloads and a shutdown.

use std::{fs, thread};

use pumphouse_e2e::script::{publish, sql};
use pumphouse_e2e::{TIMEOUT, TestEnv, guest, publish_to, run, run_within};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use crate::develop::dev::{BUILD_TIMEOUT, EFFECTS_HANDLER, project, save};
use crate::develop::effects::{invoke, publishing};

pumphouse_e2e::tests! {
    local_commands_commit_only_if_asked_and_fail_as_a_commit_would: postgres,
    a_reload_passes_the_role_and_its_only_connection_to_the_new_pool: postgres,
    sharing_a_server_with_the_store_needs_a_grant_and_with_a_tenant_is_logged: postgres,
    dev_commits_and_shows_why_a_commit_fails: c,
    a_stopping_host_ends_a_statement_that_ignores_cancellation: postgres,
    a_canary_that_could_do_lasting_harm_is_refused_or_rolled_back: postgres,
    s_5_a_renamed_subscription_finds_its_marks_in_the_database_on_a_new_machine: postgres,
    t_7_a_redrive_repeats_a_committed_transaction_only_by_force: postgres,
    t_8_commands_that_need_a_rollback_refuse_manual_transactions: postgres,
}

const SCHEMA: &str =
    "CREATE TABLE notes (id serial, note text UNIQUE DEFERRABLE INITIALLY DEFERRED)";

const EXPECTED_ROWS: &str = r#"
[database]
prepare = "INSERT INTO notes (note) VALUES ('x;'); INSERT INTO notes (note) VALUES (NULL);"

[[database.expect]]
query = "SELECT note, 2.50 AS price FROM notes"
rows = [{ note = "LAST", price = "2.5" }, { note = "x;", price = "2.50" }, { price = "2.5" }]
"#;

fn local_commands_commit_only_if_asked_and_fail_as_a_commit_would() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    runtime.block_on(database.batch_execute(SCHEMA)).unwrap();
    let rows = || runtime.block_on(database.query("SELECT FROM notes", &[])).unwrap().len();

    let grant = "grants.database.url = { env = 'URL' }\ngrants.publish";
    let mut env = TestEnv::new(&publishing().replace("grants.publish", grant));
    env.set_var("URL", &url.replace("postgres@", "handler:secret@"));
    let ack = json!({ "do": "ack" });
    let insert = sql("INSERT INTO notes (note) VALUES ('a')", &[], &publish("next", &ack, &ack));
    let missing = format!("{:?}", invoke(&env, &insert, &[]));
    assert!(missing.contains("--database URL") && !missing.contains("grants."), "{missing}");

    // The command refuses the administrator's role, and its error suggests SQL statements that
    // create a suitable one. Run them, to check that they work.
    let refused = invoke(&env, &insert, &["--database", &url]).stderr;
    let advice: String = refused.lines().filter(|line| line.ends_with(';')).collect();
    assert!(advice.contains("CREATE ROLE"), "{refused}");
    runtime.block_on(database.batch_execute(&advice)).unwrap();

    let config = env.config();
    let grants = ["--config", config.to_str().unwrap()];
    let text = invoke(&env, &insert, &grants).ok().stdout;
    assert!(text.contains("transaction rolled back; add --commit"), "{text}");

    // Without a running host, the handler's message can't be published to the embedded queue. So
    // the transaction must not be committed either.
    let unreachable = invoke(&env, &insert, &[&grants[..], &["--commit"]].concat());
    assert!(unreachable.stderr.contains("grants.publish.next"), "{unreachable:?}");

    // Write two test cases that insert the same note. If `test` committed the first, the second
    // would violate the unique constraint.
    fs::create_dir(env.path("test-cases")).unwrap();
    let write_case = |name: &str, last_note: &str| {
        let (body, rows) = (insert.to_string(), EXPECTED_ROWS.replace("LAST", last_note));
        let case = format!("message.body = {body:?}\nexpect.outcome = 'ack'\n{rows}");
        fs::write(env.path(&format!("test-cases/{name}.toml")), case).unwrap();
    };
    write_case("a", "a");
    write_case("b", "a");
    let component = guest("conformance");
    let test = ["test", "--component", component.to_str().unwrap(), "--database", "env:URL"];
    let _ = run(&mut env.pumphouse(&test), "").ok();
    assert_eq!(rows(), 0);
    write_case("b", "b");
    let wrong = run(&mut env.pumphouse(&test), "").stdout;
    assert!(wrong.contains("-{ note = \"b\"") && wrong.contains("+{ note = \"a\""), "{wrong}");

    // `test` needs `--database`. The error must not advise adding `grants.database`, because the
    // configuration already has it.
    let missing = format!("{:?}", run(&mut env.pumphouse(&test[..3]), ""));
    assert!(missing.contains("--database URL") && !missing.contains("grants."), "{missing}");

    let text = invoke(&env, &insert, &["--database", "env:URL", "--commit"]).ok().stdout;
    assert!(text.ends_with("transaction committed\n"), "{text}");
    assert_eq!(rows(), 1);

    let mut ignored = sql("SELECT 1 / 0", &[], &ack);
    ignored["ignore_error"] = true.into();
    // For a division by zero, expect only the SQLSTATE. PostgreSQL's errors about wrong values may
    // quote a secret, so the host leaves out their text.
    for (script, error) in [(&insert, "duplicate key"), (&ignored, "SQLSTATE 22012")] {
        let output = invoke(&env, script, &["--database", "env:URL"]);
        assert_eq!(output.code, 1, "{output:?}");
        assert!(output.stdout.contains("the transaction can't be committed"), "{output:?}");
        assert!(output.stdout.contains(error), "{output:?}");
    }
}

fn dev_commits_and_shows_why_a_commit_fails() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let role = "CREATE ROLE dev LOGIN PASSWORD 'dev' IN ROLE pg_write_all_data";
    runtime.block_on(database.batch_execute(&format!("{SCHEMA}; {role}"))).unwrap();

    let env = project();
    save(&env, "handler.c", EFFECTS_HANDLER);
    let url = url.replace("postgres@", "dev:dev@");
    let mut dev = env.pumphouse(&["dev", "-C", "orders", "--database", &url]);
    let text = run_within(BUILD_TIMEOUT, &mut dev, "sql\nsql\n").ok().stdout;

    assert!(text.contains("#1 sql\n  ✓ ack"), "{text}");
    assert!(text.contains("the transaction can't be committed: duplicate key"), "{text}");
}

fn a_reload_passes_the_role_and_its_only_connection_to_the_new_pool() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let role = "CREATE ROLE single LOGIN PASSWORD 'a' CONNECTION LIMIT 1";
    runtime.block_on(database.batch_execute(role)).unwrap();

    let grant = "grants.database = { url.env = 'URL', max_connections = 1 }\ngrants.publish";
    let config = publishing().replace("grants.publish", grant);
    let mut env = TestEnv::new(&config);
    env.set_var("URL", &url.replace("postgres@", "single:a@"));
    let host = env.start();

    let new_deadline = config.replace("60s", "50s");
    let renamed = config.replace("handlers.work", "handlers.new").replace("acme/work", "acme/new");
    for (round, config) in [(1, new_deadline), (2, renamed)] {
        env.configure(&config);
        host.wait_until(TIMEOUT, "the reload", || {
            host.log.with_message("configuration reloaded").len() == round
        });

        let _ = publish_to(&env.admin(), "work", &sql("SELECT 1", &[], &json!({ "do": "ack" })));
        host.wait_until(TIMEOUT, "the new pump", || {
            let status = host.status_of("subscriptions", "work");
            status["condition"] == "running" && status["handled"] == round
        });
    }
}

fn sharing_a_server_with_the_store_needs_a_grant_and_with_a_tenant_is_logged() {
    const SHARED: &str = "tenants share a database server; each can stop it for the others";

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();

    let handler = |tenant: &str, name: &str, grant: &str| {
        format!(
            "[tenants.{tenant}.handlers.{name}]
            component = '{}'
            grants.database.url.env = 'URL_{name}'
            {grant}
            [subscriptions.{name}]
            handler = '{tenant}/{name}'
            source.embedded.queue = '{name}'\n",
            guest("conformance").display()
        )
    };
    let allow = "grants.database.allow_store_server = true";
    let config = |grant| {
        [handler("acme", "a", allow), handler("acme", "b", allow), handler("globex", "c", grant)]
            .concat()
    };

    let mut env = TestEnv::with_host("store.env = 'STORE'", &config(""));
    env.set_var("STORE", &runtime.block_on(postgres.create_database()).unwrap());
    for name in ["a", "b", "c"] {
        let role = format!("CREATE ROLE {name} LOGIN PASSWORD 'a'");
        runtime.block_on(database.batch_execute(&role)).unwrap();
        env.set_var(&format!("URL_{name}"), &url.replace("postgres@", &format!("{name}:a@")));
    }

    let host = env.spawn();
    let refusal = host.wait_for_line("subscription not started");
    assert_eq!(refusal.field("subscription"), "c");
    assert!(refusal.field("problem").contains("allow_store_server"));

    env.configure(&config(allow));
    let warning = host.wait_for_line(SHARED);
    assert!([warning.field("handler"), warning.field("other_handler")].contains(&"globex/c"));
    assert_eq!(host.log.with_message(SHARED).len(), 1);
}

fn a_stopping_host_ends_a_statement_that_ignores_cancellation() {
    const STUBBORN: &str = "DO $$BEGIN LOOP
        BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN NULL; END;
    END LOOP; END$$";
    const SLEEPING: &str =
        "SELECT FROM pg_stat_activity WHERE usename = 'stubborn' AND wait_event = 'PgSleep'";

    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    runtime.block_on(database.batch_execute("CREATE ROLE stubborn LOGIN PASSWORD 'a'")).unwrap();
    let sleeping = || runtime.block_on(database.query(SLEEPING, &[])).unwrap().len();

    let grant = "grants.database.url = { env = 'URL' }\ngrants.publish";
    let config = publishing().replace("grants.publish", grant);
    let mut env = TestEnv::with_host("shutdown_timeout = '1s'", &config);
    env.set_var("URL", &url.replace("postgres@", "stubborn:a@"));
    let host = env.start();

    // Turn off PostgreSQL's check for lost clients. With that check, the server would end the
    // statement without the host's help, and the test would prove nothing.
    let unchecked = "SET client_connection_check_interval = 0";
    let script = sql(unchecked, &[], &sql(STUBBORN, &[], &json!({ "do": "ack" })));
    let _ = publish_to(&env.admin(), "work", &script);
    host.wait_until(TIMEOUT, "the statement runs", || sleeping() == 1);

    host.stop();
    assert_eq!(sleeping(), 0);
}

fn s_5_a_renamed_subscription_finds_its_marks_in_the_database_on_a_new_machine() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let execute = |text| runtime.block_on(database.execute(text, &[])).unwrap();
    execute("CREATE ROLE work LOGIN PASSWORD 'a' IN ROLE pg_write_all_data");
    execute("CREATE SCHEMA AUTHORIZATION work");
    execute("CREATE TABLE deposits ()");

    let grant = "grants.database.url = { env = 'URL' }\ngrants.publish";
    let config = publishing().replace("grants.publish", grant) + "deduplicate.key = 'header:key'";
    let script = sql("INSERT INTO deposits DEFAULT VALUES", &[], &json!({ "do": "ack" }));
    for name in ["work", "renamed"] {
        let mut env =
            TestEnv::new(&config.replace("subscriptions.work", &format!("subscriptions.{name}")));
        env.set_var("URL", &url.replace("postgres@", "work:a@"));
        let host = env.start();
        env.publish_with(name, &["--header", "key=k"], &script);
        host.wait_until(TIMEOUT, "the removal", || env.peek("work").is_empty());
        assert_eq!(execute("SELECT FROM deposits"), 1);
    }
}

fn t_7_a_redrive_repeats_a_committed_transaction_only_by_force() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let execute = |text| runtime.block_on(database.execute(text, &[])).unwrap();
    execute("CREATE ROLE work LOGIN PASSWORD 'a' IN ROLE pg_write_all_data");
    execute("CREATE SCHEMA AUTHORIZATION work");
    execute("CREATE TABLE calls ()");

    let grant = "grants.database.url = { env = 'URL' }\ngrants.publish";
    let settings = "deduplicate.key = 'header:key'\ndead_letter.embedded.queue = 'dead'\n";
    let mut env = TestEnv::new(&(publishing().replace("grants.publish", grant) + settings));
    env.set_var("URL", &url.replace("postgres@", "work:a@"));
    let host = env.start();
    host.wait_for_line("table of marks created");

    // These defaults make a new mark look like an existing one whose outgoing messages are damaged.
    // So the host believes that the transaction was committed before a crash, and rejects the
    // message.
    execute("ALTER TABLE work.pumphouse_marks ALTER messages SET DEFAULT 'damaged'");
    execute("ALTER TABLE work.pumphouse_marks ALTER kept_until SET DEFAULT now()");
    let script = sql("INSERT INTO calls DEFAULT VALUES", &[], &json!({ "do": "ack" }));
    let id = env.publish_with("work", &["--header", "key=k"], &script);
    host.wait_for_line("message rejected");

    let redrive = |extra: &[&str]| env.dead_letters(&[&["redrive", &id], extra].concat());
    let assert_refused = |extra: &[&str], advice: &str| {
        let output = redrive(extra);
        assert!(output.code == 1 && output.stdout.contains(advice), "{output:?}");
    };
    let _ = redrive(&["--dry-run"]).ok();
    assert_refused(&["--with-body", env.config().to_str().unwrap()], "without --with-body");

    execute("ALTER TABLE work.pumphouse_marks ALTER kept_until DROP DEFAULT");
    execute("DELETE FROM work.pumphouse_marks");
    assert_refused(&["--dry-run"], "add --force");
    assert_refused(&[], "add --force");
    assert_eq!(execute("SELECT FROM calls"), 0);

    let _ = redrive(&["--force"]).ok();
    assert_eq!(execute("SELECT FROM calls"), 1);
}

fn a_canary_that_could_do_lasting_harm_is_refused_or_rolled_back() {
    let config = |transactions: &str, deduplicate: &str| {
        format!(
            "[tenants.acme.handlers.work]
            grants.database = {{ url.env = 'URL', transactions = '{transactions}' }}
            grants.publish.events.embedded.queue = 'events'
            [subscriptions.work]
            handler = 'acme/work'
            source.embedded.queue = 'work'
            {deduplicate}"
        )
    };
    let mut env = TestEnv::new(&config("per_call", ""));
    env.set_var("URL", "postgres://work@127.0.0.1:1/unused");
    let host = env.spawn();
    host.wait_until(TIMEOUT, "the start", || host.readiness() == 200);

    let (active, canary) = (guest("version_one"), guest("version_two"));
    let _ = env.for_handler("acme/work", &["deploy", active.to_str().unwrap()]).ok();
    let arguments = ["deploy", canary.to_str().unwrap(), "--canary", "10%", "--force"];
    let deploy_canary = || env.for_handler("acme/work", &arguments);
    let wait_for_canary = |exists: bool| {
        host.wait_until(TIMEOUT, "the canary's start or end", || {
            host.status_of("handlers", "acme/work")["canary"].is_object() == exists
        });
    };
    let reload = |config: String| {
        let reloads = || host.log.text().matches("configuration reloaded").count();
        let before = reloads();
        env.configure(&config);
        host.wait_until(TIMEOUT, "the reload", || reloads() > before);
    };

    for (transactions, why) in [("per_call", "set `deduplicate`"), ("manual", "manual trans")] {
        reload(config("per_call", "deduplicate.key = 'id'"));
        let rolled_back = thread::scope(|scope| {
            let deployment = scope.spawn(deploy_canary);
            wait_for_canary(true);
            reload(config(transactions, ""));
            wait_for_canary(false);
            deployment.join().unwrap()
        });

        for output in [rolled_back, deploy_canary()] {
            assert!(output.code == 1 && output.stderr.contains(why), "{output:?}");
        }
    }
}

fn t_8_commands_that_need_a_rollback_refuse_manual_transactions() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    let role = "CREATE ROLE manual LOGIN PASSWORD 'a' IN ROLE pg_write_all_data";
    runtime.block_on(database.batch_execute(&format!("{SCHEMA}; {role}"))).unwrap();
    let rows = || runtime.block_on(database.query("SELECT FROM notes", &[])).unwrap().len();

    let mut env = TestEnv::new(
        "[tenants.acme.handlers.work]
        grants.database = { url.env = 'URL', transactions = 'manual' }
        [subscriptions.work]
        handler = 'acme/work'
        source.embedded.queue = 'work'",
    );
    env.set_var("URL", &url.replace("postgres@", "manual:a@"));
    let (config, component) = (env.config(), guest("conformance"));
    let (config, component) = (config.to_str().unwrap(), component.to_str().unwrap());
    let script = sql("INSERT INTO notes (note) VALUES ('a')", &[], &json!({ "do": "defer" }));

    fs::create_dir(env.path("test-cases")).unwrap();
    let case = format!("message.body = {:?}\nexpect.outcome = 'defer'", script.to_string());
    fs::write(env.path("test-cases/a.toml"), case).unwrap();
    let test = ["test", "--component", component, "--database", "env:URL"];
    for output in [run(&mut env.pumphouse(&test), ""), invoke(&env, &script, &["--config", config])]
    {
        assert!(output.code == 1 && output.stderr.contains("can't roll back"), "{output:?}");
    }
    assert_eq!(rows(), 0);

    let text = invoke(&env, &script, &["--config", config, "--commit"]).ok().stdout;
    assert!(text.ends_with("only the handler's own commits stay\n"), "{text}");
    assert_eq!(rows(), 1);
}
