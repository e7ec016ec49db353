"""An asynchronous client for MySQL."""

from .. import Library

LIBRARY = Library(refused={"aiomysql": "isn't supported in a handler; use PyMySQL"})
