"""jiter, a parser for JSON."""

from .. import Library, RustModule

LIBRARY = Library(rust_modules={"jiter": RustModule("jiter.jiter", "0.10.0", "jiter>=0.10")})
