from marshmallow import Schema, fields, validate


class OrderSchema(Schema):
    email = fields.Email(required=True)
    total = fields.Decimal(as_string=True, validate=validate.Range(min=0))
    paid_at = fields.DateTime()


def readme(message):
    schema = OrderSchema()
    order = schema.load({"email": "ana@example.com", "total": "16.50", "paid_at": "2024-03-01T10:00:00+01:00"})
    return order, schema.dump(order), schema.validate({"email": "ana@", "total": "-1"})
