"""python-dateutil reads the current year at import.

The build imports libraries once for all instances. A library that reads the clock then would keep the build's time, so
normally every instance must import it again. patches.py avoids that, and corrects the year in each instance.
"""

from .. import Library

LIBRARY = Library(tested={"python-dateutil": "4.0.0"})
