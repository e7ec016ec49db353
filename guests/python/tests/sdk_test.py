"""Tests the parts of the package `pumphouse` that need no server. The tests in tests/libraries cover the rest.

Run in guests/python: python3 -B -m unittest tests.sdk_test
"""

import random
import sqlite3
import unittest
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import patch

import pumphouse
from pumphouse import Published, publish, published_for_test, sql


class InPlainPython(unittest.TestCase):
    def test_published_messages_are_listed(self):
        self.addCleanup(published_for_test.clear)
        publish("events", {"a": [1]}, headers={"kind": "x"}, ordering_key="k", delay=timedelta(seconds=2))
        publish("events", "ä", headers=[("a", "b")], delay=0.5)

        json = Published("events", b'{"a":[1]}', [("kind", "x")], "application/json", "k", 2000)
        self.assertEqual(published_for_test, [json, Published("events", "ä".encode(), [("a", "b")], delay=1)])

    def test_a_message_that_the_host_could_not_read_is_refused(self):
        for wrong in [{"body": 1}, {"headers": {"a": 1}}, {"ordering_key": "\ud800"}, {"delay": -1}]:
            with self.subTest(wrong), self.assertRaises((TypeError, ValueError)):
                publish(**{"destination": "events", "body": "", **wrong})

    def test_statements_are_listed_and_get_prepared_results(self):
        self.addCleanup(sql.statements_for_test.clear)
        sql.results_for_test += [[{"n": 1}], sql.errors.UniqueViolation()]

        with sql.connect() as db, db.transaction():
            self.assertEqual(db.execute("SELECT %s", [1]).fetchall(), [(1,)])
            self.assertRaises(sql.IntegrityError, db.execute, "INSERT")
        self.assertEqual(sql.statements_for_test, [("SELECT %s", [1]), ("INSERT", None)])

    def test_wrong_parameters_are_explained(self):
        for statement, values, text in [
            ("%s %s", [1], "2 placeholders"),
            ("%(a)s", {"b": 1}, "parameter 'a'"),
            ("%s %(a)s", {"a": 1}, "either"),
            ("LIKE 'a%'", [], "%% for a percent sign"),
            ("%s", "a", "must be a list"),
            ("IN %s", [(1, 2)], "ANY"),
            ("%s", [[1, "a"]], "same type"),
            ("%s", ["\ud800"], "Unicode"),
        ]:
            with self.subTest(statement), self.assertRaisesRegex((sql.Error, TypeError), text):
                sql.connect().execute(statement, values)


class Host:
    """Records statements, and runs them in SQLite, whose savepoints work like PostgreSQL's."""

    is_test, is_in_call, savepoints = False, True, None

    def __init__(self):
        self.statements = []
        self.reported_commits = 0
        self.database = sqlite3.connect(":memory:", isolation_level=None)
        self.database.executescript("CREATE TABLE t (n); BEGIN")

    def query(self, statement, parameters):
        self.statements.append(statement.split()[0])
        self.database.execute(statement)
        return SimpleNamespace(command=self.statements[-1], columns=[], row_count=0), None

    def transaction_status(self) -> str:
        return "PER_CALL"

    def report_commit(self):
        self.reported_commits += 1

    def numbers(self) -> set[int]:
        return {n for (n,) in self.database.execute("SELECT n FROM t")}


class ManualHost(Host):
    def __init__(self):
        super().__init__()
        self.database.commit()

    def transaction_status(self) -> str:
        return "OPEN" if self.database.in_transaction else "IDLE"


class Transactions(unittest.TestCase):
    def start_call(self, kind=Host) -> Host:
        host = kind()
        self.addCleanup(host.database.close)
        self.addCleanup(patch.stopall)
        return patch.object(pumphouse, "_host", host).start()

    def test_only_a_transaction_with_statements_costs_round_trips(self):
        host, db = self.start_call(), sql.connect()
        for statement in "ROLLBACK,BEGIN,COMMIT,SELECT 1,ROLLBACK,SAVEPOINT a,SELECT 2,RELEASE a,COMMIT,ROLLBACK".split(
            ","
        ):
            db.execute(statement)
        self.assertEqual(host.statements, ["SAVEPOINT", "SELECT", "ROLLBACK", "SELECT"])

    def test_only_a_commit_with_changes_is_reported(self):
        host, db = self.start_call(), sql.connect()
        for statement in ["SELECT 1", "COMMIT", "INSERT INTO t VALUES (1)", "ROLLBACK", "INSERT INTO t VALUES (2)"]:
            db.execute(statement)
        self.assertEqual(host.reported_commits, 0)

        db.commit()
        sql.connect(autocommit=True).execute("INSERT INTO t VALUES (3)")
        self.assertEqual(host.reported_commits, 2)

    def test_a_manual_transaction_belongs_to_one_connection(self):
        host, work, status = self.start_call(ManualHost), sql.connect(), sql.connect(autocommit=True)
        status.execute("INSERT INTO t VALUES (1)")
        work.execute("INSERT INTO t VALUES (2)")
        self.assertRaisesRegex(sql.NotSupportedError, "another connection", status.execute, "INSERT INTO t VALUES (3)")
        status.commit()
        work.rollback()

        status.execute("BEGIN")
        self.assertRaises(sql.NotSupportedError, work.execute, "SELECT 1")
        work.close()
        status.commit()
        self.assertEqual(host.statements, ["INSERT", "BEGIN", "INSERT", "ROLLBACK", "BEGIN", "COMMIT"])

    def test_a_manual_commit_after_a_failed_statement_raises_only_if_it_loses_changes(self):
        host, db = self.start_call(ManualHost), sql.connect()

        def commit_with(error):
            with patch.object(host, "query", side_effect=error):
                db.execute("COMMIT")

        db.execute("SELECT 1")
        commit_with(sql.errors.InFailedSqlTransaction)
        self.assertRaises(sql.OperationalError, commit_with, sql.OperationalError)

        db.execute("INSERT INTO t VALUES (1)")
        self.assertRaisesRegex(sql.InternalError, "rolled back", commit_with, sql.errors.InFailedSqlTransaction)

    def test_a_dropped_connection_blocks_others_only_if_it_has_changes(self):
        self.start_call(ManualHost)
        sql.connect().execute("SELECT 1")
        sql.connect().execute("INSERT INTO t VALUES (1)")
        self.assertRaises(sql.NotSupportedError, sql.connect().execute, "SELECT 1")

    def test_another_isolation_level_is_refused(self):
        self.start_call()
        sql.connect().execute("BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE")
        self.assertRaises(sql.NotSupportedError, sql.connect().execute, "BEGIN ISOLATION LEVEL SERIALIZABLE")

    def test_a_long_loop_keeps_few_savepoints(self):
        host, db = self.start_call(), sql.connect()
        db.execute("INSERT INTO t VALUES (-1)")
        for n in range(500):
            with db.transaction():
                db.execute(f"INSERT INTO t VALUES ({n})")
        self.assertLessEqual(len(host.savepoints.segments), 32)

        db.rollback()
        self.assertEqual(host.numbers(), set())

    @patch("pumphouse.sql.savepoints.RELEASE_BATCH", 3)
    def test_a_rollback_undoes_exactly_its_own_changes_or_fails_the_call(self):
        for seed in range(300):
            with self.subTest(seed=seed):
                self.run_random_call(random.Random(seed))

    def run_random_call(self, generator: random.Random):
        host, expected = self.start_call(), set()
        # Each INSERT adds the number of its step. For each connection, we keep sets of its uncommitted numbers: first
        # those from the start of its transaction, and then those after each of its savepoints.
        pending = {sql.connect(): [set()] for _ in range(generator.randint(1, 3))}

        for n in range(60):
            db, scopes = generator.choice(list(pending.items()))
            steps = [f"INSERT INTO t VALUES ({n})", "SELECT 1", "COMMIT", "ROLLBACK", "SAVEPOINT a"]
            step = generator.choice(steps + ["RELEASE a", "ROLLBACK TO a"] * (len(scopes) > 1))
            undone = {"ROLLBACK": set().union(*scopes), "ROLLBACK TO a": scopes[-1]}.get(step, set())

            # The rollback must be refused if it would also undo a later insert of another connection.
            if undone and max(expected - undone, default=-1) > min(undone):
                self.assertRaisesRegex(sql.NotSupportedError, "another connection", db.execute, step)
                self.assertIsNotNone(host.savepoints.error)
                return
            db.execute(step)

            expected -= undone
            match step.split():
                case ["INSERT", *_]:
                    expected.add(n)
                    scopes[-1].add(n)
                case ["COMMIT" | "ROLLBACK"]:
                    scopes[:] = [set()]
                case ["SAVEPOINT", _]:
                    scopes.append(set())
                case ["RELEASE", _]:
                    scopes[-2].update(scopes.pop())
                case ["ROLLBACK", "TO", _]:
                    scopes[-1] = set()
            self.assertEqual(host.numbers(), expected)
