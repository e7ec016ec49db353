from datetime import date

from babel.dates import format_date
from babel.numbers import format_currency


def readme(message):
    return [
        (format_date(date(2024, 3, 1), "full", locale=locale), format_currency(1234567.5, "EUR", locale=locale))
        for locale in ["en_US", "de_DE", "hi_IN"]
    ]
