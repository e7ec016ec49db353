from attrs import define
from cattrs import structure, unstructure


@define
class Item:
    sku: str
    quantity: int = 1


@define
class Order:
    items: list[Item]
    note: str | None = None


def readme(message):
    order = structure({"items": [{"sku": "A-1", "quantity": "2"}, {"sku": "B-2"}]}, Order)
    return order, unstructure(order)
