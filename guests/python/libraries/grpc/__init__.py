"""A stand-in replaces grpcio, so that Google's clients import. See docs/adr/0106."""

from .. import Library

LIBRARY = Library(tested={"grpcio": "1.86.1"})
