import xmltodict


def readme(message):
    order = xmltodict.parse('<order id="7"><item sku="A-1">Tea &amp; milk</item><item sku="B-2">Café</item></order>')
    order["order"]["status"] = "paid"
    return order, xmltodict.unparse(order, pretty=True)
