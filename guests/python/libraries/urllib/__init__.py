"""The standard library's HTTP client: urllib, and http.client below it."""

from .. import Library

LIBRARY = Library(http_clients=["http.client"])
