"""Makes the host's handles cheaper. A request needs about a dozen.

componentize-py gives each handle a `weakref.finalize`. We don't need that, because `exchange.py` drops every handle
itself: the garbage collector would do it too late, and in an order that the host refuses.
"""

import functools
import types
import weakref

from wit_world.imports import wasi_http_types

_finalize = weakref.finalize


class Finalizer(functools.partial):
    """Drops a handle when it is called."""

    def detach(self):
        return None, self.func, self.args, None


def create_finalizer(_resource, drop, kind, handle):
    return Finalizer(drop, kind, handle)


def install():
    """Must be the last step of the build. componentize-py then looks up `weakref.finalize`, and keeps it."""
    weakref.finalize = create_finalizer
    wasi_http_types.weakref = types.SimpleNamespace(finalize=create_finalizer)


def resume():
    weakref.finalize = _finalize
