"""google-auth, and the clients in `google.cloud`. See docs/adr/0106."""

from .. import Library

LIBRARY = Library(
    # Google advises importing its libraries inside of functions, but loading them from files is slow.
    large_namespaces=["google"],
    late_imports={
        "google.auth": [
            "from google.auth import _cloud_sdk, compute_engine",
            "import google.auth.transport.requests",
            "import google.oauth2.credentials",
        ],
        "google.cloud.storage": ["import google_crc32c"],
    },
    # It reads the date for a warning. Without this entry, all of Google's libraries would load from their files.
    harmless_modules=["google.api_core._python_version_support"],
    # The grant for Google sets these.
    variable_defaults={
        "GCE_METADATA_HOST": "metadata.google.internal",
        "GCE_METADATA_IP": "169.254.169.254",
        "GCE_METADATA_ROOT": "metadata.google.internal",
    },
)
