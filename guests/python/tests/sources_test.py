"""Run in guests/python: python3 -B -m unittest tests.sources_test"""

import contextlib
import io
import tempfile
import unittest
from pathlib import Path

from build import BuildError, refusals, sources, sql


class Check(unittest.TestCase):
    def check(self, code: str, entry: str = "app.handler") -> str:
        """Returns the warnings for a project whose only bundled file has this code."""
        with tempfile.TemporaryDirectory() as name, contextlib.redirect_stderr(io.StringIO()) as warnings:
            project = Path(name)
            (project / "libraries").mkdir()
            for path in ["ignored.py", "six.py", "libraries/six.py"]:
                (project / path).touch()
            (project / "linked.py").symlink_to("ignored.py")
            (project / "app.py").write_text(f"{code}\ndef handler(event, context): pass")

            found = sources.scan(project, entry, set(), ["app.py"])
            refusals.check(found.imports)
            sources.check_left_out(found, project, project / "libraries")
            return warnings.getvalue()

    def test_each_imported_file_that_is_left_out_is_an_error(self):
        with self.assertRaisesRegex(BuildError, "app.py:1 needs ignored.py.*gitignore.*\n.*:2 needs linked.py.*a copy"):
            self.check("import ignored\nfrom linked import name")

    def test_an_optional_import_is_a_warning(self):
        self.assertIn("warning: app.py:1 needs ignored.py", self.check("try: import ignored\nexcept ImportError: pass"))

    def test_suppress_and_match_make_an_import_optional(self):
        for guard in ["with contextlib.suppress(ImportError):", "match mode:\n case 1:"]:
            self.assertIn("needs ignored.py", self.check(f"{guard} import ignored"))
        with self.assertRaises(BuildError):
            self.check("with warnings.catch_warnings(): import ignored")

    def test_a_client_of_a_broker_leads_to_the_guide(self):
        for name in ["pika", "kafka", "confluent_kafka"]:
            with self.assertRaisesRegex(BuildError, f"{name} is a broker.*subscription.*publish.*consumers.md"):
                self.check(f"import {name}")

    def test_a_library_can_replace_the_file(self):
        self.assertEqual(self.check("import six"), "")

    def test_each_unsupported_client_is_an_error(self):
        with self.assertRaisesRegex(
            BuildError, "app.py:1: pg8000 isn't supported.*psycopg2\nerror: app.py:3: aiomysql"
        ):
            self.check("from pg8000.native import Connection\nimport pg8000\nimport aiomysql")

    def test_a_client_that_may_never_be_needed_is_a_warning(self):
        warnings = self.check("try: import asyncpg\nexcept ImportError: pass\ndef send(): import aiomysql")
        self.assertRegex(warnings, "warning: app.py:1: asyncpg isn't supported.*\nwarning: app.py:3: aiomysql")

    def test_clients_that_only_need_a_socket_are_accepted(self):
        self.assertEqual(self.check("import mysql.connector, pymongo, pymysql, redis, smtplib"), "")

    def test_only_a_handler_that_imports_sql_gets_it(self):
        for line, is_needed in [
            ("from pumphouse import Ack, publish", False),
            ("from pumphouse import sql", True),
            ("from pumphouse.sql.errors import UniqueViolation", True),
        ]:
            with self.subTest(line), tempfile.TemporaryDirectory() as name:
                project = Path(name)
                (project / "pumphouse").mkdir()
                (project / "pumphouse/__init__.py").touch()
                (project / "app.py").write_text(f"{line}\ndef handler(event, context): pass")

                code = sources.scan(project, "app.handler", set(), ["app.py", "pumphouse/__init__.py"])
                self.assertEqual(sql.is_imported(code), is_needed)
                self.assertEqual(code.own_modules, {"app"})

    def test_sys_path_may_lead_to_a_module_in_a_subfolder(self):
        for line, expected in [
            ("", {"orders": False, "missing": False}),
            ("sys.path.append('model')", {"orders": True, "pymongo": True, "missing": False}),
        ]:
            with self.subTest(line), tempfile.TemporaryDirectory() as name:
                project = Path(name)
                (project / "model").mkdir()
                (project / "model/orders.py").write_text("import pymongo")
                (project / "app.py").write_text(f"{line}\nimport orders, missing\ndef handle(message): pass")

                code = sources.scan(project, "app.handle", set(), ["app.py", "model/orders.py"])
                self.assertEqual({it.package: it.is_optional for it in code.imports}, expected)

    def test_a_helper_named_handle_batch_is_not_the_entry(self):
        with tempfile.TemporaryDirectory() as name:
            project = Path(name)
            for code, function in [("def handler(event, context): ...", "handler"), ("", "handle_batch")]:
                (project / "app.py").write_text(f"def handle_batch(records): ...\n{code}")
                self.assertEqual(sources.scan(project, None, set(), ["app.py"]).function, function)

    def test_an_entry_needs_a_function(self):
        with self.assertRaisesRegex(BuildError, "write MODULE.FUNCTION, like app.handler"):
            self.check("", entry="app.py")
