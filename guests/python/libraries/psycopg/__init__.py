"""psycopg 3, its pool, and psycopg2. See docs/adr/0078."""

from .. import Library

LIBRARY = Library(
    # install.py replaces this native code. An old release has no wheel for our Python, and would stop the build.
    excluded_packages=["psycopg-binary", "psycopg-c"],
    # Many Lambda functions contain a build of psycopg2 that was copied by hand.
    copied_folders=["psycopg2"],
)
