"""A library for tests that draws from its own generator when it is imported."""

import random

ID = random.Random().getrandbits(64)
