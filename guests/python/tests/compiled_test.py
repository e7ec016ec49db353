"""Run in guests/python: python3 -B -m unittest tests.compiled_test

The tests in tests/libraries compile real native modules. These cover the cases in which the build compiles nothing.
"""

import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from build import BuildError, cargo, compiled

from .unused_test import install


class Compiled(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

        # The only programs are those that `install_rust` writes.
        path = mock.patch.dict(os.environ, PATH=folder.name)
        path.start()
        self.addCleanup(path.stop)

    def install_rust(self, version: str, has_target: bool):
        library = self.folder if has_target else self.folder / "missing"
        script = f'#!/bin/sh\nif [ "$1" = --version ]; then echo "rustc {version} (0 2026)"; else echo "{library}"; fi'
        for program in ("rustc", "cargo"):
            (self.folder / program).write_text(script)
            (self.folder / program).chmod(0o755)

    def test_a_missing_tool_is_named_with_its_command(self):
        (self.folder / "Cargo.toml").write_text('[package]\nrust-version = "1.100"\n')
        self.assertIn("https://rustup.rs", cargo.missing_tools(self.folder, self.folder))

        for version, has_target, expected in [
            ("1.99.1", True, "Rust 1.100 or later, but rustc is 1.99.1; run `rustup update`"),
            ("1.100.0", False, "Rust's WebAssembly target; run `rustup target add wasm32-wasip2`"),
            ("1.100.0-nightly", True, None),
        ]:
            self.install_rust(version, has_target)
            self.assertEqual(cargo.missing_tools(self.folder, self.folder), expected)

    def test_a_package_that_no_import_leads_to_is_not_compiled(self):
        install(self.folder, "orjson", "orjson/__init__.py", [])
        explanations = {}
        compiled.add_modules(self.folder, ["json"], explanations, [], installer=None, work=self.folder)
        self.assertIn("only if an `import` statement", explanations["orjson.orjson"])

    def test_a_failed_download_does_not_stop_the_build_and_is_tried_again(self):
        install(self.folder, "orjson", "orjson/__init__.py", [])
        for error, expected in [(BuildError("can't download"), True), (compiled.Unavailable("too old"), False)]:
            explanations = {}
            with mock.patch.multiple(compiled, find_or_compile=mock.Mock(side_effect=error), say=mock.Mock()):
                should_retry = compiled.add_modules(self.folder, ["orjson"], explanations, [], None, self.folder)
            self.assertEqual((should_retry, explanations), (expected, {"orjson.orjson": str(error)}))

    def test_the_build_tries_again_after_a_new_import_or_a_new_rust(self):
        install(self.folder, "orjson", "orjson/__init__.py", [])
        install(self.folder, "mail", "mail.py", ["orjson; extra == 'fast'"])

        def inputs():
            return [compiled.inputs_digest(self.folder, [module], self.folder) for module in ("json", "mail")]

        unneeded, needed = inputs()
        self.install_rust("1.100.0", has_target=True)
        unneeded_with_rust, needed_with_rust = inputs()

        self.assertEqual(unneeded, unneeded_with_rust)
        self.assertEqual(len({unneeded, needed, needed_with_rust}), 3)
