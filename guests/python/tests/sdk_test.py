"""Tests the parts of the package `pumphouse` that need no server. The tests in tests/libraries cover the rest.

Run in guests/python: python3 -B -m unittest tests.sdk_test
"""

import unittest
from datetime import timedelta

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
