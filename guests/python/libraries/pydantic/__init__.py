"""pydantic 2 needs its native core. pydantic 1 needs patches.py."""

from .. import Library, RustModule

#: An exported lock file also pins these, and their old releases would conflict with a newer pydantic.
DEPENDENCIES = "annotated-types, pydantic-core, typing-extensions and typing-inspection"

LIBRARY = Library(
    rust_modules={
        "pydantic-core": RustModule(
            "pydantic_core._pydantic_core", "2.41.1", f"pydantic>=2.12, and remove any pins of {DEPENDENCIES}"
        ),
    },
)
