"""Replaces the native module of confluent_kafka, so that the package's other parts can be imported."""

import importlib.metadata
import zlib


class KafkaException(Exception):  # noqa: N818
    pass


class NoOAuth:
    def __init__(self, *_args, **_kwargs):
        raise RuntimeError("a handler can't use OAuth with the Schema Registry; use basic authentication or a token")


def version() -> str:
    return importlib.metadata.version("confluent-kafka")


def __getattr__(name: str):
    """Makes up any other name that the package imports: a number for a constant of its enums, or else a class.

    The package can extend such a class, but creating an object of it raises.
    """
    if name.startswith("__"):
        raise AttributeError(name)
    if name.isupper():
        return zlib.crc32(name.encode())

    def refuse(*_args, **_kwargs):
        raise RuntimeError(f"a handler can't use {name} of confluent_kafka; the host talks to brokers")

    return type(name, (Exception,) if name.endswith("Exception") else (), {"__init__": refuse})
