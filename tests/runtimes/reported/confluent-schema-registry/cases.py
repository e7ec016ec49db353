"""Decodes Avro with Confluent's package, which needs no broker for that."""

import json

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

ORDER_SCHEMA = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "product", "type": "string"}],
}


def decodes_avro(message):
    # The package keeps the schemas of a `mock://` registry in memory.
    registry = SchemaRegistryClient.new_client({"url": "mock://registry"})
    schema_id = registry.register_schema("orders-value", Schema(json.dumps(ORDER_SCHEMA), "AVRO"))

    header = b"\x00" + schema_id.to_bytes(4)
    record = b"\xa4\x10\x06tea"
    return AvroDeserializer(registry)(header + record, SerializationContext("orders", MessageField.VALUE))
