"""Takes the place of the build tool maturin while uv installs a package from its source. See `download` in compiled.py.

uv has no command that only downloads a source. But it unpacks one, checks its hash, and calls `build_wheel` in it.
"""

import os
import shutil
import sys


def build_wheel(*_arguments, **_options):
    destination = os.environ["PUMPHOUSE_SOURCE_FOLDER"]
    # The current folder is in uv's cache, where the real maturin may have left its results in `target`. Skip those.
    shutil.copytree(".", f"{destination}.partial", ignore=lambda folder, _: ["target"] if folder == "." else [])
    os.rename(f"{destination}.partial", destination)
    sys.exit("Pumphouse needs only the source")
