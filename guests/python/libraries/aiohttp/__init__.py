"""aiohttp imports, because other libraries depend on it. Its requests fail with advice."""

from .. import Library, Patch

LIBRARY = Library(
    patches={"aiohttp": [Patch("patch_aiohttp", ["aiohttp.connector"], is_optional=True)]},
)
