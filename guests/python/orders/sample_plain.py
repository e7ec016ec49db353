"""A library for tests that can stay in the snapshot."""

import os
import random
import time

print("a library may print while it is imported")

IS_FROM_SNAPSHOT = not os.path.exists("/handler.py")
STARTED = time.monotonic()
EPOCH = time.gmtime(0)
GENERATOR = random.Random()

# The garbage collector tracks none of the objects in this dictionary.
UNTRACKED = {"a key".upper(): (float("0.5"), "a value".upper())}

# Freeing every other block leaves holes in the heap.
BLOCK_LENGTH = 1000
BLOCKS = [bytes(BLOCK_LENGTH) for _ in range(400)]
HOLES = {id(block) for block in BLOCKS[::2]}
del BLOCKS[::2]


def constant():
    return "a constant"
