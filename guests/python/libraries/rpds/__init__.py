"""rpds-py, which jsonschema needs."""

from .. import Library, RustModule

LIBRARY = Library(
    tested={"rpds-py": "2026.12.2"}, rust_modules={"rpds-py": RustModule("rpds.rpds", "0.26.0", "rpds-py>=0.26")}
)
