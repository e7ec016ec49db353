"""six, and the copy of it in urllib3 1."""

from .. import Library

LIBRARY = Library()
