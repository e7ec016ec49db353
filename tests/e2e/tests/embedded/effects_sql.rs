//! `invoke`, `test` and `dev` with a database.

use std::fs;

use pumphouse_e2e::script::{publish, sql};
use pumphouse_e2e::{TestEnv, guest, run, run_within};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use crate::dev::{BUILD_TIMEOUT, EFFECTS_HANDLER, project, save};
use crate::effects::{invoke, publishing};

pumphouse_e2e::tests! {
    local_commands_commit_only_if_asked_and_fail_as_a_commit_would,
    dev_commits_and_shows_why_a_commit_fails,
}

const SCHEMA: &str =
    "CREATE TABLE notes (id serial, note text UNIQUE DEFERRABLE INITIALLY DEFERRED)";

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
    assert!(invoke(&env, &insert, &[]).stderr.contains("--database URL"));

    // The error's statements make a role that works.
    let refused = invoke(&env, &insert, &["--database", &url]).stderr;
    let advice: String = refused.lines().filter(|line| line.ends_with(';')).collect();
    assert!(advice.contains("CREATE ROLE"), "{refused}");
    runtime.block_on(database.batch_execute(&advice)).unwrap();

    let config = env.config();
    let grants = ["--grants", config.to_str().unwrap()];
    let text = invoke(&env, &insert, &grants).ok().stdout;
    assert!(text.contains("transaction rolled back; add --commit"), "{text}");

    // Without a running host, the message can't leave, so nothing may be committed.
    let unreachable = invoke(&env, &insert, &[&grants[..], &["--commit"]].concat());
    assert!(unreachable.stderr.contains("grants.publish.next"), "{unreachable:?}");

    // The second case would violate the constraint if the first one had committed.
    fs::create_dir(env.path("test-cases")).unwrap();
    for name in ["test-cases/a.toml", "test-cases/b.toml"] {
        fs::write(
            env.path(name),
            format!("message.body = {:?}\nexpect.outcome = 'ack'", insert.to_string()),
        )
        .unwrap();
    }
    let component = guest("conformance");
    let test = ["test", "--component", component.to_str().unwrap(), "--database", "env:URL"];
    let _ = run(&mut env.pumphouse(&test), "").ok();
    assert_eq!(rows(), 0);

    let text = invoke(&env, &insert, &["--database", "env:URL", "--commit"]).ok().stdout;
    assert!(text.ends_with("transaction committed\n"), "{text}");
    assert_eq!(rows(), 1);

    let mut ignored = sql("SELECT 1 / 0", &[], &ack);
    ignored["ignore_error"] = true.into();
    // The server's text for a wrong value may quote a secret, so the host shows only its code.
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
    let mut dev = env.pumphouse(&["dev", "orders", "--database", &url]);
    let text = run_within(BUILD_TIMEOUT, &mut dev, "sql\nsql\n").ok().stdout;

    assert!(text.contains("#1 sql\n  ✓ ack"), "{text}");
    assert!(text.contains("the transaction can't be committed: duplicate key"), "{text}");
}
