from prometheus_client import CollectorRegistry, Counter, Histogram, disable_created_metrics, generate_latest


def readme(message):
    disable_created_metrics()
    registry = CollectorRegistry()
    orders = Counter("orders", "Orders by status.", ["status"], registry=registry)
    totals = Histogram("order_euros", "Order totals.", buckets=[10, 100], registry=registry)
    for total in [4.5, 16.5, 250]:
        orders.labels("paid").inc()
        totals.observe(total)
    return generate_latest(registry).decode()
