"""Run in guests/python: python3 -B -m unittest tests.google_test"""

import gzip
import json
import tempfile
import unittest
from pathlib import Path

from build import BuildError, google, sources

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
            self.assertEqual(google.provided_packages(code), {"cloudevents<2", "flask"})

    def test_the_dot_decides_for_other_functions(self):
        code = "def job(event, context): pass"
        self.assertEqual(scan(code, "job").signature_type, "event")
        self.assertIsNone(scan(code, "main.job").signature_type)
        self.assertFalse(google.provided_packages(scan(code, "main.job")))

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


class Libraries(unittest.TestCase):
    def test_clients_get_six(self):
        code = scan("def job(event, context):\n  from google.cloud import bigquery", "main.job")
        self.assertEqual(google.provided_packages(code), {"six"})

    def test_documentation_is_removed_and_old_imports_are_redirected(self):
        client, api = "google/a/services/b/client.py", "googleapiclient/discovery_cache/documents/a.v1.json"
        files = {
            "google_auth-2.0.dist-info/RECORD": "",
            client: '\nimport cgi\ndef get():\n  r"""Gets "it".\n  """\n  return r"""kept"""\n',
            api: '{\n"description": "A \\"b\\",",\n"name": "a"\n}',
        }
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            for path, text in files.items():
                (folder / path).parent.mkdir(parents=True)
                (folder / path).write_text(text)

            google.prepare(folder, sources.Code("main", "job"))

            expected = '\nimport google._removed as cgi\ndef get():\n  ""\n\n  return r"""kept"""\n'
            self.assertEqual((folder / client).read_text(), expected)
            description = json.loads(gzip.decompress((folder / f"{api}.gz").read_bytes()))
            self.assertEqual(description, {"description": "", "name": "a"})
