"""mysqlclient can't work without its native code."""

from .. import Library

LIBRARY = Library(native_advice={"mysqlclient": "use PyMySQL"})
