"""A library for tests that depends on a variable only through another library."""

from sample_language import LANGUAGE

GREETING = {"en": "hello", "de": "hallo"}[LANGUAGE]
