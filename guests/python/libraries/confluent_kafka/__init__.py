"""Confluent's package has a broker's client, which is native, and serializers for its Schema Registry, which aren't."""

from .. import Library, Patch

LIBRARY = Library(
    tested={"confluent-kafka": "2.16.2"},
    patches={
        "confluent-kafka": [
            Patch(
                "remove_oauth",
                ["confluent_kafka.schema_registry.*"],
                is_in_install=True,
                # Older versions don't import authlib. Without the patch, the import fails with a clear error.
                is_optional=True,
            )
        ]
    },
    allowed_modules=["confluent_kafka.schema_registry", "confluent_kafka.serialization"],
)
