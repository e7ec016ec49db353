"""python-dotenv."""

from .. import Library

LIBRARY = Library()
