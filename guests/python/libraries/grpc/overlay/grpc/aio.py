"""Asynchronous gRPC. Creating a channel fails."""

from . import _define


def __getattr__(name: str):
    return _define(name, globals())
