"""google-auth, and the clients in `google.cloud`. See docs/adr/0106."""

from .. import Library, Patch

#: Makes a generated client use REST instead of gRPC. At run time, the patch applies to every package with a matching
#: module. The build checks that it fits only for the packages that list it below.
USE_REST = Patch(
    "patch_generated_client",
    ["google.*.services.*.client"],
    find=["ClientMeta(type)", "_transport_registry["],
    needed_from="2.0",
)

LIBRARY = Library(
    tested={
        "google-api-core": "2.46.2",
        "google-auth": "2.63.7",
        "google-cloud-firestore": "2.34.3",
        "google-cloud-secret-manager": "2.34.0",
    },
    patches={
        "google-api-core": [
            Patch(
                "patch_rest_streams",
                ["google.api_core.rest_streaming"],
                find=["class ResponseIterator", "self._response_itr", "self._process_chunk("],
                needed_from="2.5",
            ),
            Patch("patch_streams", ["google.api_core.bidi"], is_optional=True),
        ],
        "google-auth": [
            Patch("patch_metadata", ["google.auth.compute_engine._metadata"], find=["def ping("]),
            Patch(
                "use_host_signatures",
                ["google.auth.crypt"],
                find=["from cryptography."],
                is_in_install=True,
                needed_from="1.6",
            ),
        ],
        "google-cloud-datastore": [Patch("prefer_http", ["google.cloud.datastore.client"], is_optional=True)],
        "google-cloud-firestore": [
            USE_REST,
            Patch(
                "patch_firestore",
                ["google.cloud.firestore_v1.base_client"],
                find=["def _firestore_api_helper(", "self._emulator_host"],
                needed_from="2.0",
            ),
        ],
        "google-cloud-logging": [
            Patch("prefer_http", ["google.cloud.logging.client", "google.cloud.logging_v2.client"], is_optional=True),
            Patch(
                "patch_log_transports",
                ["google.cloud.logging.handlers.transports", "google.cloud.logging_v2.handlers.transports"],
                is_optional=True,
            ),
        ],
        "google-cloud-secret-manager": [USE_REST],
    },
    # Google advises importing its libraries inside of functions. Loading them from files is slow, so the build runs
    # even those imports in advance. It stores the result in a snapshot, from which every instance starts.
    large_namespaces=["google"],
    late_imports={
        "google.auth": [
            "from google.auth import _cloud_sdk, compute_engine",
            "import google.auth.transport.requests",
            "import google.oauth2.credentials",
        ],
        "google.cloud.storage": ["import google_crc32c"],
    },
    # If a module reads the date at import, every instance normally imports its library again instead of using the
    # snapshot. This module needs the date only for a warning, so the build's date is good enough.
    harmless_modules=["google.api_core._python_version_support"],
    # These are the values that google-auth would use anyway. `grants.google_service_account` sets GCE_METADATA_HOST to
    # its value here, and that must not make every instance import google-auth again.
    variable_defaults={
        "GCE_METADATA_HOST": "metadata.google.internal",
        "GCE_METADATA_IP": "169.254.169.254",
        "GCE_METADATA_ROOT": "metadata.google.internal",
    },
)
