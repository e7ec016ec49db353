"""MongoDB's client."""

from .. import Library

LIBRARY = Library()
