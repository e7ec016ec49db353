"""Run in guests/python: python3 -B -m unittest libraries.google.install_test"""

import gzip
import json
import tempfile
import unittest
from pathlib import Path

from build import sources, steps
from tests.signatures_test import scan


class Libraries(unittest.TestCase):
    def test_clients_get_six(self):
        code = scan("def job(event, context):\n  from google.cloud import bigquery", "main.job")
        self.assertEqual(steps.provide(code), {"six"})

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

            steps.prepare(folder, sources.Code("main", "job"))

            expected = '\nimport google._removed as cgi\ndef get():\n  ""\n\n  return r"""kept"""\n'
            self.assertEqual((folder / client).read_text(), expected)
            description = json.loads(gzip.decompress((folder / f"{api}.gz").read_bytes()))
            self.assertEqual(description, {"description": "", "name": "a"})
