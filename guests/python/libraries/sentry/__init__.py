"""sentry-sdk."""

from .. import Library

LIBRARY = Library()
