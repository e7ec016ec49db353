"""httpx, and httpcore below it."""

from .. import Library

LIBRARY = Library(
    late_imports={"httpx": ["import certifi", "import httpcore"]},
    http_clients=["httpcore"],
)
