"""Checks psycopg 3 and its pools against PostgreSQL. The test of psycopg2 covers what both drivers share."""

import asyncio
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import TestCase
from uuid import UUID

import psycopg
from psycopg import sql
from psycopg.rows import dict_row
from psycopg.types.json import Jsonb
from psycopg_pool import AsyncConnectionPool, ConnectionPool

raises = TestCase().assertRaisesRegex

URL = "postgresql://nobody:wrong@db.example.com/orders"
POOL = ConnectionPool(URL, open=True, configure=lambda db: db.execute("SET app.name = 'pool'; COMMIT"))
POOL.wait()

NEW_YEAR = datetime(2027, 1, 1, tzinfo=timezone.utc)
VALUES = [None, True, 2**40, 0.1, Decimal("1.50"), "é\\'", b"\0\xff", UUID(int=7), NEW_YEAR, timedelta(1), [1, None]]


def run():
    with psycopg.connect(URL) as db:
        db.execute("CREATE TABLE items (n int CONSTRAINT one_n UNIQUE)")
        for check in [values, cursors, transactions, refusals]:
            check(db)
    assert db.closed and db.info.dsn == "user=nobody host=db.example.com dbname=orders"

    # The count below shows that the first row is undone too.
    with psycopg.connect(URL, autocommit=True) as db, raises(psycopg.errors.UniqueViolation, "already exists"):
        db.cursor().executemany("INSERT INTO items VALUES (%s)", [[-1], [0]])

    assert asyncio.run(ask_asynchronously()) == (1,)
    with POOL.connection() as db:
        assert db.execute("SELECT current_setting('app.name'), count(*) FROM items").fetchone() == ("pool", 9)


def values(db):
    for value in VALUES:
        assert (found := db.execute("SELECT %s", [value]).fetchone()[0]) == value, (found, value)
    assert db.execute("SELECT %s", [Jsonb({"a": 1})]).fetchone() == ({"a": 1},)

    with db.transaction(force_rollback=True):
        db.execute("SET LOCAL TIME ZONE 'Asia/Tokyo'")
        assert db.execute("SELECT %s", [NEW_YEAR]).fetchone()[0].hour == 9
    assert db.execute(sql.SQL("SELECT {}, {}").format("\\'; --", b"AB")).fetchone() == ("\\'; --", b"AB")


def cursors(db):
    cursor = db.cursor(row_factory=dict_row)
    cursor.executemany("INSERT INTO items VALUES (%s)", [[n] for n in range(8)])
    assert cursor.rowcount == 8

    first_two = "SELECT n FROM items WHERE n < %s ORDER BY n"
    assert cursor.execute(first_two, [2], prepare=True).fetchall() == [{"n": 0}, {"n": 1}]
    assert list(cursor.stream(first_two, [2])) == [{"n": 0}, {"n": 1}]
    with db.cursor("on_server") as named:
        assert list(named.execute(first_two, [2])) == [(0,), (1,)]


def transactions(db):
    with db.transaction():
        db.execute("INSERT INTO items VALUES (8)")
        with raises(psycopg.errors.UniqueViolation, "already exists") as caught, db.transaction():
            db.execute("INSERT INTO items VALUES (9); INSERT INTO items VALUES (1)")
    assert (caught.exception.sqlstate, caught.exception.diag.constraint_name) == ("23505", "one_n")


def refusals(db):
    # The host would then find other statements in a script than the server.
    with raises(psycopg.NotSupportedError, "remove that setting"), db.transaction():
        db.execute("SELECT set_config('standard_conforming_strings', 'off', true)")
    with raises(psycopg.NotSupportedError, "binary=True"):
        db.execute("SELECT 1", binary=True)
    with raises(psycopg.NotSupportedError, "pipeline"):
        db.pipeline()
    with raises(psycopg.NotSupportedError, "COPY"), db.transaction(), db.cursor().copy("COPY items FROM STDIN"):
        pass


async def ask_asynchronously():
    async with AsyncConnectionPool(URL, open=False) as pool, pool.connection() as db:
        return await (await db.execute("SELECT %s", [1])).fetchone()
