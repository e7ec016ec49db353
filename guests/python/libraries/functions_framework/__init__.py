"""A stand-in replaces Google's Functions Framework and its web server. See docs/adr/0106."""

from .. import Library

LIBRARY = Library(tested={"functions-framework": "3.10.3"}, excluded_packages=["functions-framework"])
