"""Repairs two bugs in the WebAssembly code of componentize-py 0.25.1. Remove each repair when a release has fixed it.

Each repair is a regular expression for bytes of WebAssembly, and its replacement. Their comments give the instructions.
A replacement has the same length as the original, filled up with `nop`, so nothing else in the component moves.
"""

import re
from pathlib import Path

from . import BuildError

#: `maybe_pop_list` copies each `bytes` object that goes to the host, and never frees the copy. Every byte that an
#: instance sends would use up memory permanently. The copy isn't needed, because the caller keeps the object alive.
LEAK = (
    # __rust_alloc(length, 1), followed by as_bytes() of the object in local 1
    rb"\x20\x00\x41\x01\x10.{5}(?=\x21\x04\x20\x03\x41\x08\x6a\x20\x01\x10)",
    # Instead of new memory, use the address of the object's own bytes:
    # local.get 1; i32.const 16, the size of the object's header; i32.add; five times nop
    b"\x20\x01\x41\x10\x6a" + b"\x01" * 5,
)

#: `cabi_realloc` returns address 0 if the memory is full. The host would then overwrite the interpreter with a response.
UNCHECKED_ALLOCATION = (
    # the end of its checks; a call that does nothing; __rust_alloc(size, alignment); local.set 2
    rb"(?<=\x20\x02\x6b\x4b\x0d\x02)\x10.{5}(\x20\x03\x20\x02\x10.{5})\x21\x02(?=\x20\x04\x41\x10\x6a)",
    # Stop the instance if the address is 0:
    # the same allocation; local.tee 2; i32.eqz; if; unreachable; end; nop
    rb"\g<1>" + b"\x22\x02\x45\x04\x40\x00\x0b\x01",
)


def apply(component: Path):
    code = component.read_bytes()
    for pattern, replacement in (LEAK, UNCHECKED_ALLOCATION):
        code, count = re.subn(pattern, replacement, code, flags=re.DOTALL)
        if count != 1:
            raise BuildError("this machine's build of componentize-py isn't the expected one; please report that")
    component.write_bytes(code)
