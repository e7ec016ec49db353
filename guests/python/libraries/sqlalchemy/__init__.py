"""SQLAlchemy. ../psycopg installs its drivers."""

from .. import Library

LIBRARY = Library(
    unneeded_files=["sqlalchemy/testing"],
    late_imports={"sqlalchemy": ["import psycopg", "import psycopg2.extras", "import sqlalchemy.dialects.postgresql"]},
)
