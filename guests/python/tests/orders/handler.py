"""The example handler of guests/testing/vectors/README.md in Python."""

import batches
from probe import probe

from pumphouse import Ack, Defer, DeliveryError, Message, Reject, Unacceptable

MAX_QUANTITY = 0xFFFF_FFFF

handle_batch = batches.handle_batch


def handle(message: Message):
    if message.source == "probe":
        return probe(message)
    if message.header("hold") == "yes":
        return Defer()
    order = read_order(message)
    if order["quantity"] == 0:
        raise Unacceptable(f"order {order['id']} has quantity 0")
    if order.get("cancelled"):
        return Reject(f"order {order['id']} was cancelled")
    if gave_up(message):
        raise DeliveryError(f"order {order['id']} was tried {message.delivery_count} times")
    if order.get("available_in") is not None:
        return Defer(order["available_in"] * 1000)
    return Ack()


def read_order(message: Message) -> dict:
    order = message.json()
    if not (
        isinstance(order, dict)
        and isinstance(order.get("id"), str)
        and is_whole(order.get("quantity"))
        and order["quantity"] <= MAX_QUANTITY
        and (order.get("available_in") is None or is_whole(order["available_in"]))
    ):
        raise Unacceptable("the body isn't an order")
    return order


def is_whole(value) -> bool:
    return type(value) is int and value >= 0


def gave_up(message: Message) -> bool:
    limit = message.header("give-up-after")
    return limit is not None and limit.isdecimal() and message.delivery_count >= int(limit)
