//! Tests which PostgreSQL roles the host lets a handler use. It refuses a role that could reach the
//! server's files, the host's store or other tenants' data.

use pumphouse_contract::ports::DatabaseGrant;
use pumphouse_sql::databases;
use pumphouse_test_brokers::Postgres;

use super::{Call, PASSWORD, Role, grant, open, read_url, through_proxy};
use crate::common::eventually;

/// Tries to fool the host's checks: the role's own `pg_has_role` comes first in its search path,
/// and always says no.
const DISGUISE: &str = "
    CREATE FUNCTION @role.pg_has_role(name, oid, text) RETURNS boolean RETURN false;
    ALTER ROLE @role SET search_path = @role, pg_catalog; ALTER ROLE @role NOINHERIT";

#[tokio::test]
async fn a_role_that_reaches_the_server_or_the_store_is_refused() {
    let store = Role::new().await;
    let host = databases(Some(read_url(&store.url)));
    let role = Role::new().await;
    role.admin(DISGUISE).await;
    let check = async |url: &str| open(&*host, "acme/ledger", url, 1).check(false).await;
    let in_database_of = |role: &Role, other: &Role| other.url.replace(&other.name, &role.name);
    let admin =
        async |sql: &str| role.admin(&sql.replace("@store", &store.expand("@database"))).await;

    let attribute =
        |name| (format!("ALTER ROLE @role {name}"), format!("ALTER ROLE @role NO{name}"));
    let grant = |what| (format!("GRANT {what} TO @role"), format!("REVOKE {what} FROM @role"));
    let owner =
        |of| (format!("ALTER {of} OWNER TO @role"), format!("ALTER {of} OWNER TO postgres"));
    let create = |what| (format!("CREATE {what}"), format!("DROP {what}"));

    // Each row has the SQL that gives and takes a dangerous privilege, and the text expected in the
    // refusal.
    let mut dangers = vec![
        (attribute("SUPERUSER"), "it is a superuser"),
        (attribute("CREATEROLE"), "CREATEROLE"),
        (attribute("REPLICATION"), "REPLICATION"),
        (grant("postgres"), "member of postgres, which is a superuser"),
        (grant("pg_read_server_files"), "pg_read_server_files"),
        (grant("pg_write_server_files"), "pg_write_server_files"),
        (grant("pg_execute_server_program"), "pg_execute_server_program"),
        (grant("pg_signal_backend"), "pg_signal_backend"),
        (grant("pg_monitor"), "pg_monitor"),
        (grant("pg_read_all_stats"), "pg_read_all_stats"),
        (grant("pg_read_all_settings"), "pg_read_all_settings"),
        (grant("EXECUTE ON FUNCTION pg_read_file(text)"), "pg_read_file"),
        (grant("EXECUTE ON FUNCTION lo_export"), "lo_export"),
        (grant(store.name.as_str()), "the role of the host's store"),
        (grant("pg_read_all_data"), "pg_read_all_data"),
        (grant("pg_write_all_data"), "pg_write_all_data"),
        (grant("CREATE ON DATABASE @store"), "may create schemas"),
        (owner("DATABASE @store"), "owns the database"),
        (create("SCHEMA pumphouse"), "the database of a host's store"),
    ];
    if role.count("pg_available_extensions WHERE name = 'dblink'").await > 0 {
        dangers.push((create("EXTENSION dblink"), "the function dblink"));
    }
    if role.count("pg_class WHERE relname = 'pg_parameter_acl'").await > 0 {
        dangers.push((grant("SET ON PARAMETER log_statement"), "reserved for superusers"));
    }

    for ((give, take), reason) in dangers {
        admin(&give).await;
        let error = check(&role.url).await.expect_err(&give).to_string();
        assert!(error.contains(reason) && !error.contains(PASSWORD), "{give}: {error}");
        admin(&take).await;
    }

    check(&role.url).await.unwrap();
    let error = check(&in_database_of(&store, &role)).await.unwrap_err().to_string();
    assert!(error.contains("it is the role of the host's store"), "{error}");
    let error = check(&in_database_of(&role, &store)).await.unwrap_err().to_string();
    assert!(error.contains("the database of a host's store"), "{error}");
}

#[tokio::test]
async fn a_role_that_could_reach_the_queues_of_other_tenants_is_refused() {
    let (role, other) = (Role::new().await, Role::new().await);
    let check = async || open(&*databases(None), "acme/ledger", &role.url, 1).check(false).await;
    role.admin("CREATE SCHEMA pgmq; ALTER ROLE @role NOINHERIT").await;
    role.admin(&format!("GRANT USAGE ON SCHEMA pgmq TO {}", other.name)).await;

    let grant = |what, to| (format!("GRANT {what} TO {to}"), format!("REVOKE {what} FROM {to}"));
    let owner =
        |of| (format!("ALTER {of} OWNER TO @role"), format!("ALTER {of} OWNER TO postgres"));
    for (give, take) in [
        grant("USAGE ON SCHEMA pgmq", "@role"),
        grant("USAGE ON SCHEMA pgmq", "PUBLIC"),
        grant("CREATE ON SCHEMA pgmq", "@role"),
        grant("pg_read_all_data", "@role"),
        grant(&other.name, "@role"),
        owner("SCHEMA pgmq"),
        owner("DATABASE @database"),
    ] {
        check().await.unwrap();
        role.admin(&give).await;
        let error = check().await.expect_err(&give).to_string();
        assert!(error.contains("can reach the queues in the schema pgmq"), "{give}: {error}");
        role.admin(&take).await;
    }
}

#[tokio::test]
async fn the_server_of_the_store_is_refused_at_any_address_unless_it_is_allowed() {
    let (store, role) = (Role::new().await, Role::new().await);
    let check = async |store_url: &str, url: &str, allow_store_server| {
        let grant = DatabaseGrant { allow_store_server, ..grant("acme/ledger", url) };
        databases(Some(read_url(store_url))).open(grant).check(false).await
    };

    for (store_url, url, reason) in [
        (&store.url, &role.url, "allow_store_server"),
        (&store.url, &through_proxy(&role.url).await, "allow_store_server"),
        (&through_proxy(&store.url).await, &role.url, "allow_store_server"),
        (&store.url.replace(PASSWORD, "wrong"), &role.url, "until `host.store` answers"),
    ] {
        let error = check(store_url, url, false).await.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
        check(store_url, url, true).await.unwrap();
    }

    // A store on a different server is no obstacle, even though both servers have the store's role,
    // `postgres`.
    let other = Postgres::start().await.unwrap();
    check(&other.create_database().await.unwrap(), &role.url, false).await.unwrap();
    check("postgres://elsewhere@127.0.0.1:1/elsewhere", &role.url, false).await.unwrap();
}

#[tokio::test]
async fn roles_are_checked_before_the_store_has_answered() {
    let (store, role) = (Role::new().await, Role::new().await);
    let check = async |store_url: &str| {
        open(&*databases(Some(read_url(store_url))), "acme/ledger", &role.url, 1).check(false).await
    };
    let on_this_server = store.url.replace(PASSWORD, "wrong");
    check(&on_this_server).await.unwrap();

    role.admin("GRANT pg_read_all_data TO @role").await;
    let error = check(&on_this_server).await.unwrap_err().to_string();
    assert!(error.contains("can reach the host's store"), "{error}");
    check("postgres://elsewhere@127.0.0.1:1/elsewhere").await.unwrap();
}

#[tokio::test]
async fn two_handlers_cannot_share_a_role() {
    let role = Role::new().await;
    let host = databases(None);
    let first = open(&*host, "acme/ledger", &role.url, 1);
    first.check(false).await.unwrap();

    let second = open(&*host, "globex/orders", &role.url.replace("127.0.0.1", "localhost"), 1);
    let error = second.check(false).await.unwrap_err().to_string();
    assert!(error.contains("used by another handler") && !error.contains("acme"), "{error}");

    let reloaded = open(&*host, "acme/ledger", &role.url, 1);
    reloaded.check(false).await.unwrap();
    drop((first, reloaded));
    eventually("the role is free", async || second.check(false).await.ok()).await;
}

#[tokio::test]
async fn tls_verifies_the_server_and_binds_the_password_to_it() {
    let (admin_url, server) = crate::shared::database().await;
    let role = Role::in_database(&admin_url).await;
    let pool = |url: &str| open(&*databases(None), "acme/ledger", url, 1);

    let error =
        pool(&format!("{}?sslmode=require", role.url)).check(false).await.unwrap_err().to_string();
    assert!(error.contains("add `sslrootcert=PATH`"), "{error}");

    let ca_file = server.ca_file();
    let url = format!("{}?channel_binding=require&sslrootcert={}", role.url, ca_file.display());
    let call = Call::begin(&pool(&url)).await;
    assert_eq!(call.value("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").await, "t");

    role.admin("ALTER ROLE @role PASSWORD 'other'").await;
    let error = pool(&url).check(false).await.unwrap_err().to_string();
    assert!(error.contains("password authentication") && !error.contains(PASSWORD), "{error}");
}
