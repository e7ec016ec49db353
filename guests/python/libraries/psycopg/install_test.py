"""Run in guests/python: python3 -B -m unittest libraries.psycopg.install_test"""

import tempfile
import unittest
from pathlib import Path

from build import sources, steps, vendored

from .install import DRIVERS

HANDLER = "def lambda_handler(event, context):\n    "


def install(lines: list[str], body: str = "pass", files: tuple[str, ...] = ()) -> tuple[list[str], set[str]]:
    """Returns the requirements that a project installs, and the files that it keeps of packages in its own folder."""
    with tempfile.TemporaryDirectory() as folder:
        project = Path(folder)
        (project / "app.py").write_text(HANDLER + body)
        for path in files:
            (project / path).parent.mkdir(exist_ok=True)
            (project / path).write_text(path)

        copies = vendored.find(project)
        code = sources.scan(project, None, copies, ["app.py", *files])
        return steps.replace(lines, code, copies)


class Drivers(unittest.TestCase):
    def test_every_build_of_a_driver_is_replaced(self):
        for line in ["psycopg2==2.8.6", "aws-psycopg2==1.3.8", "psycopg2_binary==2.9.9 --hash=sha256:0"]:
            self.assertEqual(install(["six==1.0", line])[0], ["six==1.0", DRIVERS["psycopg2"]])
        self.assertEqual(install(["psycopg==3.1.18", "psycopg-c==3.1.18"])[0], [DRIVERS["psycopg"]])

    def test_a_driver_from_a_layer_is_installed(self):
        self.assertEqual(install([], "import psycopg2.extras")[0], [DRIVERS["psycopg2"]])
        self.assertCountEqual(install([], "import psycopg_pool")[0], [DRIVERS["psycopg"], DRIVERS["psycopg_pool"]])

    def test_sqlalchemy_gets_both_drivers_unless_the_project_names_one(self):
        self.assertCountEqual(install(["sqlalchemy"])[0], ["sqlalchemy", DRIVERS["psycopg"], DRIVERS["psycopg2"]])
        self.assertEqual(install(["sqlalchemy", "psycopg2"])[0], ["sqlalchemy", DRIVERS["psycopg2"]])

    def test_a_copy_in_the_project_is_replaced(self):
        files = ("psycopg2/__init__.py", "psycopg2/_psycopg.so", "six-1.0.dist-info/RECORD")
        self.assertEqual(install([], "import psycopg2", files), ([DRIVERS["psycopg2"]], {"six-1.0.dist-info/RECORD"}))

    def test_other_projects_get_no_driver(self):
        self.assertEqual(install(["six==1.0"], "from pumphouse import sql")[0], ["six==1.0"])
        self.assertEqual(install([], "import sqlalchemy")[0], [])
