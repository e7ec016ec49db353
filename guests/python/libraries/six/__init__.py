"""six, and the copy of it in urllib3 1."""

from .. import Library, Patch

LIBRARY = Library(
    patches={
        "six": [Patch("patch_six", ["six"], is_optional=True)],
        "urllib3": [Patch("patch_six", ["urllib3.packages.six"], is_optional=True)],
    },
)
