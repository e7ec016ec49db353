"""Keeps instances from writing to the snapshot.

The snapshot is the interpreter's memory after the build has imported the libraries, and every instance starts from it.
Instances share each of its pages until they write to that page. To change one byte, an instance needs a copy of 4 KiB.
Python would write to most pages, for three reasons:

- It changes an object's reference count at each use. So we make the objects *immortal*, as `None` is.
- The garbage collector writes to every object that it visits. So we hide the objects from it, with `gc.freeze`.
- New objects go into the *holes* that freed ones have left between the old. So we fill the small holes, and split the
  large ones.

An immortal object can still change, but is never freed. Its finalizer never runs, and weak references to it stay alive.
"""

import gc
import sys
from collections import deque
from types import CodeType

# From ../build/immortal.py. `make_immortal` returns its argument.
from _immortal import count_pages, make_immortal

#: `malloc` adds a header to each block, and rounds the sum up to a multiple of `ALIGNMENT`.
ALIGNMENT, HEADER_SIZE = 16, 4
#: A *filler* is a block that we allocate only to occupy a hole. This is a filler's largest size. Holes of twice this
#: size (4 KiB, one page) or more stay free: new objects can fill whole pages there, and fillers would waste too much of
#: `limits.memory`.
MAX_FILLER_SIZE = 2048
#: A *divider* is a block that splits a large hole into *parts*.
DIVIDER_SIZE = 8 * 1024
FIRST_PART_SIZE = 64 * 1024


def share():
    """Prepares the memory for being shared. Must run just before the snapshot is taken."""
    # Otherwise garbage would become immortal too.
    gc.collect()
    make_all_immortal()
    gc.freeze()

    # The next two calls free the names in the cache of attributes, and the tuples, floats and so on that the
    # interpreter keeps for reuse. If an instance freed them later, they would leave holes that we haven't filled.
    sys._clear_internal_caches()
    gc.collect()

    split_large_holes()
    # Large sizes come first, because a filler may leave a smaller hole next to it.
    for size in range(MAX_FILLER_SIZE, 0, -ALIGNMENT):
        fill_holes(size)


def make_all_immortal():
    """Makes every object immortal that we can reach.

    The garbage collector lists only containers, and not all of them. We find the other objects through those it lists.

    We miss objects that only native code knows. They still work, but their pages may be copied.
    """
    for container in gc.get_objects():
        unvisited = [container]
        while unvisited:
            parent = make_immortal(unvisited.pop())
            # A string stores its hash when that is first needed. We compute it now, so that no instance writes it.
            if type(parent) is str:
                hash(parent)
                continue

            children = list_children(parent)
            # We skip the children that the collector tracks, because the outer loop reaches those.
            unvisited += [child for child in children if not gc.is_tracked(child) and not sys._is_immortal(child)]


def list_children(parent) -> list:
    """Returns the objects that `parent` refers to. `gc.get_referents` leaves out some that can't be in a cycle."""
    # Not `isinstance`, which would run the code of a proxy's `__class__`.
    kind = type(parent)
    if kind is CodeType:
        return [parent.co_consts, parent.co_names, parent.co_name, parent.co_qualname, parent.co_filename]
    if issubclass(kind, dict):
        return [*gc.get_referents(parent), *dict.keys(parent)]
    return gc.get_referents(parent)


def split_large_holes():
    """Keeps `malloc` from spreading short-lived objects over megabytes of the snapshot.

    Once `malloc` has started to cut small blocks from a hole, it prefers the rest of that hole to all free blocks that
    don't fit exactly. So each message would write to a few new pages, until the hole ends.

    So we split the large holes into parts. When a part is used up, `malloc` continues with the smallest free one. It
    would take turns between parts of equal size, and so write to all of them. That is why each part is larger than the
    previous one, which also leaves room for larger objects.
    """
    part_size = FIRST_PART_SIZE
    start = end = None
    for block in occupy_large_holes():
        # `id` is an object's address. A block that doesn't directly follow the previous one starts a new hole.
        if id(block) != end:
            start = id(block)
        end = id(block) + DIVIDER_SIZE

        if end - start > part_size:
            make_immortal(block)
            start = end
            part_size += part_size // 8


def occupy_large_holes() -> deque[bytes]:
    """Returns as many blocks of `DIVIDER_SIZE` as fit into the holes, hole by hole."""
    length = DIVIDER_SIZE - HEADER_SIZE - sys.getsizeof(b"")
    # A deque, because a growing list would itself take large blocks from the holes.
    blocks = deque()
    pages = count_pages()
    while count_pages() == pages:
        blocks.append(bytes(length))

    # The last adjacent blocks are in the free end of the heap. We needn't split that area, because `malloc` never
    # prefers it to a hole.
    last = blocks.pop()
    while blocks and id(blocks[-1]) + DIVIDER_SIZE == id(last):
        last = blocks.pop()
    return blocks


def fill_holes(size: int):
    """Allocates blocks that are never freed, until no hole of this size is left.

    `malloc` prefers a hole that fits exactly, and two holes are never adjacent. So if it returns two adjacent blocks,
    it has started to cut up a larger area. We free those two again.
    """
    length = size - HEADER_SIZE - sys.getsizeof(b"")
    # Even the shortest `bytes` is too large for the smallest holes.
    allocate = (lambda: bytes(length)) if length > 0 else object

    previous, block = allocate(), allocate()
    while id(block) != id(previous) + size:
        make_immortal(previous)
        previous, block = block, allocate()
