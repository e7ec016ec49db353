"""Run in guests/python: python3 -B -m unittest tests.unused_test"""

import tempfile
import unittest
from pathlib import Path

from build import unused


def install(folder: Path, name: str, file: str, dependencies: list[str], code: str = ""):
    information = f"{name}-1.0.dist-info"
    files = {file: code, f"{information}/METADATA": "".join(f"Requires-Dist: {it}\n" for it in dependencies)}
    files[f"{information}/RECORD"] = "".join(f"{path},,\n" for path in [*files, f"{information}/RECORD"])
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)


class RemoveOthers(unittest.TestCase):
    def test_imported_packages_stay_with_their_dependencies(self):
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            install(folder, "python_mail", "mail/__init__.py", ["Cloud.Auth>=1", "absent; extra == 'fast'"])
            install(folder, "cloud_auth", "cloud/auth.py", ["six (<2)", "python-mail"])
            install(folder, "six", "six.py", [], "from unlisted.db import connect\ndef test():\n    import tester")
            install(folder, "unlisted_binary", "unlisted/db.py", [])
            install(folder, "cloud_tool", "cloud/tool.py", ["six"])
            install(folder, "tester", "tester/plugins/mail.py", ["python-mail"])

            unused.remove_others(folder, ["mail"])

            modules = {str(path.relative_to(folder)) for path in folder.rglob("*.py")}
            self.assertEqual(modules, {"mail/__init__.py", "cloud/auth.py", "six.py", "unlisted/db.py"})
            self.assertFalse((folder / "tester").exists())

    def test_optional_dependencies_are_needed_unless_they_are_development_tools(self):
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            install(folder, "mail", "mail.py", ['pytest >= 8 ; extra == "all"', 'pipes; extra == "all"', "black"])
            for package in ("black", "pipes", "pytest"):
                install(folder, package, f"{package}.py", [])

            self.assertCountEqual(unused.needed_packages(folder, ["mail"]), ["mail", "black", "pipes"])

    def test_the_size_includes_the_bytecode_of_modules(self):
        for file, is_too_large in [("data.json", False), ("module.py", True)]:
            with self.subTest(file), tempfile.TemporaryDirectory() as name:
                with open(Path(name) / file, "wb") as sparse:
                    sparse.truncate(unused.MAX_BYTES // 2)
                self.assertEqual(unused.is_too_large(Path(name)), is_too_large)
