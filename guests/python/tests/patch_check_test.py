"""Run in guests/python: python3 -B -m unittest tests.patch_check_test"""

import contextlib
import io
import re
import tempfile
import unittest
from pathlib import Path

from build import SDK, BuildError, patch_check
from build.unused import package_name
from libraries import ALL_LIBRARIES, Library, Patch

LIBRARY = Library(
    tested={"mailer": "2.9.0"},
    patches={
        "mailer": [
            Patch("patch_worker", ["mailer.old_worker", "mailer.worker"], find=["def submit("], needed_from="2.0"),
            Patch("patch_speed", ["mailer.absent"], is_optional=True),
        ],
    },
)
CODE = "def submit(job): ..."


def check(version: str, path: str, code: str, imported: str = "mailer") -> str:
    """Installs a package with one file, and returns what the build prints."""
    with tempfile.TemporaryDirectory() as name, contextlib.redirect_stderr(io.StringIO()) as printed:
        folder, metadata = Path(name), f"mailer-{version}.dist-info"
        files = {path: code, f"{metadata}/METADATA": f"Version: {version}", f"{metadata}/RECORD": f"{path},,"}
        for file, text in files.items():
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            (folder / file).write_text(text)

        patch_check.report(patch_check.inspect(folder, [LIBRARY]), folder, [imported])
        return printed.getvalue()


class Check(unittest.TestCase):
    def test_a_patch_that_no_longer_matches_fails_the_build(self):
        with self.assertRaises(BuildError) as caught:
            check("3.0.0", "mailer/worker.py", f"# {CODE}\ndef enqueue(job): ...")
        self.assertIn(
            "mailer 3.0.0 needs the patch patch_worker, but its module mailer.worker lacks `def submit(`; "
            "install 2.9.0, which we have tested",
            str(caught.exception),
        )

    def test_a_module_that_has_moved_fails_the_build(self):
        with self.assertRaisesRegex(BuildError, "has no module mailer.old_worker or mailer.worker; install 2.9.0"):
            check("3.0.0", "mailer/workers.py", CODE)

    def test_a_newer_version_that_fits_gets_a_note(self):
        self.assertIn("untested: mailer 2.10.0 (tested: 2.9.0)", check("2.10.0", "mailer/worker/__init__.py", CODE))

    def test_other_versions_that_work_get_nothing(self):
        self.assertEqual(check("2.9.0", "mailer/worker.py", CODE), "")
        self.assertEqual(check("2.0.0rc1", "mailer/old_worker.py", CODE), "")
        self.assertEqual(check("1.0", "mailer/__init__.py", ""), "")

    def test_a_package_that_the_handler_does_not_import_gets_a_warning(self):
        self.assertRegex(check("3.0.0", "mailer/worker.py", "", imported="json"), "^warning: mailer 3.0.0 needs")


class Folders(unittest.TestCase):
    def test_a_package_with_a_needed_patch_has_a_tested_version(self):
        for library in ALL_LIBRARIES:
            for name in library.patches.keys() - library.tested.keys() - {"python"}:
                self.assertTrue(all(patch.is_optional for patch in library.patches[name]), name)

    def test_the_tested_versions_are_the_newest_that_the_tests_of_libraries_pin(self):
        files = (SDK / "../../tests/libraries/python").glob("*/requirements.txt")
        pins = [pin for file in files for pin in re.findall(r"(?m)^(\S+)==(\S+)", file.read_text())]
        for name, tested in (pair for library in ALL_LIBRARIES for pair in library.tested.items()):
            if versions := [version for line, version in pins if package_name(line) == name]:
                self.assertEqual(tested, max(versions, key=patch_check.release), name)
