"""pg8000 can't use the handler's database."""

from .. import Library

LIBRARY = Library(
    refused={"pg8000": "isn't supported in a handler; use psycopg or psycopg2"},
    missing_advice={"pg8000": "use psycopg or psycopg2"},
)
