"""Adds the package `pumphouse.sql` to the libraries, but only for handlers that may use it."""

import shutil
from pathlib import Path

from . import SDK
from .sources import SQL_IMPORT, Code


def is_imported(code: Code) -> bool:
    return any(it.statement == SQL_IMPORT for it in code.imports)


def add_if_needed(libraries: Path, code: Code):
    # SQLAlchemy imports it by the name in a URL.
    if is_imported(code) or (libraries / "sqlalchemy").is_dir():
        shutil.copytree(SDK / "pumphouse/sql", libraries / "pumphouse/sql", dirs_exist_ok=True)
