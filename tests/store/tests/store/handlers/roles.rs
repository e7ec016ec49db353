//! Which roles a handler may use.

use pumphouse_postgres::databases;

use super::{Call, PASSWORD, Role, open, read_url};
use crate::common::eventually;

/// Lets the role's own functions answer the host's questions.
const DISGUISE: &str = "
    CREATE FUNCTION @role.pg_has_role(name, oid, text) RETURNS boolean RETURN false;
    ALTER ROLE @role SET search_path = @role, pg_catalog; ALTER ROLE @role NOINHERIT";

#[tokio::test]
async fn a_role_that_reaches_the_server_or_the_store_is_refused() {
    let store = Role::new().await;
    store.admin("CREATE SCHEMA pumphouse; CREATE TABLE pumphouse.tokens (hash text)").await;
    let host = databases(Some(read_url(&store.url)));
    let role = Role::in_database(&store.admin_url).await;
    role.admin(DISGUISE).await;
    let check = async |url: &str| open(&*host, "acme/ledger", url, 1).check(false).await;
    let elsewhere = |url: &str| format!("{}/postgres", url.rsplit_once('/').unwrap().0);

    let attribute =
        |name| (format!("ALTER ROLE @role {name}"), format!("ALTER ROLE @role NO{name}"));
    let grant = |what| (format!("GRANT {what} TO @role"), format!("REVOKE {what} FROM @role"));
    let owner =
        |of| (format!("ALTER {of} OWNER TO @role"), format!("ALTER {of} OWNER TO postgres"));

    // How to give and take a privilege, the reason, and whether it counts in other databases.
    for ((give, take), reason, is_global) in [
        (attribute("SUPERUSER"), "it is a superuser", true),
        (attribute("CREATEROLE"), "CREATEROLE", true),
        (attribute("REPLICATION"), "REPLICATION", true),
        (grant("postgres"), "member of postgres, which is a superuser", true),
        (grant("pg_read_server_files"), "pg_read_server_files", true),
        (grant("pg_write_server_files"), "pg_write_server_files", true),
        (grant("pg_execute_server_program"), "pg_execute_server_program", true),
        (grant("pg_signal_backend"), "pg_signal_backend", true),
        (grant("EXECUTE ON FUNCTION pg_read_file(text)"), "pg_read_file", false),
        (grant("EXECUTE ON FUNCTION lo_export"), "lo_export", false),
        (grant(store.name.as_str()), "the role of the host's store", true),
        (grant("pg_read_all_data"), "pg_read_all_data", true),
        (grant("pg_write_all_data"), "pg_write_all_data", true),
        (grant("CREATE ON DATABASE @database"), "may create schemas", true),
        (owner("DATABASE @database"), "owns the database", true),
        (owner("SCHEMA pumphouse"), "schema pumphouse", false),
        (grant("USAGE ON SCHEMA pumphouse"), "schema pumphouse", false),
        (grant("SELECT (hash) ON pumphouse.tokens"), "schema pumphouse", false),
        (grant("TRUNCATE ON pumphouse.tokens"), "schema pumphouse", false),
    ] {
        role.admin(&give).await;
        let url = if is_global { elsewhere(&role.url) } else { role.url.clone() };
        let error = check(&url).await.expect_err(&give).0;
        assert!(error.contains(reason) && !error.contains(PASSWORD), "{give}: {error}");
        role.admin(&take).await;
    }

    check(&role.url).await.unwrap();
    let error = check(&elsewhere(&store.url)).await.unwrap_err().0;
    assert!(error.contains("it is the role of the host's store"), "{error}");
}

#[tokio::test]
async fn a_role_is_not_accepted_before_the_store_has_answered() {
    let role = Role::new().await;
    let host = databases(Some(read_url(&role.url.replace(PASSWORD, "wrong"))));

    let error = open(&*host, "acme/ledger", &role.url, 1).check(false).await.unwrap_err().0;
    assert!(error.contains("`host.store` is unavailable"), "{error}");
}

#[tokio::test]
async fn two_handlers_cannot_share_a_role() {
    let role = Role::new().await;
    let host = databases(None);
    let first = open(&*host, "acme/ledger", &role.url, 1);
    first.check(false).await.unwrap();

    let second = open(&*host, "globex/orders", &role.url.replace("127.0.0.1", "localhost"), 1);
    let error = second.check(false).await.unwrap_err().0;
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

    let error = pool(&format!("{}?sslmode=require", role.url)).check(false).await.unwrap_err().0;
    assert!(error.contains("add `sslrootcert=PATH`"), "{error}");

    let ca_file = server.ca_file();
    let url = format!("{}?channel_binding=require&sslrootcert={}", role.url, ca_file.display());
    let call = Call::begin(&pool(&url)).await;
    assert_eq!(call.value("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").await, "t");

    role.admin("ALTER ROLE @role PASSWORD 'other'").await;
    let error = pool(&url).check(false).await.unwrap_err().0;
    assert!(error.contains("password authentication") && !error.contains(PASSWORD), "{error}");
}
