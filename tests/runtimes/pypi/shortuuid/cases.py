import shortuuid


def readme(message):
    ids = {shortuuid.uuid() for _ in range(100)}
    order_id = shortuuid.uuid(name="https://example.com/orders/7")
    return len(ids), {len(text) for text in ids}, order_id, shortuuid.decode(order_id)
