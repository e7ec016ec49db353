"""Finds packages that were installed into the project's folder, as Lambda's guide suggests.

Otherwise they would count as the handler's own code. The build imports libraries once, in advance, but each instance
must import the handler's own code itself, which is slower.
"""

import csv
from pathlib import Path

from libraries import ALL_LIBRARIES

COPIED_FOLDERS = [folder for library in ALL_LIBRARIES for folder in library.copied_folders]


def find(project: Path) -> set[str]:
    """Returns the files of all such packages, relative to the project."""
    recorded = {path for record in project.glob("*.dist-info/RECORD") for path in recorded_files(record)}
    unlisted = [path for folder in COPIED_FOLDERS for path in project.glob(f"{folder}/**/*") if path.is_file()]
    return recorded | {path.relative_to(project).as_posix() for path in unlisted}


def recorded_files(record: Path) -> list[str]:
    """Returns the files that an installer has listed for one package."""
    with open(record, encoding="utf-8", newline="") as file:
        paths = [row[0] for row in csv.reader(file) if row]
    # The build copies and removes these files, so a path must not lead out of the folder.
    return [path for path in paths if not path.startswith("/") and ".." not in path.split("/")]
