"""aiohttp's client."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"aiohttp": "3.14.5"},
    patches={
        "aiohttp": [
            Patch(
                "patch_aiohttp",
                ["aiohttp.connector"],
                # Other libraries often install aiohttp without using it, so a version that the patch doesn't fit must
                # not stop the build. Without the patch, a request fails with a clear error, which asks for
                # `grants.tcp`.
                is_optional=True,
            )
        ]
    },
)
