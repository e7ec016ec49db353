"""asyncpg can't use the handler's database."""

from .. import Library

LIBRARY = Library(
    refused={"asyncpg": "isn't supported in a handler; use psycopg or psycopg2"},
    native_advice={"asyncpg": "use psycopg"},
    missing_advice={"asyncpg": "use psycopg or psycopg2"},
)
