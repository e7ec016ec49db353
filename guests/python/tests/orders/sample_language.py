"""A library for tests that reads a variable when it is imported."""

import os

LANGUAGE = os.getenv("SAMPLE_LANGUAGE", "en")
