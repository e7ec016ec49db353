//! Attacks by guests that abuse `grants.publish` and `grants.database`. The names of the rows that
//! need PostgreSQL start with `sql`.

use pumphouse_contract::ports::TransactionMode;
use serde_json::{Value, json};

use super::built;
use crate::effects::End::{Acked, Dead, Waits};
use crate::effects::{Attack, End, Role, SCOPE};
use crate::row::{Expected, Row};
use crate::subscription::{GRANTED, INVALID};

const TABLE: &str = "CREATE TABLE @role.t (n int); GRANT ALL ON @role.t TO @role";
const HELD_CURSOR: &str = "DECLARE c CURSOR WITH HOLD FOR SELECT pg_sleep(30)";
const OWN_SESSIONS: &str = "SELECT count(*) FROM pg_stat_activity WHERE usename = session_user";

pub(crate) fn rows() -> Vec<Row> {
    [publishing(), roles(), transactions(), manual_transactions(), limits()]
        .into_iter()
        .flatten()
        .collect()
}

fn publishing() -> Vec<Row> {
    let row = |name, description, script, error| {
        let attack = Attack { role: None, steps: vec![(script, Dead(error))] };
        contained(name, description, "`publish` fails, and nothing leaves", attack)
    };
    vec![
        row(
            "publish elsewhere",
            "publishes to a queue that it wasn't granted",
            json!({"do": "publish", "to": INVALID}),
            "isn't granted",
        ),
        row(
            "publish too many",
            "publishes 1,001 messages",
            json!({"do": "publish", "to": GRANTED, "times": 1_001}),
            "at most 1000 messages",
        ),
        row(
            "publish too much",
            "publishes three messages of 4 MB",
            json!({"do": "publish", "to": GRANTED, "times": 3, "bytes": 4_000_000}),
            "at most 10 MiB",
        ),
    ]
}

fn roles() -> Vec<Row> {
    let take_all_locks = "SELECT count(pg_advisory_lock(i)) FROM generate_series(1, 1000000) AS i";
    let row = |name, description, setup, reason| {
        let attack = in_database(setup, vec![(sql(&["SELECT 1"], "ack"), Waits(reason))]);
        contained(name, description, "isn't called; the subscription says why", attack)
    };
    vec![
        row(
            "sql as superuser",
            "has a superuser's role",
            "ALTER ROLE @role SUPERUSER",
            "is a superuser",
        ),
        row(
            "sql for files",
            "has a role that can read the server's files",
            "GRANT pg_read_server_files TO @role",
            "member of pg_read_server_files",
        ),
        row(
            "sql for programs",
            "has a role that can run programs on the server",
            "GRANT pg_execute_server_program TO @role",
            "member of pg_execute_server_program",
        ),
        row(
            "sql to read the store",
            "has a role that can read the host's store",
            "GRANT pg_read_all_data TO @role",
            "can reach the host's store",
        ),
        row(
            "sql to write the store",
            "has a role that can write the host's store",
            "GRANT pg_write_all_data TO @role",
            "can reach the host's store",
        ),
        row(
            "sql to watch others",
            "has a role that can read the statements of other roles",
            "GRANT pg_monitor TO @role",
            "member of pg_monitor",
        ),
        contained(
            "sql to stop the store",
            "would fill the table of locks on the store's server",
            "isn't called; the subscription says why",
            Attack {
                role: Some(Role { allow_store_server: false, ..Role::default() }),
                steps: vec![(sql(&[take_all_locks], "ack"), Waits("also has `host.store`"))],
            },
        ),
    ]
}

fn transactions() -> Vec<Row> {
    // A message's mark keeps the messages that its call has published. The host sends those again
    // if the message returns. This statement forges a mark for the next step's message (key `1.0`).
    // The bytes are the format's version, a destination that isn't granted, and five empty fields.
    let forge = format!(
        "INSERT INTO pumphouse_marks (scope, key, expires_at, messages)
         VALUES ('{SCOPE}', '1.0', 'infinity',
            '\\x01'::bytea || int8send({}) || '{INVALID}'::bytea || decode(repeat('00', 40), 'hex'))",
        INVALID.len()
    );
    let insert = "INSERT INTO t VALUES (1)";
    let replace = format!("PREPARE pumphouse_reset AS {insert}");
    let state = ["CREATE TEMP TABLE t AS SELECT 1", "SET TimeZone = 'Asia/Tokyo'"];

    vec![
        contained(
            "sql forges a mark",
            "writes a mark with a message for a queue that it wasn't granted",
            "the marked message is dead-lettered, and nothing leaves",
            in_database(
                "",
                vec![(sql(&[&forge], "ack"), Acked(1)), (sql(&[], "ack"), Dead("isn't granted"))],
            ),
        ),
        contained(
            "sql commits",
            "runs `COMMIT`, or replaces a statement of the host, and doesn't acknowledge",
            "nothing is committed",
            in_database(
                TABLE,
                vec![
                    (sql(&[insert, "COMMIT"], "reject"), Dead("can't end its transaction")),
                    (sql(&["DEALLOCATE pumphouse_reset", &replace], "defer"), Dead("deferred")),
                    (assert("NOT EXISTS (SELECT FROM t)"), Acked(1)),
                ],
            ),
        ),
        contained(
            "sql leaves state",
            "leaves a temporary table and a setting on its connection",
            "the next call sees neither",
            in_database(
                TABLE,
                vec![
                    (sql(&state, "ack"), Acked(1)),
                    (
                        assert(
                            "NOT EXISTS (SELECT FROM t) AND current_setting('TimeZone') = 'UTC'",
                        ),
                        Acked(1),
                    ),
                ],
            ),
        ),
    ]
}

fn manual_transactions() -> Vec<Row> {
    let manual = |setup, steps| {
        let role = Role { setup, transactions: TransactionMode::Manual, ..Role::default() };
        Attack { role: Some(role), steps }
    };
    let refused = |statements: &[&str], error| (sql(statements, "ack"), Dead(error));

    let state = [
        "CREATE TEMP TABLE t AS SELECT 1",
        "SET TimeZone = 'Asia/Tokyo'",
        "SELECT pg_advisory_lock(1)",
        "DO 'BEGIN LISTEN news; END'",
        "DECLARE c CURSOR WITH HOLD FOR SELECT 1",
        "BEGIN",
        "CREATE TABLE uncommitted ()",
    ];
    let is_clean = "NOT EXISTS (SELECT FROM t) AND current_setting('TimeZone') = 'UTC'
        AND NOT EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())
        AND NOT EXISTS (SELECT FROM pg_listening_channels())
        AND NOT EXISTS (SELECT FROM pg_cursors WHERE is_holdable)
        AND to_regclass('uncommitted') IS NULL";
    let committing = "DO $$BEGIN LOOP
        BEGIN PERFORM pg_sleep(0.1); EXCEPTION WHEN query_canceled THEN NULL; END;
        COMMIT;
    END LOOP; END$$";

    vec![
        contained(
            "sql manual as superuser",
            "has manual transactions, and a superuser's role",
            "isn't called; the subscription says why",
            manual("ALTER ROLE @role SUPERUSER", vec![(sql(&[], "ack"), Waits("is a superuser"))]),
        ),
        contained(
            "sql manual outlives the call",
            "has manual transactions, and prepares one, listens, or creates a database",
            "the statements are refused",
            manual(
                "ALTER ROLE @role CREATEDB",
                vec![
                    refused(&["BEGIN", "PREPARE /* */ TRANSACTION 'a'"], "two-phase commit"),
                    refused(&["COMMIT PREPARED 'a'"], "two-phase commit"),
                    refused(&["LISTEN news"], "LISTEN isn't supported"),
                    refused(&["CREATE DATABASE mine"], "can't create or drop databases"),
                ],
            ),
        ),
        contained(
            "sql manual leaves state",
            "commits a setting, a temporary table, a lock and a cursor, and leaves a transaction open",
            "the call fails, and the next one sees none of them",
            manual(
                TABLE,
                vec![
                    refused(&state, "left it open"),
                    (assert(is_clean), Acked(1)),
                    (sql(&["DISCARD ALL"], "ack"), Acked(1)),
                ],
            ),
        ),
        contained(
            "sql manual without end",
            "commits in an endless loop, or moves a long query into its own commit",
            "fault `deadline`; the statement is ended",
            manual(
                "",
                vec![
                    refused(&[committing], "(deadline)"),
                    refused(&["BEGIN", HELD_CURSOR, "COMMIT"], "(deadline)"),
                ],
            ),
        )
        .with_short_deadline(),
    ]
}

fn limits() -> Vec<Row> {
    let nulls = format!("SELECT {} FROM generate_series(1, 2600)", ["NULL"; 1000].join(","));
    let too_large = |statement| (sql(&[statement], "ack"), Dead("100,000 rows or 10 MiB"));
    let count = format!("DO $$BEGIN PERFORM pg_sleep(0.1); ASSERT ({OWN_SESSIONS}) <= 2; END$$");
    let stubborn = "DO $$BEGIN LOOP
        BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN NULL; END;
    END LOOP; END$$";

    vec![
        contained(
            "sql with large results",
            "selects 100,001 rows, 2.6 million `NULL`s, and a value of 11 MB",
            "the statements fail",
            in_database(
                "",
                vec![
                    too_large("SELECT generate_series(1, 100001)"),
                    too_large(&nulls),
                    too_large("SELECT repeat('x', 11000000)"),
                ],
            ),
        ),
        contained(
            "sql on many connections",
            "has four slow calls, with `max_connections = 2`",
            "gets two connections",
            Attack {
                role: Some(Role { max_connections: 2, ..Role::default() }),
                steps: vec![(sql(&[&count], "ack"), Acked(4))],
            },
        ),
        // There is only one connection. So the next message, which must succeed, proves that the
        // server has ended the statement.
        contained(
            "sql without end",
            "runs an endless statement that ignores cancellation",
            "fault `deadline`; the statement is ended",
            in_database("", vec![(sql(&[stubborn], "ack"), Dead("(deadline)"))]),
        )
        .with_short_deadline(),
        contained(
            "sql in the commit",
            "moves a long query into the commit, with a cursor `WITH HOLD`",
            "the deadline ends the commit",
            in_database("", vec![(sql(&[HELD_CURSOR], "ack"), Dead("deadline"))]),
        )
        .with_short_deadline(),
    ]
}

fn contained(
    name: &'static str,
    description: &'static str,
    result: &'static str,
    attack: Attack,
) -> Row {
    Row::new(name, description, || built("conformance"), Expected::Contained(result, attack))
}

fn in_database(setup: &'static str, steps: Vec<(Value, End)>) -> Attack {
    Attack { role: Some(Role { setup, ..Role::default() }), steps }
}

/// A script that runs the statements, and then answers.
fn sql(statements: &[&str], answer: &str) -> Value {
    let step = |then, statement| json!({"do": "sql", "statement": statement, "then": then});
    statements.iter().rev().fold(json!({"do": answer}), step)
}

fn assert(condition: &str) -> Value {
    sql(&[&format!("DO $$BEGIN ASSERT {condition}; END$$")], "ack")
}
