"""OpenTelemetry's API, which Google's clients import."""

from .. import Library

LIBRARY = Library(
    tested={"opentelemetry-api": "1.46.2"},
    # This module draws UUIDs at import, but only as markers that instances may share. Without this entry, every
    # instance would import all of Google's libraries again instead of using the build's snapshot.
    harmless_modules=["opentelemetry.context"],
)
