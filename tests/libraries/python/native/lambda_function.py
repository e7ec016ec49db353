"""A handler that tests libraries. The message's body names one, and its `use_` function checks the result.

The build preloads the imported packages into a memory snapshot. This project imports boto3 as well, to show that the
usual packages fit into one component together.
"""

import json
import re
import uuid
from datetime import UTC, datetime
from decimal import Decimal
from typing import Literal
from unittest import TestCase

import boto3
import jiter
import jsonschema
import jwt
import pydantic
import pydantic.v1
from aws_lambda_powertools.utilities.parser import envelopes, event_parser
from aws_lambda_powertools.utilities.parser.models import SqsModel
from cryptography.fernet import Fernet

raises = TestCase().assertRaisesRegex

ORDER = {"id": str(uuid.UUID(int=2**100)), "price": "9.90", "quantity": 2**40, "at": "2040-12-24T13:00:00+01:00"}


class Order(pydantic.BaseModel):
    id: uuid.UUID
    price: Decimal = pydantic.Field(gt=0)
    quantity: int
    at: datetime
    country: str = pydantic.Field("DE", pattern="^[A-Z]{2}$")
    state: Literal["new", "paid"] = "new"
    callback: pydantic.HttpUrl | None = None
    parts: list["Order"] = []

    @pydantic.field_validator("quantity")
    @classmethod
    def is_even(cls, quantity):
        if quantity % 2:
            raise ValueError("we sell pairs")
        return quantity


class OldOrder(pydantic.v1.BaseModel, underscore_attrs_are_private=True):
    quantity: int
    parts: list["OldOrder"] = []


def lambda_handler(event, context):
    name = "_".join(re.findall(r"\w+", event["Records"][0]["body"].lower()))
    globals()[f"use_{name}"](event, context)


def use_pydantic(event, context):
    from pumphouse_runtime.engine.imports import packages

    assert packages["pydantic"].modules["pydantic"] is pydantic, "not from the snapshot"

    order = Order.model_validate_json(json.dumps(ORDER | {"parts": [ORDER], "callback": "https://bücher.example"}))
    assert (order.id.int, order.price, order.quantity) == (2**100, Decimal("9.90"), 2**40)
    assert order.parts[0].at == datetime(2040, 12, 24, 12, tzinfo=UTC)
    assert str(order.callback) == "https://xn--bcher-kva.example/"
    assert json.loads(order.parts[0].model_dump_json(exclude_defaults=True)) == ORDER
    assert Order.model_json_schema()["$defs"]["Order"]["required"] == list(ORDER)

    with raises(pydantic.ValidationError, "we sell pairs") as caught:
        Order(**ORDER | {"price": 0, "quantity": 1, "country": "de"})
    assert [it["loc"] for it in caught.exception.errors()] == [("price",), ("quantity",), ("country",)]

    # A sender must not be able to overflow the stack.
    with raises(pydantic.ValidationError, "recursion limit"):
        Order.model_validate_json('{"parts":[' * 10_000)

    assert OldOrder(quantity="1", parts=[ORDER]).dict() == {"quantity": 1, "parts": [{"quantity": 2**40, "parts": []}]}
    with raises(pydantic.v1.ValidationError, "field required"):
        OldOrder()

    # pydantic's parser is also a separate package, which OpenAI's and Anthropic's clients import.
    assert jiter.from_json('["Köln", [1, 2'.encode(), partial_mode=True) == ["Köln", [1, 2]]


def use_aws_lambda_powertools_parser(event, context):
    @event_parser(model=SqsModel)
    def read_event(event: SqsModel, context):
        return event.Records[0]

    @event_parser(model=Order, envelope=envelopes.SqsEnvelope)
    def read_orders(orders: list[Order], context):
        return orders

    [record] = event["Records"]
    assert read_event(event, context).messageId == record["messageId"]
    assert read_orders({"Records": [record | {"body": json.dumps(ORDER)}]}, context) == [Order(**ORDER)]
    with raises(pydantic.ValidationError, "Invalid JSON"):
        read_orders(event, context)
    assert boto3.client("sts").get_caller_identity()["Arn"].endswith("user/admin")


def use_jsonschema(event, context):
    schema = {"$defs": {"count": {"type": "integer", "minimum": 1}}, "items": {"$ref": "#/$defs/count"}}
    jsonschema.validate([1, 2], schema)
    with raises(jsonschema.ValidationError, "0 is less than the minimum"):
        jsonschema.validate([1, 0], schema)


def use_cryptography(event, context):
    fernet = Fernet(Fernet.generate_key())
    assert fernet.decrypt(fernet.encrypt(b"order 7")) == b"order 7"
    # This import must fail, because other libraries then fall back to code that works without it.
    with raises(ImportError, ""):
        import cryptography.hazmat.primitives.serialization  # noqa: F401


def use_pyjwt_crypto(event, context):
    # The key of RFC 7515, appendix A.3.
    x, y = "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU", "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"
    public = {"kty": "EC", "crv": "P-256", "x": x, "y": y}
    private = jwt.PyJWK(public | {"d": "jpsQnnGQmL-YBIffH1136cspYG6-0iY7X1fCE9-E9LI"})
    token = jwt.encode({"sub": "orders"}, private.key, "ES256")
    assert jwt.decode(token, jwt.PyJWK(public)) == {"sub": "orders"}
