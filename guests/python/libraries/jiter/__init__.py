"""jiter, a parser for JSON."""

from .. import Library, RustModule

LIBRARY = Library(
    tested={"jiter": "0.16.0"}, rust_modules={"jiter": RustModule("jiter.jiter", "0.10.0", "jiter>=0.10")}
)
