"""python-dateutil reads the year at import. Its patches let it stay in the snapshot anyway."""

from .. import Library

LIBRARY = Library(tested={"python-dateutil": "4.0.0"})
