"""Stands in for grpcio. Code can import it, and create channels and stubs. Calls fail, except for those in _rest.py."""

import enum
import importlib.metadata

from pumphouse_runtime.libraries.google.patches import refuse_grpc

from . import _rest

__version__ = importlib.metadata.version("grpcio")

_CODES = """OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED
    RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS
    UNAUTHENTICATED""".split()
StatusCode = enum.Enum("StatusCode", {it: (number, it.lower().replace("_", " ")) for number, it in enumerate(_CODES)})
Compression = enum.IntEnum("Compression", ["NoCompression", "Deflate", "Gzip"], start=0)


class Channel:
    def __init__(self, url: str, credentials=None):
        self.url = url
        #: The credentials object of google-auth, or None.
        self.credentials = credentials

    def unary_unary(self, method, request_serializer=None, response_deserializer=None, **_options):
        def call(request, timeout=None, metadata=None, **_options):
            if method not in _rest.METHODS:
                refuse_grpc(method)
            return _rest.call(self, method, request, response_deserializer, timeout, metadata)

        return call

    unary_stream = stream_unary = stream_stream = unary_unary

    def close(self):
        pass

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        pass


def insecure_channel(target, options=None, compression=None):
    return Channel(f"http://{target}")


def secure_channel(target, credentials, options=None, compression=None):
    return Channel(f"https://{target.removesuffix(':443')}", credentials)


def intercept_channel(channel, *_interceptors):
    return channel


def ssl_channel_credentials(*_arguments, **_options):
    return None


# These three pass google-auth's credentials on to `secure_channel`.
def metadata_call_credentials(metadata_plugin, name=None):
    return getattr(metadata_plugin, "_credentials", None)


def composite_channel_credentials(_channel_credentials, call_credentials, *_others):
    return call_credentials


def compute_engine_channel_credentials(call_credentials):
    return call_credentials


def _define(name: str, module: dict):
    """Adds any other name to a module: an empty class to inherit from or to catch, or a function that fails."""
    if name.startswith("_") or name == "experimental":
        raise AttributeError(name)
    if name[0].isupper():
        bases = (Exception,) if name.endswith("Error") else ()
        module[name] = type(name, bases, {"__class_getitem__": classmethod(lambda cls, _item: cls)})
    else:
        module[name] = lambda *_arguments, **_options: refuse_grpc(f"{module['__name__']}.{name}")
    return module[name]


# This import must come after `_define`, which aio.py needs. Without it, `__getattr__` would make up a `grpc.aio`.
from . import aio


def __getattr__(name: str):
    return _define(name, globals())
