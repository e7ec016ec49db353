"""sentry-sdk."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"sentry-sdk": "3.1.0"},
    patches={
        "sentry-sdk": [
            Patch("patch_sentry", ["sentry_sdk.worker"], find=["class BackgroundWorker", "def submit("]),
            Patch(
                "patch_sentry_lambda",
                ["sentry_sdk.integrations.aws_lambda"],
                find=["def setup_once(", "def _wrap_handler(", "def _drain_queue("],
            ),
        ]
    },
)
