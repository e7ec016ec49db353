//! Builds and runs one project, with the commands that its author would use.

use std::fs;
use std::path::Path;

use pumphouse_e2e::{BUILD_TIMEOUT, Host, TestEnv, build_project};
use pumphouse_test_brokers::{Moto, Postgres};
use serde_json::{Value, json};

use crate::list::{Language, Library};
use crate::{COMMON, failures, own_commits, sockets, sql_js};

/// Builds a project and runs the job of each of its libraries. The handler must acknowledge every
/// job that isn't meant to fail.
pub(crate) fn do_jobs(language: &Language, project: &str, folder: &Path) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let moto = runtime.block_on(Moto::start()).expect("moto");
    let postgres = runtime.block_on(Postgres::start()).expect("PostgreSQL");
    let database_url = runtime.block_on(create_database(&postgres));
    let uses_sockets = project.starts_with("sockets-");
    let servers = uses_sockets.then(|| runtime.block_on(sockets::Servers::start()));

    let mut authorities = fs::read_to_string(moto.ca_file()).expect("a certificate");
    let mut grants = String::new();
    if let Some(servers) = &servers {
        authorities += &servers.certificate_authorities();
        grants = servers.grants(&postgres, &database_url);
    }

    let configuration = configuration(&moto, &grants);
    let mut env = TestEnv::with_host("http.ca_file = 'ca.pem'", &configuration);
    fs::write(env.path("ca.pem"), authorities).expect("a file");
    env.set_var("DATABASE_URL", &database_url);
    let _ = build_project(&env, folder).ok();

    let libraries = language.libraries.iter().filter(|it| it.project.as_deref() == Some(project));
    let calls = |library: &Library| vec![json!(library.name); library.calls.unwrap_or(1)];
    let names: Vec<_> = libraries.clone().filter(|it| it.fails.is_none()).flat_map(calls).collect();
    let sns_names: Vec<_> =
        libraries.clone().filter(|it| it.repeats_for_sns).flat_map(calls).collect();
    let host = start_and_run(&env, &names);

    for library in libraries.clone() {
        failures::check(&env, &host, library);
    }
    for fields in libraries.clone().filter_map(|library| library.publishes.as_ref()) {
        let published = env.peek("published");
        let matches = |message: &Value| fields.iter().all(|(name, value)| message[name] == *value);
        assert!(published.iter().any(matches), "{fields:?} isn't in {published:#?}");
    }

    if libraries.clone().any(|library| library.sends_mail) {
        servers.as_ref().expect("a project with sockets").expect_mail();
    }
    if (language.folder, project) == ("javascript", COMMON) {
        sql_js::only_complete_calls_count(&env, &host);
    }
    assert_eq!(host.stop(), 0);

    if !sns_names.is_empty() {
        env.configure(&configuration.replace("component =", "lambda_trigger = 'sns'\ncomponent ="));
        assert_eq!(start_and_run(&env, &sns_names).stop(), 0);
    }

    // These come last, because they leave dead letters.
    if (language.folder, project) == ("javascript", COMMON) {
        own_commits::only_a_write_after_an_own_commit_stops_retries(&env, &configuration);
    }
    if project == COMMON {
        own_commits::stay_only_with_manual_transactions(&env, &configuration);
    }
}

/// Starts a host, and checks that it acknowledges all these messages.
fn start_and_run(env: &TestEnv, names: &[Value]) -> Host {
    let host = env.start();
    env.publish_all("jobs", &[], names);
    expect_acks(env, &host, names.len());
    host
}

pub(crate) fn expect_acks(env: &TestEnv, host: &Host, messages: usize) {
    host.wait_until(BUILD_TIMEOUT, "all answers", || {
        let status = host.status_of("subscriptions", "jobs");
        let count = |name: &str| status[name].as_u64().expect("a count") as usize;
        count("handled") + count("rejected") >= messages
    });
    host.wait_until_settled(BUILD_TIMEOUT);

    let failed = env.peek("failed");
    assert!(failed.is_empty(), "{failed:#?}\n{}", host.log.text());
}

/// Creates a database, and returns its URL for an ordinary role, because the host refuses the
/// administrator.
async fn create_database(postgres: &Postgres) -> String {
    let url = postgres.create_database().await.expect("a database");
    let administrator = Postgres::connect(&url).await.expect("a connection");
    let setup = "CREATE ROLE jobs LOGIN PASSWORD 'for-tests'; GRANT ALL ON SCHEMA public TO jobs";
    administrator.batch_execute(setup).await.expect("a role");

    let (_, address) = url.split_once('@').expect("a user in the URL");
    format!("postgres://jobs:for-tests@{address}")
}

/// Builds a project that only imports the library, and checks that the build fails with the
/// expected error.
pub(crate) fn expect_refusal(language: &Language, library: &Library) {
    let requirement = library.requirement.as_deref().expect("a requirement");
    let source = library.source.as_deref().expect("a source");
    let files = if language.folder == "python" {
        let handler = format!("{source}\n\ndef lambda_handler(event, context):\n    pass\n");
        [("requirements.txt", requirement.to_owned()), ("lambda_function.py", handler)]
    } else if language.folder == "go" {
        let module = format!("module refused\n\ngo 1.25\n\nrequire {requirement}\n");
        [("go.mod", module), ("main.go", format!("package main\n{source}\nfunc main() {{}}\n"))]
    } else {
        let (name, version) = requirement.rsplit_once('@').expect("NAME@VERSION");
        let package = json!({ "dependencies": { name: version } });
        let handler = format!("{source}\nexport async function handler() {{}}\n");
        [("package.json", package.to_string()), ("index.mjs", handler)]
    };

    let mut env = TestEnv::new("");
    // Lets Go write the missing `go.sum`.
    env.set_var("GOFLAGS", "-mod=mod");
    let folder = env.path("project");
    fs::create_dir(&folder).expect("a folder");
    for (name, text) in files {
        fs::write(folder.join(name), text).expect("a file");
    }

    let output = build_project(&env, &folder);
    let expected = library.refused.as_deref().unwrap_or_default();
    assert!(output.code == 1 && output.stderr.contains(expected), "{output:#?}");
}

fn configuration(moto: &Moto, more_grants: &str) -> String {
    let httpbin = ("HTTPBIN_URL", moto.tls_endpoint() + "/httpbin");
    let variables = moto.variables().into_iter().chain([httpbin]);
    let variables = variables.map(|(name, value)| format!("grants.settings.{name} = {value:?}\n"));
    let rules = [moto.endpoint(), moto.tls_endpoint()]
        .map(|host| format!(r#"{{ host = "{host}", methods = ["*"], private = true }}"#));

    format!(
        r#"[tenants.acme.handlers.jobs]
component = "handler.wasm"
limits = {{ memory = "128MiB", deadline = "2m" }}
grants.http = [{}]
grants.database.url = {{ env = "DATABASE_URL" }}
grants.publish.published = {{ embedded.queue = "published" }}
{}{more_grants}
[subscriptions.jobs]
source = {{ embedded.queue = "jobs" }}
handler = "acme/jobs"
concurrency = 1
max_deliveries = 1
dead_letter = {{ embedded.queue = "failed" }}
"#,
        rules.join(", "),
        variables.collect::<String>()
    )
}
