"""PyMySQL."""

from .. import Library

LIBRARY = Library()
