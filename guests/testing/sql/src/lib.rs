//! Checks the SDK's SQL against a real database. Panics at the first difference, and otherwise
//! publishes "passed". Leaves the notes "kept" and "kept too".
//!
//! With the setting `REDIS_TLS_PORT`, it uses Redis instead.

mod redis;

use std::fmt::Debug;
use std::net::IpAddr;

use pumphouse_sdk::sql::{self, FromSql, Json, Text, ToSql};
use pumphouse_sdk::{Failure, Message, Outcome, publish};
use serde_json::json;

pumphouse_sdk::handler!(handle);

fn handle(message: Message) -> Result<Outcome, Failure> {
    if let Ok(port) = std::env::var("REDIS_TLS_PORT") {
        return redis::count_order(&message, port.parse()?);
    }

    numbers();
    other_types();
    arrays();
    mistakes();
    savepoints()?;

    publish("results", "passed")?;
    Ok(Outcome::ack())
}

/// Checks that the value is the same as the literal, in both directions.
#[track_caller]
fn same<T: ToSql + FromSql + Debug>(value: T, sql_type: &str, literal: &str) {
    let literal = format!("({literal})::{sql_type}");
    let statement = format!("SELECT {literal} AS read, {literal}::text, $1::{sql_type}::text");
    let row = sql::query_one(&statement, &[&value]).unwrap();

    // We compare the `Debug` texts, because NaN isn't equal to itself.
    assert_eq!(format!("{:?}", row.get::<T>("read").unwrap()), format!("{value:?}"));
    assert_eq!(row.get::<Option<String>>(1), row.get(2));
}

fn numbers() {
    same(i16::MIN, "smallint", "-32768");
    same(i32::MAX, "integer", "2147483647");
    same(i64::MIN, "bigint", "-9223372036854775808");
    same(u64::MAX, "numeric", "18446744073709551615");
    same(f32::MAX, "real", "3.4028235e38");
    same(0.1 + 0.2, "float8", "0.30000000000000004");
    same(5e-324, "float8", "5e-324");
    same(vec![f64::NAN, f64::NEG_INFINITY, -0.0], "float8[]", "'{NaN,-Infinity,-0}'");
}

fn other_types() {
    same(true, "boolean", "true");
    same(None::<i64>, "bigint", "NULL");
    same(Vec::<u8>::new(), "bytea", "''");
    same(vec![0_u8, b'\\', 0xff], "bytea", r"'\x005cff'");
    let text = sql::query_one("SELECT $1::text", &[&b"\\x00".to_vec()]).unwrap();
    assert_eq!(text.get::<String>(0).unwrap(), r"\x00");
    same(json!({ "a": [1, null, "\"é"] }), "jsonb", r#"'{"a": [1, null, "\"é"]}'"#);
    same(Json(vec![u64::MAX]), "json", "'[18446744073709551615]'");
    same(Text(IpAddr::from([10, 0, 0, 1])), "inet", "'10.0.0.1'");

    for (text, sql_type) in [
        ("", "text"),
        ("NULL", "text"),
        (" \"\\\n$1 漢🦀", "text"),
        ("12345678901234567890.123456789012345678900", "numeric"),
        ("2026-02-28 23:59:59.999999+00", "timestamptz"),
        ("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "uuid"),
    ] {
        same(text.to_owned(), sql_type, &format!("'{text}'"));
    }
}

fn arrays() {
    let text = |text: &str| Some(text.to_owned());
    same(
        vec![vec![None, text("NULL"), text("")], vec![text("\"a\\"), text("{b,é}"), text(" c'")]],
        "text[]",
        r#"ARRAY[[NULL, 'NULL', ''], ['"a\', '{b,é}', ' c''']]"#,
    );
    same(Vec::<i32>::new(), "integer[]", "'{}'");
    same(vec![true, false], "boolean[]", "ARRAY[true, false]");
    same(vec![Some(vec![0_u8, 0xff]), None], "bytea[]", r"ARRAY['\x00ff', NULL]");

    let row = sql::query_one("SELECT '[0:1]={7,8}'::int[], 2 = ANY($1)", &[&[1, 2]]).unwrap();
    assert_eq!((row.get(0), row.get(1)), (Ok(vec![7, 8]), Ok(true)));
}

fn mistakes() {
    let row = sql::query_one("SELECT 40000 AS large, NULL AS nothing", &[]).unwrap();
    for (error, text) in [
        (row.get::<i16>("large").err(), "\"large\": expected i16"),
        (row.get::<Vec<u8>>("large").err(), "expected bytea"),
        (row.get::<String>("nothing").err(), "use an `Option`"),
        (row.get::<String>("other").err(), "its columns are: large, nothing"),
        (sql::query_one("SELECT WHERE false", &[]).err(), "no row"),
        (sql::query_opt("VALUES (1), (2)", &[]).err(), "2 rows"),
    ] {
        assert!(error.as_ref().is_some_and(|error| error.message.contains(text)), "{error:?}");
    }
}

fn savepoints() -> Result<(), Failure> {
    let insert = |note: &str| sql::execute("INSERT INTO notes VALUES ($1)", &[&note]);
    assert_eq!(insert("kept")?, 1);

    let duplicate = sql::savepoint(|| {
        insert("undone")?;
        sql::savepoint(|| insert("undone too"))?;
        assert!(sql::savepoint(|| insert("kept")).is_err());
        insert("kept")
    });
    let error = duplicate.unwrap_err();
    assert_eq!((&*error.code, error.constraint.as_deref()), ("23505", Some("notes_pkey")));

    let ignored = sql::savepoint(|| Ok::<_, sql::Error>(insert("kept").is_ok()));
    assert_eq!(ignored.unwrap_err().code, "25P02");

    sql::savepoint(|| insert("kept too"))?;
    Ok(())
}
