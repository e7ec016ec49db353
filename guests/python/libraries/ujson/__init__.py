"""ujson can't work without its native code."""

from .. import Library

LIBRARY = Library(native_advice={"ujson": "use json or orjson"})
