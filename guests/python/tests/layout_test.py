"""Run in guests/python: python3 -B -m unittest tests.layout_test"""

import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from build import SDK


class Layout(unittest.TestCase):
    def test_our_folder_does_not_hide_the_standard_module_platform(self):
        self.assertFalse((SDK / "platform/__init__.py").exists())

    def test_a_new_folder_is_enough_for_a_library(self):
        with tempfile.TemporaryDirectory() as folder:
            for name in ("build", "libraries"):
                shutil.copytree(SDK / name, Path(folder, name))
            library = Path(folder, "libraries/sample")
            library.mkdir()
            (library / "__init__.py").write_text("from .. import Library\nLIBRARY = Library(refused={'a': 'fails'})")
            (library / "install.py").write_text("from .. import Steps\nSTEPS = Steps(provide=lambda code: {'b'})")

            script = (
                "from build import refusals, sources, steps\n"
                "print(refusals.REFUSED['a'], *steps.provide(sources.Code('app', 'handle')))"
            )
            output = subprocess.check_output([sys.executable, "-B", "-c", script], cwd=folder, text=True)
            self.assertEqual(output, "fails b\n")
