"""google-api-python-client."""

from .. import Library

LIBRARY = Library()
