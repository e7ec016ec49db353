from google.protobuf import descriptor_pb2, json_format, message_factory

SCHEMA = {
    "name": "order.proto",
    "syntax": "proto3",
    "messageType": [
        {
            "name": "Order",
            "field": [
                {"name": "id", "number": 1, "type": "TYPE_INT64", "label": "LABEL_OPTIONAL"},
                {"name": "items", "number": 2, "type": "TYPE_STRING", "label": "LABEL_REPEATED"},
            ],
        }
    ],
}


def readme(message):
    schema = json_format.ParseDict(SCHEMA, descriptor_pb2.FileDescriptorProto())
    Order = message_factory.GetMessages([schema])["Order"]
    encoded = Order(id=7, items=["Tea", "Café"]).SerializeToString()
    return encoded.hex(), json_format.MessageToDict(Order.FromString(encoded))
