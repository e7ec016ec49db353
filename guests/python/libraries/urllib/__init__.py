"""The standard library's HTTP client: urllib, and http.client below it."""

from .. import Library, Patch

LIBRARY = Library(
    # We choose the interpreter's version, so the build has nothing to check.
    patches={"python": [Patch("skip_email_parser", ["http.client"]), Patch("patch_urllib", ["urllib.request"])]},
    http_clients=["http.client"],
)
