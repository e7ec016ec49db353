"""aiohttp imports, because other libraries depend on it. Its requests fail with advice."""

from .. import Library

LIBRARY = Library()
