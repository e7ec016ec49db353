"""Adds the psycopg drivers to the libraries, but only for handlers that may use them.

The drivers are the real packages from PyPI. The files in overlay/ replace their native code, and send statements
through `pumphouse.sql`. Those files depend on the packages' private names, so we install the releases that we test,
whatever the project asks for.
"""

import re
import shutil
from pathlib import Path

from build import sql
from build.sources import Code
from build.unused import package_name

from .. import Steps
from . import LIBRARY

OVERLAY = Path(__file__).parent / "overlay"

#: For each module, the package that we install.
PACKAGES = {"psycopg": "psycopg", "psycopg2": "psycopg2-binary", "psycopg_pool": "psycopg-pool"}
DRIVERS = {module: f"{package}=={LIBRARY.tested[package]}" for module, package in PACKAGES.items()}

#: The packages and modules that we replace, each with the drivers that it needs.
REPLACED = {
    **dict.fromkeys(["aws-psycopg2", "psycopg2", "psycopg2-binary"], ["psycopg2"]),
    **dict.fromkeys(["psycopg", "psycopg-binary", "psycopg-c"], ["psycopg"]),
    "psycopg-pool": ["psycopg", "psycopg_pool"],
}


def replace(lines: list[str], code: Code, copies: set[str]) -> tuple[list[str], set[str]]:
    return with_drivers(lines, code, copies), {path for path in copies if package_of(path) not in REPLACED}


def with_drivers(lines: list[str], code: Code, copies: set[str]) -> list[str]:
    """Puts our releases into the lines of a requirements file.

    We also add a driver that the handler only imports. On Lambda, it may have come from a layer, so that the project
    doesn't list it.
    """
    imported = {package_name(it.package) for it in code.imports} & REPLACED.keys()
    names = {*map(package_name, lines), *imported, *map(package_of, copies)}
    drivers = {driver for name in names for driver in REPLACED.get(name, [])}
    if not drivers and "sqlalchemy" in names:
        # SQLAlchemy chooses its driver by the database's URL, which the build may never see. So we install both.
        drivers = {"psycopg", "psycopg2"}
    return [line for line in lines if package_name(line) not in REPLACED] + sorted(DRIVERS[it] for it in drivers)


def package_of(path: str) -> str:
    """Returns `psycopg2-binary` for a file in `psycopg2_binary.libs` or `psycopg2_binary-2.9.9.dist-info`."""
    return package_name(re.split(r"[-./]", path)[0])


def prepare(libraries: Path, _code: Code):
    drivers = [name for name in ("psycopg", "psycopg2") if (libraries / name).is_dir()]
    if drivers:
        sql.add(libraries)
        for name in [*drivers, "pumphouse"]:
            shutil.copytree(OVERLAY / name, libraries / name, dirs_exist_ok=True)

    if "psycopg" in drivers:
        # Python for WebAssembly has no ctypes, and psycopg needs it only to find libpq.
        path = libraries / "psycopg/pq/misc.py"
        path.write_bytes(path.read_bytes().replace(b"import ctypes.util", b""))


STEPS = Steps(replace=replace, prepare=prepare)
