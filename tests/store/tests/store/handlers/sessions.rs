//! Tests that a handler's call leaves nothing on its database connection for the next call: no
//! session state, and no running statement.

use bytes::Bytes;
use pumphouse_contract::ports::Begun;

use super::{Call, Role, STUBBORN, mark};

const BACKEND: &str = "SELECT pg_backend_pid()";

/// Replaces each prepared statement with one that does nothing.
const REPLACE_PREPARED: &str = "DO $$DECLARE n text; BEGIN
    FOR n IN SELECT name FROM pg_prepared_statements WHERE name <> 'pumphouse_once' LOOP
        EXECUTE format('DEALLOCATE %I; PREPARE %1$I AS SELECT', n);
    END LOOP; END$$";

#[tokio::test]
async fn no_state_reaches_the_next_call() {
    let role = Role::new().await;
    role.admin(
        "CREATE ROLE @role_other ROLE @role; CREATE SEQUENCE @role.s;
         GRANT ALL ON @role.s TO @role",
    )
    .await;
    let pool = role.pool(1);
    let set_role = role.expand("SET ROLE @role_other");
    let prepared = "SELECT count(*) FROM pg_prepared_statements WHERE from_sql";

    // Each row has a statement that leaves state behind, a query that would reveal that state, and
    // whether the host reuses the connection afterwards.
    let attacks = [
        ("SET search_path = pg_temp", "SHOW search_path", true),
        ("SET client_encoding = LATIN1", "SELECT length('ä')", true),
        ("SELECT set_config('TimeZone', 'Asia/Tokyo', false)", "SHOW TimeZone", true),
        ("SET app.user_id = 7", "SELECT current_setting('app.user_id', true)", true),
        (&set_role, "SELECT current_user", true),
        ("SET default_transaction_isolation = serializable", "SHOW transaction_isolation", true),
        ("CREATE TEMP TABLE pumphouse_marks (n int)", "SELECT n FROM pumphouse_marks", true),
        (
            "SELECT pg_advisory_lock(1)",
            "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()",
            true,
        ),
        ("DO 'BEGIN LISTEN news; END'", "SELECT pg_listening_channels()", true),
        ("DECLARE c CURSOR WITH HOLD FOR SELECT 1", "FETCH c", true),
        ("SELECT nextval('s')", "SELECT lastval()", true),
        ("PREPARE p AS SELECT 1", prepared, false),
        ("DO 'BEGIN PREPARE p AS SELECT 1; END'", prepared, false),
        ("DEALLOCATE ALL", "SELECT 1", false),
        (REPLACE_PREPARED, prepared, false),
    ];

    for (number, (attack, probe, is_kept)) in attacks.into_iter().enumerate() {
        for commits in [true, false] {
            let key = format!("{number} {commits}");
            let before = Call::with_mark(&pool, mark("probe")).await.value(probe).await;

            let call = Call::with_mark(&pool, mark(&key)).await;
            let backend = call.value(BACKEND).await;
            call.run(attack).await;
            if commits {
                call.0.commit(vec![Bytes::from("sent")]).await.unwrap();
            }
            drop(call);

            let next = Call::begin(&pool).await;
            assert_eq!(next.value(BACKEND).await == backend, is_kept, "{attack}");
            assert_eq!(next.value(probe).await, before, "{attack}");
            drop(next);

            let found = pool.begin(Some(mark(&key))).await.unwrap();
            assert_eq!(
                matches!(found, Begun::Handled(it) if it.messages == "sent"),
                commits,
                "{attack}"
            );
        }
    }
}

#[tokio::test]
async fn the_reset_does_not_commit_a_statement_that_the_handler_has_replaced() {
    let role = Role::new().await;
    role.admin("CREATE TABLE @role.t (n int); GRANT ALL ON @role.t TO @role").await;
    let pool = role.pool(1);
    let names = Call::begin(&pool).await.run("SELECT name FROM pg_prepared_statements").await.rows;

    for name in names.into_iter().flatten().flatten().filter(|name| name != "pumphouse_once") {
        let call = Call::begin(&pool).await;
        call.run(&format!("DEALLOCATE {name}")).await;
        call.run(&role.expand(&format!("PREPARE {name} AS INSERT INTO @role.t VALUES (1)"))).await;
        drop(call);

        assert_eq!(Call::begin(&pool).await.value("SELECT count(*) FROM t").await, "0", "{name}");
    }
}

#[tokio::test]
async fn a_seed_does_not_reach_the_next_call() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let call = Call::begin(&pool).await;
    call.run("SELECT setseed(0.5)").await;
    let predicted = call.value("SELECT random()").await;
    call.run("SELECT setseed(0.5)").await;
    drop(call);

    assert_ne!(Call::begin(&pool).await.value("SELECT random()").await, predicted);
}

#[tokio::test]
async fn a_commit_is_durable_even_if_the_handler_turns_that_off() {
    let role = Role::new().await;
    let call = Call::begin(&role.pool(1)).await;
    for statement in [
        "CREATE TABLE t (setting text)",
        "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
            $$BEGIN UPDATE t SET setting = current_setting('synchronous_commit'); RETURN NULL; END$$",
        "CREATE CONSTRAINT TRIGGER note AFTER INSERT ON t INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION note()",
        "SET synchronous_commit = off",
        "INSERT INTO t VALUES ('')",
    ] {
        call.run(statement).await;
    }

    call.commit().await.unwrap();
    assert_eq!(role.count("@role.t WHERE setting = 'on'").await, 1);
}

#[tokio::test]
async fn a_connection_is_free_only_when_its_statement_has_ended() {
    let role = Role::new().await;
    let pool = role.pool(1);

    for (statement, is_dropped) in [("SELECT pg_sleep(600)", true), (STUBBORN, false)] {
        let call = Call::begin(&pool).await;
        let backend = call.value(BACKEND).await;
        call.run("SET client_connection_check_interval = 0").await;

        let mut running = Box::pin(call.query(statement, &[]));
        tokio::select! {
            result = &mut running => panic!("{result:?}"),
            () = role.wait_for_event("PgSleep") => {}
        }
        if is_dropped {
            drop(running);
        } else {
            call.0.roll_back();
            running.await.unwrap_err();
        }
        assert!(call.commit().await.is_err());

        let _next = Call::begin(&pool).await;
        assert_eq!(role.count(&format!("pg_stat_activity WHERE pid = {backend}")).await, 0);
    }
}

/// The server's limit for an idle transaction is twice the call's deadline of a minute, plus ten
/// seconds.
#[tokio::test]
async fn the_server_ends_the_transaction_of_a_frozen_host() {
    let role = Role::new().await;
    role.admin("ALTER ROLE @role SET idle_in_transaction_session_timeout = 0").await;

    let call = Call::begin(&role.pool(1)).await;
    assert_eq!(call.value("SHOW idle_in_transaction_session_timeout").await, "130s");
}
