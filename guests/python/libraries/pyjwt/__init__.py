"""PyJWT signs and verifies through the host."""

from .. import Library

LIBRARY = Library()
