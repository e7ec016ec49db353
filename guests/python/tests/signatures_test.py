"""Run in guests/python: python3 -B -m unittest tests.signatures_test"""

import tempfile
import unittest
from pathlib import Path

from build import BuildError, sources, steps

DECORATED = "import flask, functions_framework\n@functions_framework.cloud_event\ndef job(event): pass\n"


def scan(code: str, entry: str | None) -> sources.Code:
    with tempfile.TemporaryDirectory() as project:
        Path(project, "main.py").write_text(code)
        return sources.scan(Path(project), entry, set(), ["main.py"])


class EntryPoints(unittest.TestCase):
    def test_a_decorated_function_gets_a_cloud_event_however_it_is_named(self):
        for entry in [None, "job", "main.job"]:
            code = scan(f"{DECORATED}def handle(order): pass", entry)
            self.assertEqual((code.function, code.signature_type), ("job", "cloudevent"))
            self.assertEqual(steps.provide(code), {"cloudevents<2", "flask"})

    def test_the_dot_decides_for_other_functions(self):
        code = "def job(event, context): pass"
        self.assertEqual(scan(code, "job").signature_type, "event")
        self.assertIsNone(scan(code, "main.job").signature_type)
        self.assertFalse(steps.provide(scan(code, "main.job")))

    def test_mistakes_are_refused(self):
        for code, entry, advice in [
            (DECORATED + DECORATED.replace("job", "other"), None, "choose one.*job, other"),
            (DECORATED.replace("cloud_event", "http"), "job", "HTTP function"),
            ("def job(event, context): event.get('Records', [])", "job", "--entry main.job"),
            ("def handler(event, context): 'data' in event", None, "--entry handler"),
            ("def job(event, context): context.event_id", "main.job", "--entry job"),
        ]:
            with self.subTest(code), self.assertRaisesRegex(BuildError, advice):
                scan(code, entry)

    def test_a_lambda_function_may_have_a_field_named_data(self):
        scan("def job(event, context): event = unwrap(event); event['data']", "main.job")
        scan("def job(event, context): event.get('Records') or event['data']", "main.job")
