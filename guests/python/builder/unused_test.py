"""Run in guests/python: python3 -B -m unittest builder.unused_test"""

import tempfile
import unittest
from pathlib import Path

from . import unused


def install(folder: Path, name: str, file: str, dependencies: list[str]):
    information = f"{name}-1.0.dist-info"
    files = {file: "", f"{information}/METADATA": "".join(f"Requires-Dist: {it}\n" for it in dependencies)}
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
            install(folder, "six", "six.py", [])
            install(folder, "cloud_tool", "cloud/tool.py", ["six"])
            install(folder, "tester", "tester/plugins/mail.py", ["python-mail"])

            unused.remove_others(folder, ["mail"])

            modules = {str(path.relative_to(folder)) for path in folder.rglob("*.py")}
            self.assertEqual(modules, {"mail/__init__.py", "cloud/auth.py", "six.py"})
            self.assertFalse((folder / "tester").exists())
