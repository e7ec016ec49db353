"""aiohttp's client."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"aiohttp": "3.14.5"},
    patches={
        "aiohttp": [
            Patch(
                "patch_aiohttp",
                ["aiohttp.connector"],
                # Other libraries often install it without using it, so a miss must not stop the build. A request then
                # fails with a clear error, which asks for `grants.tcp`.
                is_optional=True,
            )
        ]
    },
)
