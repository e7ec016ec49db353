"""A library for tests that reads the clock through `time` when it is imported."""

from time import time

IMPORTED = time()
