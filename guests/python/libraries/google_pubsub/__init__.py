"""google-cloud-pubsub. It also needs everything in ../google."""

from .. import Library, Patch

PUBLISHER = "google.cloud.pubsub_v1.publisher"

LIBRARY = Library(
    tested={"google-cloud-pubsub": "2.44.1"},
    patches={
        "google-cloud-pubsub": [
            Patch(
                "patch_batch",
                [f"{PUBLISHER}._batch.thread"],
                find=["def _commit(", "self._futures", "threading.Thread("],
            ),
            Patch("patch_client", [f"{PUBLISHER}.client"], find=["def publish(", "batch_settings"]),
            Patch("patch_futures", [f"{PUBLISHER}.futures"], find=["class Future("]),
            Patch("patch_subscriber", ["google.cloud.pubsub_v1.subscriber.client"], find=["def subscribe("]),
        ]
    },
    # The build imports libraries once for all instances. If a module draws a random number then, every instance
    # normally imports its library again. These modules draw a UUID only as a marker, which instances may share.
    harmless_modules=["google.cloud.pubsub_v1.futures", "google.cloud.pubsub_v1.subscriber._protocol.helper_threads"],
)
