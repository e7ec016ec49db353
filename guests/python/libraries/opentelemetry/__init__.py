"""OpenTelemetry's API, which Google's clients import."""

from .. import Library

LIBRARY = Library(
    tested={"opentelemetry-api": "1.46.2"},
    # It draws UUIDs as unique markers. Without this entry, all of Google's libraries would load from their files.
    harmless_modules=["opentelemetry.context"],
)
