import functools
import urllib.parse

from .. import Hooks


def patch_urllib(request):
    """Lets `except URLError` catch a failure to connect.

    urllib converts an `OSError` to `URLError` only while it sends the request. But the host reports a failure to
    connect later, when urllib reads the response.
    """
    do_open = request.AbstractHTTPHandler.do_open

    def open_or_wrap_error(*args, **kwargs):
        try:
            return do_open(*args, **kwargs)
        except OSError as error:
            if getattr(error, "is_unsent", False):
                raise request.URLError(error) from None
            raise

    request.AbstractHTTPHandler.do_open = open_or_wrap_error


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


def cache_urls():
    """requests parses the URL of each request many times. The results are immutable."""
    urllib.parse.urlparse = functools.lru_cache(32, typed=True)(urllib.parse.urlparse)


HOOKS = Hooks(install=cache_urls)
