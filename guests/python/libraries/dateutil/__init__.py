"""python-dateutil reads the current year at import.

That would normally make every instance import it again. With patches.py, instances can use the build's copy.
"""

from .. import Library

LIBRARY = Library(tested={"python-dateutil": "4.0.0"})
