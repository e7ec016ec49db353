"""pandas can't work without its native code."""

from .. import Library

LIBRARY = Library(native_advice={"pandas": "use csv or sqlite3"})
