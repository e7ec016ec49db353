"""urllib3, through which requests and botocore send."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"urllib3": "2.8.1"},
    patches={"urllib3": [Patch("cache_urls", ["urllib3.util.url"], find=["def parse_url("])]},
    http_clients=["urllib3"],
)
