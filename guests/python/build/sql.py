"""Adds `pumphouse.sql` to the libraries. Only a handler that may use it gets it."""

import shutil
from pathlib import Path

from . import SDK
from .sources import SQL_IMPORT, Code


def is_imported(code: Code) -> bool:
    return any(it.statement == SQL_IMPORT for it in code.imports)


def add(libraries: Path):
    shutil.copytree(SDK / "sdk/pumphouse/sql", libraries / "pumphouse/sql", dirs_exist_ok=True)
