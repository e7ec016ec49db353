"""mysql-connector-python, MySQL's own client."""

from .. import Library

LIBRARY = Library()
