"""Lets HTTP clients, mostly the library `requests`, skip work whose result is already known.

Without these changes, everything works, but each request takes more processor time. Each change handles the usual case,
and leaves the others to the original code. When `imports.Finder` has imported a module in `BY_MODULE`, it passes the
module to the function listed there.
"""

import functools
import os
import sys
import urllib.parse
from collections import OrderedDict
from collections.abc import ItemsView


def skip_email_parser(client):
    """`http.client` reads headers with the parser for emails, which costs more than the rest of a response.

    The host has already checked them, so splitting each line is enough. Most lines repeat, so we cache that.
    """
    parse_lines = client._parse_header_lines

    @functools.lru_cache(64)
    def parse_line(line: bytes) -> tuple[str, str] | None:
        name, separator, value = line.decode("latin-1").partition(": ")
        is_valid = separator and " " not in name and "\t" not in name
        return (name, value.lstrip(" \t").rstrip("\r\n")) if is_valid else None

    def parse_valid_lines(lines, _class=client.HTTPMessage):
        # The last line is the empty one that ends the headers.
        headers = list(map(parse_line, lines[:-1]))
        if not all(headers):
            return parse_lines(lines, _class)
        message = _class()
        message._headers = headers
        message.set_payload("")
        return message

    client._parse_header_lines = parse_valid_lines


def skip_empty_searches(utils):
    """For each request, `requests` looks for ~/.netrc and for proxies. It can't find any unless a variable is set."""
    get_netrc_auth, get_environ_proxies = utils.get_netrc_auth, utils.get_environ_proxies
    # `_data` is the dict of bytes behind `os.environ`. Searching it avoids decoding every name.
    select_proxy, variables = utils.select_proxy, os.environ._data

    def find_netrc_auth(*args, **kwargs):
        return get_netrc_auth(*args, **kwargs) if b"NETRC" in variables or b"HOME" in variables else None

    def find_proxies(*args, **kwargs):
        return get_environ_proxies(*args, **kwargs) if b"_proxy" in b" ".join(variables).lower() else {}

    utils.get_netrc_auth, utils.get_environ_proxies = find_netrc_auth, find_proxies
    utils.select_proxy = lambda url, proxies: select_proxy(url, proxies) if proxies else None


def skip_absent_cookies(cookies):
    """`requests` runs its code for cookies even if it has none to send, and the response sets none."""
    get_header, extract = cookies.get_cookie_header, cookies.extract_cookies_to_jar
    jar_class, message_class = cookies.RequestsCookieJar, sys.modules["http.client"].HTTPMessage

    def get_cookie_header(jar, request):
        return None if type(jar) is jar_class and not jar._cookies else get_header(jar, request)

    def extract_cookies_to_jar(jar, request, response):
        message = getattr(getattr(response, "_original_response", None), "msg", None)
        is_ordinary = type(jar) is jar_class and type(message) is message_class
        if not is_ordinary or "set-cookie" in " ".join(dict(message._headers)).lower():
            extract(jar, request, response)

    cookies.get_cookie_header, cookies.extract_cookies_to_jar = get_cookie_header, extract_cookies_to_jar


def list_headers_directly(structures):
    """`requests` copies its headers several times with `items()`, which looks up every name. This skips the lookups."""
    # `CaseInsensitiveDict._store` maps each lowercase name to `(name, value)`, so its values are the items.
    header_class = structures.CaseInsensitiveDict

    class Items(ItemsView):
        def __iter__(self):
            return iter(self._mapping._store.values())

    header_class.items = lambda self: Items(self) if type(self) is header_class else ItemsView(self)


def skip_empty_query(models):
    """`requests` encodes the parameters of a URL even if there are none. They are an empty OrderedDict then."""
    mixin = models.RequestEncodingMixin
    encode = mixin._encode_params
    mixin._encode_params = staticmethod(lambda data: "" if type(data) is OrderedDict and not data else encode(data))


def find_authorities_once(adapters):
    """For each request, requests checks that its file of certificate authorities still exists."""
    configure = adapters.HTTPAdapter.cert_verify

    def cert_verify(self, conn, url, verify, cert):
        settings = getattr(conn, "cert_reqs", None), getattr(conn, "ca_certs", None)
        is_configured = settings == ("CERT_REQUIRED", adapters.DEFAULT_CA_BUNDLE_PATH) and url.startswith("https")
        if not is_configured or verify is not True or cert:
            configure(self, conn, url, verify, cert)

    adapters.HTTPAdapter.cert_verify = cert_verify


def cache_urls(module, function: str):
    """requests and urllib3 parse the URL of each request more than ten times. The results are immutable."""
    setattr(module, function, functools.lru_cache(32, typed=True)(getattr(module, function)))


BY_MODULE = {
    "http.client": skip_email_parser,
    "requests.adapters": find_authorities_once,
    "requests.cookies": skip_absent_cookies,
    "requests.models": skip_empty_query,
    "requests.structures": list_headers_directly,
    "requests.utils": skip_empty_searches,
    "urllib3.util.url": lambda module: cache_urls(module, "parse_url"),
}


def install():
    cache_urls(urllib.parse, "urlparse")
