"""pydantic 2 needs its native core. pydantic 1 needs patches.py."""

from .. import Library, Patch, RustModule

#: pydantic's dependencies, for the advice to upgrade it. An exported lock file pins these too, and their old releases
#: would conflict with a newer pydantic.
DEPENDENCIES = "annotated-types, pydantic-core, typing-extensions and typing-inspection"

LIBRARY = Library(
    tested={"pydantic": "2.12.5", "pydantic-core": "2.41.5"},
    patches={
        "pydantic": [
            Patch(
                "patch_pydantic",
                ["pydantic", "pydantic.v1"],
                find=["class ModelMetaclass(", "def is_valid_private_name(", "def evaluate_forwardref("],
                needed_before="2.13",
            ),
        ]
    },
    rust_modules={
        "pydantic-core": RustModule(
            "pydantic_core._pydantic_core", "2.41.1", f"pydantic>=2.12, and remove any pins of {DEPENDENCIES}"
        ),
    },
)
