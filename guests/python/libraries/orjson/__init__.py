"""orjson, a library for JSON."""

from .. import Library, RustModule

LIBRARY = Library(
    tested={"orjson": "3.13.0"},
    rust_modules={"orjson": RustModule("orjson.orjson", "3.11.1", "orjson>=3.11.1", has_c_code=True)},
)
