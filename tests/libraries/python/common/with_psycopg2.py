"""Checks psycopg2 against PostgreSQL, in two calls to the same instance.

requirements.txt doesn't list psycopg2, so this also checks that the build provides it.
"""

from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from unittest import TestCase
from uuid import UUID

import psycopg2
import psycopg2.pool
from psycopg2 import errorcodes, errors, extensions, extras, sql

raises = TestCase().assertRaisesRegex

ADDRESS = {"host": "db.example.com", "password": "it's wrong", "options": "-c statement_timeout=1min"}
DB = psycopg2.connect(**ADDRESS)
calls = 0

VALUES = [
    *[None, True, -(2**63), float("-inf"), Decimal("-1.50"), date(1, 1, 1), time(1, tzinfo=timezone.utc), datetime.max],
    *[timedelta(microseconds=-1), [[None], [-1]], ["NULL", None, "\\"]],
]
#: Each tries to end its literal or its statement.
ATTACKS = ["'; SELECT 1 --", "\\'; SELECT 1 --", "あ\\'; SELECT 1 --", "$$;/*", "%s"]


def run():
    global calls
    calls += 1
    [first_call, second_call][calls - 1]()


def first_call():
    for check in [values, quoting, scripts, cursors, helpers, failures, transactions, settings, refusals]:
        with DB, DB.cursor() as cursor:
            cursor.execute("DROP TABLE IF EXISTS items; CREATE TABLE items (n int CONSTRAINT one_n UNIQUE, note jsonb)")
        check(DB.cursor())
        DB.rollback()

    DB.cursor().execute("SET app.kept = 1; SAVEPOINT a; SET app.kept = 2; ROLLBACK TO a")
    DB.commit()
    with DB:
        ask(DB.cursor(), "set_config('app.also_kept', %s, false)", "4")
    DB.cursor().execute("SET app.kept = 3")
    DB.rollback()
    DB.cursor().execute("INSERT INTO items VALUES (1)")
    DB.commit()
    numbers(DB.cursor())  # without commit()


def second_call():
    assert not DB.closed and DB.status == extensions.STATUS_READY
    cursor = DB.cursor()
    assert ask(cursor, "current_setting('app.kept') || current_setting('statement_timeout')") == "11min"
    assert ask(cursor, "current_setting('app.also_kept')") == "4"
    cursor.execute("INSERT INTO items VALUES (2)")
    DB.rollback()
    assert numbers(cursor) == [1]


def check_manual_transactions():
    strict = psycopg2.connect(options="-c default_transaction_isolation=serializable")
    with strict:
        assert ask(strict.cursor(), "current_setting('transaction_isolation')") == "serializable"


def ask(cursor, expression: str, *values):
    cursor.execute(f"SELECT {expression}", values)
    return cursor.fetchone()[0]


def numbers(cursor) -> list[int]:
    return ask(cursor, "array(SELECT n FROM items ORDER BY n)")


def values(cursor):
    for value in VALUES:
        assert (found := ask(cursor, "%s", value)) == value and type(found) is type(value), (found, value)
    assert ask(cursor, "2 IN %s", (1, 2)) and ask(cursor, "interval %s", "1 day") == timedelta(1)
    assert ask(cursor, "1-%s", -1) == 2 and ask(cursor, "%s::int[]", []) == [] and ask(cursor, "'%%'") == "%"
    assert ask(cursor, "'infinity'::date") == date.max

    found = ask(cursor, "%s", bytes(range(256)))
    assert type(found) is memoryview and bytes(found) == bytes(range(256))

    token = UUID(int=7)
    assert ask(cursor, "%s::uuid", str(token)) == str(token)
    extras.register_uuid(conn_or_curs=cursor)
    assert ask(cursor, "%s", [token]) == [token]

    with raises(psycopg2.ProgrammingError, "can't adapt type 'dict'"):
        ask(cursor, "%s", {})
    with raises(TypeError, "2 parameters"):
        ask(cursor, "%s", 1, 2)


def quoting(cursor):
    for name, value in [("standard_conforming_strings", "off"), ("client_encoding", "SJIS")]:
        with raises(psycopg2.NotSupportedError, f"can't change {name}"):
            cursor.execute(f"SET {name} = {value}")

        # The host can't refuse a change with a computed name, so quoting must stay safe even then.
        ask(cursor, "set_config(lower(%s), %s, true)", name, value)
        for text in ATTACKS:
            assert bytes(ask(cursor, "convert_to(%s, 'UTF8')", text)) == text.encode(), (name, text)
        assert bytes(ask(cursor, "%s", b"AB")) == b"AB"


def scripts(cursor):
    cursor.execute(
        r"""
        CREATE FUNCTION two() RETURNS int BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 2 END; END; -- it's one;
        /* ; /* ; */ ' */ SELECT two(), ';', E'\';', $a$;$$;$a$ AS ";";
        """
    )
    assert cursor.fetchall() == [(2, ";", "';", ";$$;")]
    DB.rollback()

    DB.autocommit = True
    with raises(errors.DivisionByZero, ""):
        cursor.execute("INSERT INTO items VALUES (1); COMMIT; INSERT INTO items VALUES (2); SELECT 1 / 0")
    assert numbers(cursor) == [1]
    DB.autocommit = False


def cursors(cursor):
    cursor.executemany("INSERT INTO items VALUES (%(n)s)", [{"n": n} for n in range(4)])
    assert (cursor.rowcount, cursor.statusmessage) == (4, "INSERT 0 1")

    kinds = {
        extras.DictCursor: lambda n: [n],
        extras.RealDictCursor: lambda n: {"n": n},
        extras.NamedTupleCursor: lambda n: (n,),
    }
    for kind, row in kinds.items():
        with DB.cursor(cursor_factory=kind) as rows:
            rows.execute("SELECT n FROM items ORDER BY n")
            assert [rows.fetchone(), *rows.fetchmany(2), *rows] == [row(n) for n in range(4)], kind
        assert rows.closed


def helpers(cursor):
    insert = sql.SQL("INSERT INTO {} VALUES %s RETURNING n + {}").format(sql.Identifier("items"), sql.Literal(10))
    assert extras.execute_values(cursor, insert, [(1,), (2,), (3,)], page_size=2, fetch=True) == [(11,), (12,), (13,)]

    notes = [(extras.Json({"text": text}), n) for n, text in enumerate(ATTACKS[:3], 1)]
    extras.execute_batch(cursor, "UPDATE items SET note = %s WHERE n = %s", notes)
    assert ask(cursor, "array(SELECT note FROM items ORDER BY n)") == [{"text": text} for text in ATTACKS[:3]]
    assert cursor.mogrify("%s, %s", ["é'", date(2026, 1, 2)]).decode() == "'é''', '2026-01-02'::date"


def failures(cursor):
    with raises(errors.UniqueViolation, r"DETAIL:  Key \(n\)=\(1\)") as caught:
        cursor.execute("INSERT INTO items VALUES (1), (1)")
    error = caught.exception
    assert isinstance(error, psycopg2.IntegrityError)
    assert (error.pgcode, error.diag.constraint_name) == (errorcodes.UNIQUE_VIOLATION, "one_n")

    assert DB.info.transaction_status == extensions.TRANSACTION_STATUS_INERROR
    with raises(errors.InFailedSqlTransaction, ""):
        numbers(cursor)


def transactions(cursor):
    pool = psycopg2.pool.ThreadedConnectionPool(1, 2, **ADDRESS)
    other = pool.getconn()
    with other:
        other.cursor().execute("INSERT INTO items VALUES (1)")
    with raises(KeyError, ""), other:
        other.cursor().execute("INSERT INTO items VALUES (2)")
        raise KeyError
    other.cursor().execute("INSERT INTO items VALUES (3)")
    pool.putconn(other)
    assert numbers(cursor) == [1] and not other.closed

    pool.closeall()
    with raises(psycopg2.InterfaceError, "closed"):
        other.cursor()


def settings(cursor):
    for statement in ["SET LOCAL statement_timeout = 9000", "SET statement_timeout = 9000; RESET statement_timeout"]:
        with DB:
            cursor.execute(statement)
        assert ask(cursor, "current_setting('statement_timeout')") == "1min", statement

    other = psycopg2.connect("postgresql://db.example.com/orders")
    with other:
        other.cursor().execute("SET SCHEMA 'archive'")
    assert numbers(cursor) == []
    assert ask(other.cursor(), "current_setting('search_path') || current_setting('statement_timeout')") == "archive0"
    other.close()

    with raises(psycopg2.NotSupportedError, "default_transaction_isolation"):
        cursor.execute("SET default_transaction_isolation = serializable")


def refusals(cursor):
    with raises(psycopg2.NotSupportedError, "execute_values"):
        cursor.copy_expert("COPY items FROM STDIN", None)

    strict = psycopg2.connect(**ADDRESS)
    strict.set_session(extensions.ISOLATION_LEVEL_SERIALIZABLE)
    with raises(psycopg2.NotSupportedError, "serializable"):
        numbers(strict.cursor())
