"""A library for tests that draws a random value when it is imported."""

import uuid

TOKEN = uuid.uuid4()
