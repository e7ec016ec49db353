"""SQLAlchemy. ../psycopg installs its drivers."""

from .. import Library, Patch

DIALECTS = "sqlalchemy.dialects.postgresql"

LIBRARY = Library(
    tested={"sqlalchemy": "2.1.10"},
    patches={
        "sqlalchemy": [
            Patch("patch_default_driver", [DIALECTS], find=["base.dialect ="], needed_from="2.1"),
            Patch(
                "patch_dialects",
                [f"{DIALECTS}._psycopg_common"],
                find=["class _PGDialect_common_psycopg("],
                needed_from="2.0",
            ),
        ]
    },
    unneeded_files=["sqlalchemy/testing"],
    late_imports={"sqlalchemy": ["import psycopg", "import psycopg2.extras", "import sqlalchemy.dialects.postgresql"]},
)
