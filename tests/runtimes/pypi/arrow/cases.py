import arrow


def readme(message):
    ordered = arrow.get("2024-03-30T17:00:00Z").to("Europe/Berlin")
    delivery = ordered.shift(days=2)
    return delivery.isoformat(), delivery.format("dddd, D MMMM", locale="de"), delivery.humanize(ordered)
