"""AWS Lambda Powertools."""

from .. import Library

LIBRARY = Library()
