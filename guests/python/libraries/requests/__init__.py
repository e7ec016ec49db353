"""requests works unchanged. Its patches only make it faster."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"requests": "2.34.2"},
    # The patches are only for speed, but the build must still check them: each would raise an error if the package
    # lacked the names in its `find`.
    patches={
        "requests": [
            Patch("find_authorities_once", ["requests.adapters"], find=["def cert_verify(", "DEFAULT_CA_BUNDLE_PATH"]),
            Patch(
                "skip_absent_cookies",
                ["requests.cookies"],
                find=["def get_cookie_header(", "def extract_cookies_to_jar("],
            ),
            Patch("skip_empty_query", ["requests.models"], find=["class RequestEncodingMixin", "def _encode_params("]),
            Patch("list_headers_directly", ["requests.structures"], find=["class CaseInsensitiveDict", "self._store"]),
            Patch(
                "skip_empty_searches",
                ["requests.utils"],
                find=["def get_netrc_auth(", "def get_environ_proxies(", "def select_proxy("],
            ),
        ]
    },
)
