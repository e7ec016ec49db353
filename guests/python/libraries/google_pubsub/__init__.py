"""google-cloud-pubsub. It also needs everything in ../google."""

from .. import Library

LIBRARY = Library(
    # They draw a UUID as a unique marker. Without this entry, all of Google's libraries would load from their files.
    harmless_modules=["google.cloud.pubsub_v1.futures", "google.cloud.pubsub_v1.subscriber._protocol.helper_threads"],
)
