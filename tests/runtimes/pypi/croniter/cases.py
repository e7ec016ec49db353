from datetime import UTC, datetime

from croniter import croniter


def readme(message):
    schedule = croniter("30 9 * * mon-fri", datetime(2024, 3, 28, 12, tzinfo=UTC))
    runs = [schedule.get_next(datetime).isoformat() for _ in range(3)]
    return runs, croniter.is_valid("61 * * * *")
