"""Google's clients import `aio` from here."""

from . import aio
