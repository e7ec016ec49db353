"""Run in guests/python: python3 -B -m unittest tests.dependencies_test"""

import tempfile
import unittest
from pathlib import Path

from build import dependencies


class Hashes(unittest.TestCase):
    def test_hashes_are_found_in_the_encodings_that_windows_writes(self):
        for encoding in ["utf-8", "utf-8-sig", "utf-16"]:
            with self.subTest(encoding), tempfile.TemporaryDirectory() as folder:
                path = Path(folder, "requirements.txt")
                path.write_text("six==1.17.0 \\\r\n    --hash=sha256:00\r\n", encoding=encoding)

                lines = dependencies.with_hashes(["six==1.17.0"], dependencies.read_with_includes(path))

                self.assertEqual(lines, ["six==1.17.0 --hash=sha256:00"])
