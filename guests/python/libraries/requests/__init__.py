"""requests works unchanged. Its patches only make it faster."""

from .. import Library

LIBRARY = Library()
