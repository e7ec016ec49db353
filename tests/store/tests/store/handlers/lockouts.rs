//! Tests a handler that changes the password of its database role, so that the host can't log in.
//! The host then can't open a second connection to end a statement that runs forever.

use std::sync::{Arc, Mutex};
use std::time::Instant;

use pumphouse_contract::ports::{DatabaseGrant, RunawayStatement};
use pumphouse_sql::databases;

use super::{Call, PASSWORD, Role, STUBBORN, grant, start_proxy};
use crate::common::eventually;

#[tokio::test]
async fn a_statement_that_the_host_cannot_end_is_reported_until_it_ends() {
    let role = Role::new().await;
    let host = databases(None);
    let pool = host.open(grant("acme/ledger", &role.url));
    let call = Call::begin(&pool).await;
    call.run("ALTER ROLE CURRENT_USER PASSWORD 'other'").await;
    call.commit().await.unwrap();

    let call = Call::begin(&pool).await;
    let process = call.value("SELECT pg_backend_pid()").await.parse().unwrap();
    tokio::select! {
        result = call.run(STUBBORN) => panic!("{result:?}"),
        () = role.wait_for_event("PgSleep") => {}
    }

    // Checks twice. The first check is already waiting for the pool's connection when the host
    // gives up on ending the statement, and the second starts afterwards.
    let advice = format!("SELECT pg_terminate_backend({process})");
    for _ in 0..2 {
        let error = eventually("the report", async || pool.check(false).await.err()).await;
        assert!(error.to_string().contains(&advice), "{error}");
    }
    assert_eq!(pool.runaway_statement(), Some(RunawayStatement { process }));

    // A reload replaces the pool. The new pool must still report the statement.
    drop((call, pool));
    let pool = host.open(grant("acme/ledger", &role.url));
    assert_eq!(pool.runaway_statement(), Some(RunawayStatement { process }));
    assert!(pool.check(false).await.unwrap_err().to_string().contains(&advice));
    assert_eq!(host.open(grant("acme/other", "")).runaway_statement(), None);

    role.admin(&format!("ALTER ROLE @role PASSWORD '{PASSWORD}'; {advice}")).await;
    eventually("the database works", async || pool.check(false).await.ok()).await;
    assert_eq!(pool.runaway_statement(), None);
}

#[tokio::test]
async fn a_refused_password_is_tried_rarely_and_a_new_one_immediately() {
    let role = Role::new().await;
    role.admin("ALTER ROLE @role PASSWORD 'other'").await;
    let (proxy, old_url) = start_proxy(&role.url).await;

    let url = Arc::new(Mutex::new(old_url.clone()));
    let current_url = url.clone();
    let read_url = Arc::new(move || Ok(current_url.lock().unwrap().clone()));
    let pool = databases(None).open(DatabaseGrant { read_url, ..grant("acme/ledger", "") });

    let start = Instant::now();
    for _ in 0..20 {
        let error = pool.check(false).await.unwrap_err().to_string();
        assert!(error.contains("password authentication"), "{error}");
    }
    let max_logins = 2 + start.elapsed().as_secs().max(1).ilog2() as usize;
    assert!(proxy.connections() <= max_logins, "{proxy:?}");

    *url.lock().unwrap() = old_url.replace(PASSWORD, "other");
    pool.check(false).await.unwrap();
}
