"""psycopg 3, its pool, and psycopg2. See docs/adr/0078."""

from .. import Library, Patch

LIBRARY = Library(
    # install.py installs exactly these.
    tested={"psycopg": "3.3.11", "psycopg-pool": "3.3.4", "psycopg2-binary": "2.9.13"},
    patches={
        "psycopg": [
            Patch(
                "patch_psycopg", ["psycopg"], find=["def _connect_attempt(", "def _get_prepared(", "conninfo_attempts("]
            ),
            Patch("prepare", ["psycopg.pq.misc"], find=["import ctypes.util"], is_in_install=True),
        ],
        "psycopg-pool": [
            Patch(
                "patch_pool",
                ["psycopg_pool"],
                find=["def _start_workers(", "def _start_initial_tasks(", "def run_task("],
            )
        ],
    },
    # These packages have only psycopg's native code, which install.py replaces. If a project pinned an old release of
    # one, that would have no wheel for our Python, and would stop the build.
    excluded_packages=["psycopg-binary", "psycopg-c"],
    # Many Lambda functions contain a build of psycopg2 that was copied by hand.
    copied_folders=["psycopg2"],
)
