"""Checks `pumphouse.sql` against PostgreSQL, in three calls to the same instance."""

import math
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from unittest import TestCase
from uuid import UUID

from pumphouse import PublishError, publish, sql

raises = TestCase().assertRaisesRegex

DB = sql.connect()
calls = 0

with raises(sql.InterfaceError, "while the handler is imported"):
    DB.execute("SELECT 1")
with raises(PublishError, "while the handler is imported"):
    publish("published", "too early")

INDIA = timezone(timedelta(hours=5, minutes=30))
VALUES = [
    *[True, False, 0, -(2**31), 2**31, -(2**63), 2**63 - 1, 0.1, 5e-324, -math.inf],
    *[Decimal("-12345678901234567890.1234567890"), Decimal("Infinity"), b"", bytes(range(256)), UUID(int=7)],
    *[date(1, 1, 1), time(23, 59, 59, 100), time(1, tzinfo=INDIA), datetime.max, datetime(1900, 1, 1, tzinfo=INDIA)],
    *[timedelta(0), timedelta(microseconds=-1), timedelta(400, 5, 120), {"a": [None, 2**80, 'ü"\\'], "b": {}}],
]
STRINGS = ["", "NULL", 'a"b\\', "{,}", " 🚰\n", "%s $1 '"]


def run():
    global calls
    calls += 1
    [first_call, second_call, third_call][calls - 1]()


def first_call():
    for check in [values, cursors, errors, transactions, settings, several_connections]:
        with sql.connect() as db:
            db.execute("DROP TABLE IF EXISTS numbers")
            db.execute("CREATE TABLE numbers (n int CONSTRAINT only_once UNIQUE)")
        with sql.connect() as db:
            check(db)

    DB.execute("DELETE FROM numbers")
    insert(DB, 1)  # without commit()

    publish("published", {"n": 1}, headers={"kind": "number"}, ordering_key="k")
    with raises(PublishError, "elsewhere"):
        publish("elsewhere", b"")


def second_call():
    DB.rollback()
    insert(DB, 2)
    DB.rollback()
    assert numbers(DB) == [1]
    insert(DB, 3)
    DB.commit()


def third_call():
    assert numbers(DB) == [1, 3]


def commit_and_fail():
    with sql.connect() as db:
        db.execute("DELETE FROM numbers")
        insert(db, 500)
    raise KeyError("on purpose")


def check_manual_transactions():
    """Runs after `commit_and_fail`, once the handler is configured to commit its own transactions."""
    work, status = sql.connect(), sql.connect(autocommit=True)
    with raises(sql.IntegrityError, ""):
        insert(status, 500)

    work.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
    insert(work, 1)
    with raises(sql.IntegrityError, ""), work.transaction():
        insert(work, 2)
        insert(work, 1)
    with raises(sql.NotSupportedError, "another connection"):
        insert(status, 3)
    work.commit()

    insert(work, 4)
    with raises(sql.IntegrityError, ""):
        insert(work, 1)
    with raises(sql.InternalError, "changes were rolled back"):
        work.commit()
    assert numbers(status) == [1, 500]
    raise KeyError("on purpose")


def insert(db, n):
    db.execute("INSERT INTO numbers VALUES (%s)", [n])


def numbers(db):
    return [n for (n,) in db.execute("SELECT n FROM numbers ORDER BY n")]


def values(db):
    def echo(value, cast=""):
        return db.execute(f"SELECT %s{cast}", [value]).fetchone()[0]

    for value in VALUES:
        assert (found := echo(value)) == value and type(found) is type(value), (found, value)
        assert (found := echo([[value], [None]])) == [[value], [None]], (found, value)
    assert [echo(text) for text in STRINGS] == STRINGS
    assert echo([*STRINGS, None], "::text[]") == [*STRINGS, None]

    assert echo(None) is None and math.isnan(echo(math.nan)) and echo(10**30) == 10**30
    assert echo([], "::int[]") == [] and echo([1, 2**40]) == [1, 2**40] and echo([1, 0.5]) == [1, 0.5]
    assert echo(sql.Jsonb([1, "a"])) == [1, "a"] and echo(sql.Json("a")) == "a"
    assert echo("[0:1]={1,2}", "::int[]") == [1, 2] and echo("[1,3)", "::int4range") == "[1,3)"
    assert echo("1 year -2 days -25:00:00.5", "::interval") == timedelta(363, hours=-25, seconds=-0.5)

    for text, cast in [("infinity", "::timestamp"), ("0044-03-15 BC", "::date"), ("24:00", "::time")]:
        with raises(sql.DataError, "cast it to text"):
            echo(text, cast)


def cursors(db):
    with db.cursor() as cursor:
        cursor.executemany("INSERT INTO numbers VALUES (%(n)s), (-%(n)s)", [{"n": 1}, {"n": 2}])
        assert (cursor.rowcount, cursor.description) == (4, None)

        cursor.execute("SELECT n, n %% 2 = 0 AS even FROM numbers WHERE n = ANY(%s) ORDER BY n", [[-2, -1, 1, 2]])
        assert cursor.description[0][:2] == ("n", sql.NUMBER) and cursor.rowcount == 4
        assert (cursor.fetchone(), cursor.fetchmany(2)) == ((-2, True), [(-1, False), (1, False)])
        assert (cursor.fetchall(), cursor.fetchone()) == ([(2, True)], None)
    assert db.cursor(row_factory=sql.dict_row).execute("SELECT '%' AS sign").fetchall() == [{"sign": "%"}]


def errors(db):
    insert(db, 1)
    with raises(sql.IntegrityError, "already exists") as caught:
        insert(db, 1)
    error = caught.exception
    assert (type(error), error.pgcode, error.diag.constraint_name) == (sql.errors.UniqueViolation, "23505", "only_once")

    with raises(sql.InternalError, "roll it back"):
        numbers(db)
    with raises(sql.InternalError, "changes were rolled back"):
        db.commit()
    assert numbers(db) == []


def transactions(db):
    with db.transaction():
        insert(db, 1)
        with raises(sql.IntegrityError, ""), db.transaction():
            insert(db, 2)
            insert(db, 1)
    for step in ["BEGIN", 3, "rollback;", "START TRANSACTION", 4, "SAVEPOINT a", 5, "ROLLBACK TO A", "/* */ COMMIT", 6]:
        insert(db, step) if isinstance(step, int) else db.execute(step)
    db.close()

    with raises(KeyError, ""), sql.connect() as db:
        insert(db, 7)
        raise KeyError

    db = sql.connect(autocommit=True)
    with raises(sql.IntegrityError, ""):
        insert(db, 1)
    for n in range(10, 80):  # enough to release savepoints
        insert(db, n)
    db.rollback()
    assert numbers(db) == [1, 4, *range(10, 80)]


def settings(db):
    def show(name):
        return db.execute("SELECT current_setting(%s)", [name]).fetchone()[0]

    db.execute("SET app.a = 1")
    db.execute("/* */ SET LOCAL app.a = 2")
    db.execute("SELECT set_config('app.a', %s, true);", ["3"])
    db.execute("SET LOCAL app.b = 4")
    db.execute("SET app.b = 5")
    assert show("app.a") == "3"
    db.commit()
    assert (show("app.a"), show("app.b")) == ("1", "5")


def several_connections(reader):
    numbers(reader)
    with sql.connect() as writer:
        insert(writer, 1)
    with raises(sql.DataError, "division by zero"):
        reader.execute("SELECT 1 / 0")
    reader.rollback()
    assert numbers(reader) == [1]
