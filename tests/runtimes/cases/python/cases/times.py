"""Dates, clocks and time zones."""

import calendar
import os
import time
from datetime import UTC, date, datetime, timedelta
from email.utils import format_datetime, parsedate_to_datetime
from zoneinfo import ZoneInfo


def formats_hour_without_zero(message):
    return datetime(2026, 3, 29, 15, 4).strftime("%l:%M %p")


def formats_with_flags_of_linux(message):
    formats = ["%k|%P|%-d|%_m|%-l|%e", "%^a %^B %#p", "%10Y|%5d|%-5d|%8b", "%Q|100%%|%Ey|%Od", "%-H:%M:%S.%f"]
    return [datetime(2026, 3, 9, 5, 4).strftime(text) for text in formats]


def refreshes_first_time_by_monotonic_clock(message):
    """The clock starts when the machine boots. The interval is short, so that a new machine has passed it too."""
    last_refresh = 0
    return time.monotonic() - last_refresh > 10


def sets_zone_with_tzset(message):
    os.environ["TZ"] = "America/New_York"
    time.tzset()
    return datetime.fromtimestamp(1_782_907_200).isoformat(), time.tzname


def parses_iso_timestamps(message):
    timestamps = ["2026-03-29T10:00:00Z", "2026-03-29 10:00:00-05:00", "2026-03-29T10:00:00.123456+0530"]
    return [datetime.fromisoformat(timestamp).astimezone(UTC).isoformat() for timestamp in timestamps]


def parses_access_log_time(message):
    return datetime.strptime("29/Mar/2026:10:15:32 -0500", "%d/%b/%Y:%H:%M:%S %z").timestamp()


def formats_date_for_letter(message):
    return date(2026, 3, 5).strftime("%A, %B %-d, %Y")


def converts_to_customer_zones(message):
    shipped = datetime(2026, 7, 1, 12, tzinfo=UTC)
    zones = ["Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata"]
    return [shipped.astimezone(ZoneInfo(zone)).strftime("%F %R %Z") for zone in zones]


def adds_day_across_clock_change(message):
    start = datetime(2026, 3, 28, 9, tzinfo=ZoneInfo("Europe/Berlin"))
    end = start + timedelta(days=1)
    return end.isoformat(), end.timestamp() - start.timestamp()


def finds_billing_period(message):
    day = date(2028, 2, 10)
    _, length = calendar.monthrange(day.year, day.month)
    return day.replace(day=length), calendar.month_name[day.month], day.isocalendar()


def converts_mail_date(message):
    sent = parsedate_to_datetime("Sun, 29 Mar 2026 10:00:00 +0200")
    return format_datetime(sent.astimezone(UTC), usegmt=True)


def handles_expiry_after_2038(message):
    expiry = 4_102_444_800
    return datetime.fromtimestamp(expiry, UTC).isoformat(), time.strftime("%c", time.gmtime(expiry))


def measures_sleep(message):
    start = time.perf_counter()
    time.sleep(0.02)
    return time.perf_counter() - start >= 0.015
