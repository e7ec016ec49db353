"""Run in guests/python: python3 -B -m unittest tests.tools_test"""

import unittest

from build import SDK, cargo, tools

ROOT = SDK.parent.parent


class Requirements(unittest.TestCase):
    def test_every_tool_has_a_version_and_hashes(self):
        for path in [*tools.REQUIREMENTS.iterdir(), ROOT / "xtask/dist/requirements.txt"]:
            with self.subTest(path.name):
                self.assertRegex(path.read_text(), r"\A[\w-]+==[\w.]+( \\\n +--hash=sha256:[0-9a-f]{64})+\n\Z")

    def test_the_folder_of_zig_is_named_after_the_installed_version(self):
        self.assertEqual((tools.REQUIREMENTS / "ziglang.txt").read_text().split()[0], f"ziglang=={cargo.ZIG_VERSION}")
        self.assertIn(f'ZIG_VERSION: &str = "{cargo.ZIG_VERSION}";', (ROOT / "host/build/src/c.rs").read_text())
