//! Tests the rehearsal, `pumphouse check --connect`. It must fail if a host couldn't work, and its
//! exit code must tell a mistake in the configuration from an outage.

use std::net::TcpListener;

use pumphouse_e2e::TestEnv;
use pumphouse_e2e::script::handler;
use pumphouse_test_brokers::{Moto, Postgres};

use crate::common::block_on;

pumphouse_e2e::tests! {
    a_missing_secret_fails_only_the_rehearsal: postgres,
    the_store_must_accept_the_host: postgres,
    a_database_must_accept_its_handler: postgres,
    granted_tcp_servers_are_tried: postgres,
    a_granted_aws_role_is_assumed: sqs,
}

const OUTAGE: i32 = 1;
const MISTAKE: i32 = 78;

fn env_with(host: &str, grants: &str) -> TestEnv {
    let subscription =
        "[subscriptions.work]\nhandler = 'acme/work'\nsource.embedded.queue = 'work'";
    TestEnv::with_host(host, &format!("{}{grants}\n{subscription}\n", handler("10s")))
}

#[track_caller]
fn assert_rehearsal(env: &TestEnv, code: i32, text: &str) {
    let output = env.command("check", &["--connect"]);
    assert!(output.code == code && output.stdout.contains(text), "{text}: {output:#?}");
    assert!(!output.stdout.contains("hunter2"), "{output:#?}");
}

fn execute(url: &str, statements: &str) {
    block_on(async { Postgres::connect(url).await.unwrap().batch_execute(statements).await })
        .unwrap();
}

/// Starts PostgreSQL with one database. Returns the server, the database's URL for the
/// administrator, and its URL for a role without privileges.
fn start_server() -> (Postgres, String, String) {
    let server = block_on(Postgres::start()).unwrap();
    let admin = block_on(server.create_database()).unwrap();
    execute(&admin, "CREATE ROLE shop LOGIN PASSWORD 'secret'");
    let url = admin.replace("postgres@", "shop:secret@");
    (server, admin, url)
}

fn without_database(url: &str) -> String {
    let (server, database) = url.rsplit_once('/').unwrap();
    format!("{server}/no_{database}")
}

fn a_missing_secret_fails_only_the_rehearsal() {
    for (host, grants) in [
        ("", "grants.secrets.token.env = 'MISSING'"),
        ("", "grants.settings.region.env = 'MISSING'"),
        ("", "grants.database.url.env = 'MISSING'"),
        ("store.env = 'MISSING'", ""),
        ("secrets_key.env = 'MISSING'", ""),
        ("admin.token.env = 'MISSING'", ""),
    ] {
        let env = env_with(host, grants);
        let _ = env.command("check", &[]).ok();
        assert_rehearsal(&env, MISTAKE, "variable MISSING is not set");
        assert_rehearsal(&env, MISTAKE, "\n1 error, ");
    }
}

fn the_store_must_accept_the_host() {
    let (mut server, admin, url) = start_server();
    let mut env = env_with("store.env = 'URL'", "");
    for (url, text) in [
        (url.replace("secret", "hunter2"), "error: host.store: password authentication failed"),
        (without_database(&url), "does not exist"),
        (url.clone(), "error: host.store: the role may not create"),
    ] {
        env.set_var("URL", &url);
        assert_rehearsal(&env, MISTAKE, text);
    }

    execute(&admin, "CREATE SCHEMA pumphouse AUTHORIZATION shop");
    assert_rehearsal(&env, 0, "0 errors");
    // Checks that the rehearsal has created no tables: `DROP SCHEMA` fails unless the schema is
    // empty.
    execute(&admin, "DROP SCHEMA pumphouse");

    server.crash();
    assert_rehearsal(&env, OUTAGE, "unreachable: host.store: ");
}

fn a_database_must_accept_its_handler() {
    let (mut server, admin, url) = start_server();
    let mut env = env_with("", "grants.database.url.env = 'URL'");
    for (url, code, text) in [
        (url.replace("secret", "hunter2"), MISTAKE, "password authentication failed"),
        (without_database(&url), MISTAKE, "does not exist"),
        (admin.clone(), MISTAKE, "refused the role"),
        (url.clone(), 0, "0 errors"),
    ] {
        env.set_var("URL", &url);
        assert_rehearsal(&env, code, text);
    }

    let mut with_store = env_with("store.env = 'STORE'", "grants.database.url.env = 'URL'");
    with_store.set_vars(&[("STORE", admin), ("URL", url)]);
    assert_rehearsal(&with_store, MISTAKE, "error: the database of acme/work: ");

    server.crash();
    assert_rehearsal(&env, OUTAGE, "unreachable: the database of acme/work: ");
}

fn granted_tcp_servers_are_tried() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = listener.local_addr().unwrap();
    let with = |rule: &str| env_with("", &format!("grants.tcp = [{{ {rule} }}]"));

    assert_rehearsal(&with(&format!("host = '{server}', private = true")), 0, "0 errors");
    assert_rehearsal(&with("host = '*.example.invalid:25'"), 0, "0 errors");
    let refusal = format!("error: acme/work can't connect to {server}: its address is private");
    assert_rehearsal(&with(&format!("host = '{server}'")), MISTAKE, &refusal);

    // No test listens on port 1, so the connection is refused.
    let closed = with("host = '127.0.0.1:1', private = true");
    assert_rehearsal(&closed, OUTAGE, "can't connect to 127.0.0.1:1: connection refused");
}

fn a_granted_aws_role_is_assumed() {
    let role = "arn:aws:iam::123456789012:role/work";
    let problem = format!("can't assume {role} for acme/work");
    let moto = block_on(Moto::start()).unwrap();
    moto.create_role("work", "acme").unwrap();

    let mut env = env_with("", &format!("grants.aws_role = '{role}'"));
    env.set_vars(&moto.variables());
    assert_rehearsal(&env, 0, "0 errors");

    env.set_var("AWS_SECRET_ACCESS_KEY", "hunter2");
    assert_rehearsal(&env, MISTAKE, &problem);
    env.set_var("AWS_ENDPOINT_URL", "http://127.0.0.1:1");
    assert_rehearsal(&env, OUTAGE, &problem);
}
