//! Tests a handler's SQL statements: what they return, which are refused, and how they fail.
//! Five-character codes such as `23505` are PostgreSQL's SQLSTATE error codes.

use pumphouse_contract::ports::{Column, CommitError, Interruption, Parameter, Statement};

use super::{Call, Role};

#[tokio::test]
async fn values_are_text_in_one_format_whatever_the_role_prefers() {
    let role = Role::new().await;
    role.admin(
        "ALTER ROLE @role SET DateStyle = German; ALTER ROLE @role SET TimeZone = 'Asia/Tokyo';
         ALTER ROLE @role SET bytea_output = escape; ALTER ROLE @role SET extra_float_digits = -5",
    )
    .await;
    let call = Call::begin(&role.pool(1)).await;

    let values = [
        (20, Some("9223372036854775807")),
        (701, Some("0.30000000000000004")),
        (1184, Some("2026-12-27 04:05:06.000007+00")),
        (17, Some("\\x00ff")),
        (1009, Some("{ä,NULL}")),
        (25, Some("")),
        (25, None),
    ];
    let parameters =
        values.map(|(type_oid, value)| Parameter { type_oid, value: value.map(str::to_owned) });
    let text = "SELECT $1 AS first, $2, $3, $4, $5, $6, $7".to_owned();
    let result = call.0.query(Statement { text, parameters: parameters.to_vec() }).await.unwrap();

    assert_eq!(result.rows, [parameters.map(|parameter| parameter.value)]);
    assert_eq!(result.columns[0], Column { name: "first".to_owned(), type_oid: 20 });
    assert_eq!((result.command.as_str(), result.row_count), ("SELECT", 1));
}

#[tokio::test]
async fn untyped_bytes_arrive_unchanged_in_the_type_that_the_server_infers() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let call = Call::begin(&pool).await;
    call.run("CREATE DOMAIN blob AS bytea").await;
    call.run("CREATE DOMAIN amount AS int4").await;
    call.commit().await.unwrap();
    let call = Call::begin(&pool).await;

    for (sql_type, value, expected) in [
        ("bytea", "\\x005c5cff", "\\x005c5cff"),
        ("blob", "\\x5c5c", "\\x5c5c"),
        ("blob", "\\x00", "\\x00"),
        ("blob", "\\xff", "\\xff"),
        ("blob", "\\x61c3a4", "\\x61c3a4"),
        ("text", "\\x5c5cc3a4", "\\\\ä"),
        ("text", "\\x", ""),
        ("text", "no bytes", "no bytes"),
        ("jsonb", "\\x7b7d", "{}"),
        ("int4", "\\x31323334", "1234"),
        ("amount", "\\x31323334", "1234"),
    ] {
        let parameter = |type_oid| Parameter { type_oid, value: Some(value.to_owned()) };
        let text = format!("SELECT $1::text, $2::{sql_type}");
        // The type 0 leaves a parameter unspecified, and 705 is PostgreSQL's type `unknown`.
        let statement = Statement { text, parameters: vec![parameter(0), parameter(705)] };

        // The second time, the statement is prepared already.
        for _ in 0..2 {
            let result = call.0.query(statement.clone()).await.unwrap();
            assert_eq!(result.rows, [[value, expected].map(|it| Some(it.to_owned()))]);
        }
    }

    for (sql_type, code) in [("text", "22021"), ("missing", "42704")] {
        call.run("SAVEPOINT s").await;
        let parameters = vec![Parameter { type_oid: 705, value: Some("\\x6100".to_owned()) }];
        let statement = Statement { text: format!("SELECT $1::{sql_type}"), parameters };
        assert_eq!(call.0.query(statement).await.unwrap_err().code, code);
        call.run("ROLLBACK TO s").await;
    }
}

#[tokio::test]
async fn only_a_commit_keeps_changes_and_it_never_hides_a_failure() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let call = Call::begin(&pool).await;
    call.run("CREATE TABLE t (n int PRIMARY KEY, m int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
        .await;
    assert_eq!(call.run("INSERT INTO t VALUES (1, 1), (2, 2)").await.row_count, 2);
    call.run("SAVEPOINT s").await;
    let error = call.query("INSERT INTO t VALUES (1)", &[]).await.unwrap_err();
    assert_eq!((error.code.as_str(), error.constraint.as_deref()), ("23505", Some("t_pkey")));
    call.run("ROLLBACK /* only */ WORK TO s").await;
    call.commit().await.unwrap();
    assert_eq!(call.value("SELECT 1").await, "25P02");

    for (statement, reason) in [("SELECT 1 / 0", "22012"), ("INSERT INTO t VALUES (4, 1)", "23505")]
    {
        let call = Call::begin(&pool).await;
        call.run("INSERT INTO t VALUES (3)").await;
        call.value(statement).await;
        let error = call.commit().await.unwrap_err();
        assert!(matches!(&error, CommitError::Refused(text) if text.contains(reason)), "{error:?}");
    }

    let call = Call::begin(&pool).await;
    call.run("INSERT INTO t VALUES (3)").await;
    call.0.roll_back();
    assert!(call.commit().await.is_err());
    assert_eq!(Call::begin(&pool).await.value("SELECT count(*) FROM t").await, "2");
}

/// The error of a failed commit reaches logs and dead letters. It doesn't go through the sandbox,
/// which would mask secrets, so it must not quote any value.
#[tokio::test]
async fn the_reason_for_a_failed_commit_quotes_no_value() {
    let role = Role::new().await;
    role.admin(
        "CREATE TABLE @role.t (value text); GRANT ALL ON @role.t TO @role;
         CREATE FUNCTION @role.fail() RETURNS trigger LANGUAGE plpgsql AS
            $$BEGIN RAISE '%', NEW.value USING ERRCODE = left(NEW.value, 5); END$$;
         CREATE CONSTRAINT TRIGGER fail AFTER INSERT ON @role.t INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION @role.fail()",
    )
    .await;
    let pool = role.pool(1);

    let insert = "INSERT INTO t VALUES ($1)";
    for (statement, code) in [("SELECT $1::int", "22P02"), (insert, "23514"), (insert, "40001")] {
        let call = Call::begin(&pool).await;
        let _ = call.query(statement, &[&format!("{code} secret")]).await;

        let error = format!("{:?}", call.commit().await);
        assert!(error.contains(code) && !error.contains("secret"), "{error}");
    }
}

#[tokio::test]
async fn no_statement_ends_the_transaction() {
    let role = Role::new().await;
    let call = Call::begin(&role.pool(1)).await;
    call.run("CREATE PROCEDURE p() LANGUAGE plpgsql AS 'BEGIN COMMIT; END'").await;
    let id = call.value("SELECT txid_current()").await;

    for (statement, code) in [
        ("COMMIT", "2D000"),
        ("eNd", "2D000"),
        ("abort", "2D000"),
        ("ROLLBACK", "2D000"),
        ("ROLLBACK WORK AND CHAIN", "2D000"),
        ("ROLLBACK -- TO s", "2D000"),
        ("ROLLBACK /* /* */ TO s */", "2D000"),
        ("COMMIT AND CHAIN", "2D000"),
        (" ;\x0c; /* a /* b */ c */ --d\rcommit;", "2D000"),
        ("/*/ */COMMIT", "2D000"),
        ("PREPARE/**/TRANSACTION'x'", "2D000"),
        ("BEGIN", "25001"),
        ("START TRANSACTION", "25001"),
        ("COPY pg_class TO STDOUT", "0A000"),
        ("LISTEN news", "0A000"),
        ("SELECT 1\0; COMMIT", "22021"),
    ] {
        assert_eq!(call.value(statement).await, code, "{statement}");
        assert_eq!(call.value("SELECT txid_current()").await, id, "{statement}");
    }

    call.run("SAVEPOINT s").await;
    for (statement, code) in
        [("SELECT 1; COMMIT", "42601"), ("DO 'BEGIN COMMIT; END'", "2D000"), ("CALL p()", "2D000")]
    {
        assert_eq!(call.value(statement).await, code, "{statement}");
        call.run("ROLLBACK TO s").await;
    }
    assert_eq!(call.value("SELECT txid_current()").await, id);
}

#[tokio::test]
async fn the_hosts_prepared_statements_cannot_end_a_transaction() {
    let role = Role::new().await;
    let pool = role.pool(1);
    Call::begin(&pool).await.commit().await.unwrap();

    let call = Call::begin(&pool).await;
    let ends = "SELECT name FROM pg_prepared_statements WHERE statement ~* $1";
    assert_eq!(call.query(ends, &["^(commit|rollback)"]).await.unwrap().rows.len(), 0);
}

#[tokio::test]
async fn whatever_the_server_sends_is_limited() {
    let role = Role::new().await;
    let pool = role.pool(1);
    let call = Call::begin(&pool).await;
    assert_eq!(call.run("SELECT generate_series(1, 100000)").await.rows.len(), 100_000);
    assert_eq!(call.value("SELECT repeat('x', 10000000)").await.len(), 10_000_000);
    let nulls =
        |rows| format!("SELECT {} FROM generate_series(1, {rows})", ["NULL"; 1000].join(","));
    assert_eq!(call.run(&nulls(280)).await.rows.len(), 280);
    let error = call.query("DO $$BEGIN RAISE '%', repeat('x', 99999); END$$", &[]).await;
    assert_eq!(error.unwrap_err().message.len(), 8192);
    drop(call);

    for statement in [
        "SELECT generate_series(1, 100001)",
        &nulls(300),
        "SELECT repeat('x', 11000000)",
        "SELECT repeat('x', 100000), generate_series(1, 2000000000)",
        "DO $$BEGIN RAISE '%', repeat('x', 11000000); END$$",
        "DO $$BEGIN LOOP RAISE INFO '%', repeat('x', 100000); END LOOP; END$$",
    ] {
        let call = Call::begin(&pool).await;
        assert_eq!(call.value(statement).await, "54000", "{statement}");
        assert!(matches!(call.commit().await, Err(CommitError::Refused(_))), "{statement}");
    }
}

#[tokio::test]
async fn a_call_that_a_schema_change_breaks_can_be_repeated_on_every_connection() {
    let role = Role::new().await;
    role.admin("CREATE TABLE @role.t AS SELECT 1 AS n; GRANT ALL ON @role.t TO @role").await;
    let pool = role.pool(2);
    let select = async |call: &Call| call.query("SELECT * FROM t WHERE n = $1", &["1"]).await;
    let select_on_both = async || {
        for call in [Call::begin(&pool).await, Call::begin(&pool).await] {
            select(&call).await.unwrap();
            call.commit().await.unwrap();
        }
    };
    select_on_both().await;

    role.admin("ALTER TABLE @role.t ADD m int; ALTER TABLE @role.t OWNER TO @role").await;
    let call = Call::begin(&pool).await;
    assert_eq!(select(&call).await.unwrap_err().code, "0A000");
    assert!(matches!(call.0.interruption(), Some(Interruption::Conflict(_))));
    drop(call);
    select_on_both().await;

    let call = Call::begin(&pool).await;
    call.run("ALTER TABLE t ADD k int").await;
    assert_eq!(select(&call).await.unwrap().columns.len(), 3);
}

#[tokio::test]
async fn a_deadlock_is_a_conflict() {
    let role = Role::new().await;
    role.admin("ALTER ROLE @role SET deadlock_timeout = '50ms'").await;
    let pool = role.pool(2);
    let (a, b) = (Call::begin(&pool).await, Call::begin(&pool).await);
    a.run("SELECT pg_advisory_xact_lock(1)").await;
    b.run("SELECT pg_advisory_xact_lock(2)").await;

    let finish = async |call: &Call, statement| {
        call.value(statement).await;
        call.commit().await
    };
    let results = tokio::join!(
        finish(&a, "SELECT pg_advisory_xact_lock(2)"),
        finish(&b, "SELECT pg_advisory_xact_lock(1)")
    );
    let ((Ok(()), Err(error)) | (Err(error), Ok(()))) = results else { panic!("{results:?}") };
    assert!(matches!(error, CommitError::Interrupted(Interruption::Conflict(_))), "{error:?}");
}
