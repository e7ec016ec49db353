//! Tests SQL in Rust, Go and C. Each language has a probe: a handler that checks its SDK against
//! PostgreSQL, and publishes "passed".

use pumphouse_e2e::{Host, TIMEOUT, TestEnv, guest, root};
use pumphouse_test_brokers::Postgres;
use serde_json::json;

use crate::support::common::header;

pumphouse_e2e::tests! {
    handlers_in_rust_go_and_c_use_sql: go,
}

const LANGUAGES: [&str; 3] = ["rust", "go", "c"];
const TABLE: &str = "CREATE TABLE notes (note text PRIMARY KEY); GRANT ALL ON notes TO PUBLIC";

fn handlers_in_rust_go_and_c_use_sql() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let postgres = runtime.block_on(Postgres::start()).unwrap();
    let url = runtime.block_on(postgres.create_database()).unwrap();
    let database = runtime.block_on(Postgres::connect(&url)).unwrap();
    runtime.block_on(database.batch_execute(TABLE)).unwrap();

    let mut env = TestEnv::new(&LANGUAGES.map(configuration).concat());
    for language in LANGUAGES {
        let role = format!("CREATE ROLE {language} LOGIN PASSWORD 'probe-password'");
        runtime.block_on(database.batch_execute(&role)).unwrap();
        let url = url.replace("postgres@", &format!("{language}:probe-password@"));
        env.set_var(&format!("URL_{language}"), &url);
    }
    let host = env.start();

    let take_notes = || {
        let rows = runtime.block_on(database.query("DELETE FROM notes RETURNING note", &[]));
        let mut notes: Vec<String> = rows.unwrap().iter().map(|row| row.get(0)).collect();
        notes.sort();
        notes
    };
    let warnings = || host.log.text().matches("handler's commit rolled back").count();

    let both: &[&str] = &["kept", "kept too"];
    for (language, check, expected, expected_notes) in [
        ("rust", "sql", "passed", both),
        ("c", "sql", "passed", both),
        ("go", "sql", "passed", both),
        ("go", "stale", "passed", &["kept"]),
        ("go", "open", "answered inside a transaction", &[]),
        ("go", "outside", "passed", &["kept"]),
        ("go", "overlap", "would also undo the later work of another connection", &[]),
        ("go", "error", "division by zero (SQLSTATE 22012)", &[]),
    ] {
        let result = run_check(&env, &host, language, check);
        assert!(result.contains(expected), "{language} {check}: {result}");
        assert_eq!(take_notes(), expected_notes, "{language} {check}");
    }

    // In the check `error`, the handler commits a `sql.Tx` and then fails. The host rolls back the
    // whole call, and must warn about that only once.
    assert!(run_check(&env, &host, "go", "error again").contains("division by zero"));
    host.wait_until(TIMEOUT, "the warning", || warnings() > 0);
    assert_eq!(warnings(), 1);
    host.stop();

    let manual = "grants.database.transactions = 'manual'\ngrants.database.url";
    env.configure(&configuration("go").replace("grants.database.url", manual));
    let result = run_check(&env, &env.start(), "go", "manual");
    assert!(result.contains("on purpose"), "{result}");
    assert_eq!(take_notes(), both);
}

fn configuration(language: &str) -> String {
    let component = match language {
        "rust" => guest("sql"),
        "go" => root().join("guests/target/languages/sql-go.wasm"),
        _ => root().join("guests/target/languages/probe-c.wasm"),
    };
    assert!(component.exists(), "needs `cargo xtask guests --all`");

    format!(
        r#"
[tenants.{language}]
limits.deadline = "60s"

[tenants.{language}.handlers.probe]
component = "{component}"
grants.database.url = {{ env = "URL_{language}" }}
grants.publish.results = {{ embedded.queue = "results" }}

[subscriptions.{language}]
source = {{ embedded.queue = "{language}" }}
handler = "{language}/probe"
dead_letter = {{ embedded.queue = "{language}-failed" }}
on_fault = "reject"
"#,
        component = component.display()
    )
}

/// Runs one check of a probe. Returns the message that the probe published, or else the error in
/// its dead letter. Both inherit the ordering key of the check's message, which is how this
/// function finds them.
fn run_check(env: &TestEnv, host: &Host, language: &str, check: &str) -> String {
    let key = format!("{language}-{check}");
    env.publish_with(language, &["--key", &key], &json!(check));

    let find = |queue: &str| env.peek(queue).into_iter().find(|it| it["ordering_key"] == *key);
    host.wait_for(2 * TIMEOUT, &key, || match find(&format!("{language}-failed")) {
        Some(failed) => Some(header(&failed, "rejectionMessage").to_owned()),
        None => Some(find("results")?["body"].to_string()),
    })
}
