from datetime import datetime, timedelta

import pytz


def readme(message):
    berlin = pytz.timezone("Europe/Berlin")
    ordered = berlin.localize(datetime(2024, 3, 30, 18))
    delivery = berlin.normalize(ordered + timedelta(hours=24))
    return delivery.isoformat(), delivery.astimezone(pytz.timezone("America/New_York")).strftime("%F %R %Z")
