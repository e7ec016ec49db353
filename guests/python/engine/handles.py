"""Makes *handles* cheaper: the Python objects that refer to an object in the host, such as a request.

This is only for speed. A streamed HTTP request needs about a dozen handles.

componentize-py gives each handle a `weakref.finalize`, so that the garbage collector *drops* it, which frees the host's
object. We can't rely on that: the collector would drop handles too late, and in an order that the host refuses. So
exchange.py drops every handle itself. That makes `weakref.finalize` wasted work, so we replace it with the cheaper
`Finalizer`.
"""

import functools
import types
import weakref

from wit_world.imports import wasi_http_types

_finalize = weakref.finalize


class Finalizer(functools.partial):
    """Drops a handle when it is called."""

    def detach(self):
        """Called when the handle gets another owner. Returns what `weakref.finalize.detach` does."""
        return None, self.func, self.args, None


def create_finalizer(_resource, drop, kind, handle):
    return Finalizer(drop, kind, handle)


def install():
    """Must be the last step of the build, or libraries would get our replacement too.

    Right afterwards, componentize-py looks up `weakref.finalize` once, and keeps what it finds.
    """
    weakref.finalize = create_finalizer
    # The generated module `wasi_http_types` looks up `weakref.finalize` at each use, so after `resume` it would get the
    # real one. We give it a private `weakref` that keeps our replacement.
    wasi_http_types.weakref = types.SimpleNamespace(finalize=create_finalizer)


def resume():
    """Gives the handler and its libraries the real `weakref.finalize` back."""
    weakref.finalize = _finalize
