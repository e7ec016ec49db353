"""A library for tests that can stay in the snapshot."""

import os
import random
import time

print("a library may print while it is imported")

IS_FROM_SNAPSHOT = not os.path.exists("/handler.py")
STARTED = time.monotonic()
EPOCH = time.gmtime(0)
GENERATOR = random.Random()
