"""A library for tests that reads the clock through `datetime` when it is imported."""

from datetime import UTC, datetime

IMPORTED = datetime.now(UTC).timestamp()
