"""OpenTelemetry's API, which Google's clients import."""

from .. import Library

LIBRARY = Library(
    tested={"opentelemetry-api": "1.46.2"},
    # The build imports libraries once for all instances. If a module draws a random number then, every instance
    # normally imports its library again, and those that depend on it, such as Google's. This module draws UUIDs only as
    # markers, which instances may share.
    harmless_modules=["opentelemetry.context"],
)
