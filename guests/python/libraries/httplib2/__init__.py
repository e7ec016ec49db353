"""httplib2, through which google-api-python-client sends."""

from .. import Library

LIBRARY = Library(http_clients=["httplib2"])
