"""urllib3, through which requests and botocore send."""

from .. import Library

LIBRARY = Library(http_clients=["urllib3"])
