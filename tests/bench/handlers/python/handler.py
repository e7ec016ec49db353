from pumphouse import Ack, Reject


def handle(message):
    order = message.json()
    return Ack() if order["quantity"] > 0 else Reject(f"order {order['id']} is empty")
