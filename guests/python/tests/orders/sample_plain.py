"""A library for tests that reads no variable and no date at import, so instances can use the snapshot's copy."""

import random
import sys
import time
from pathlib import Path

print("a library may print while it is imported")

IS_FROM_SNAPSHOT = sys.argv != ["handler"]
# Neither a missing file nor this package's file keeps instances from using the snapshot.
HAS_FILES = Path("missing.json").exists(), Path(__file__).exists()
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

# Leaves one large hole in the heap. The build clears this cache just before the snapshot, which frees the block so late
# that no other objects move into its place.
LARGE_HOLE_SIZE = 2 << 20
sys.path_importer_cache["/hole"] = bytes(LARGE_HOLE_SIZE)
LARGE_HOLE = id(sys.path_importer_cache["/hole"])
# This block lands after the large one, and `clear` shrinks it in place. The rest that stays keeps the hole from merging
# with the free end of the heap.
AFTER_LARGE_HOLE = bytearray(LARGE_HOLE_SIZE)
AFTER_LARGE_HOLE.clear()


def constant():
    return "a constant"
