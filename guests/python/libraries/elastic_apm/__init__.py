"""Elastic's monitoring agent."""

from .. import Library

LIBRARY = Library()
