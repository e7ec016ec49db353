"""Lets Google's clients work without gRPC and threads.

install.py has the changes to their files, and ../google_pubsub those to Pub/Sub's client.
"""

import os
import sys

from ...engine.unusable import PartialModule
from .. import Hooks

STREAM_CHUNK_BYTES = 16 * 1024


def refuse_grpc(name: str):
    raise NotImplementedError(
        f"{name} needs gRPC, which a handler can't use; use the service's HTTP API, as the newest releases of Google's "
        "synchronous clients do"
    )


def patch_generated_client(module):
    """Gives a client its REST transport, even if it asks for gRPC.

    Older releases have no REST transport. They keep their gRPC channel, which ../grpc replaces.
    """
    for name, value in vars(module).items():
        if name.endswith("ClientMeta") and "rest" in value._transport_registry:
            transports = value._transport_registry
            transport_module = sys.modules[transports["rest"].__module__]
            errors = {"from_http_response": error_from_response}
            transport_module.core_exceptions = PartialModule(transport_module.core_exceptions, errors)
            if "grpc" in transports:
                transports["grpc"] = transports["rest"] = accept_channels(transports["rest"], transports["grpc"])


def accept_channels(rest_transport: type, grpc_transport: type) -> type:
    """Returns a REST transport that also accepts a gRPC channel, and takes its address and credentials from that.

    Firestore's client passes a channel, and so do clients that use an emulator.
    """

    class RestTransport(rest_transport):
        create_channel = grpc_transport.create_channel

        def __init__(self, *, channel=None, **options):
            if channel:
                from google.auth.credentials import AnonymousCredentials

                options.update(host=channel.url, credentials=channel.credentials or AnonymousCredentials())
            super().__init__(**options)

    return RestTransport


def error_from_response(response) -> Exception:
    """Returns the error that gRPC would raise. Code catches `AlreadyExists`, but REST has only `Conflict`."""
    import grpc
    from google.api_core import exceptions

    try:
        body = response.json()
        # Over REST, a streamed response is a JSON list, and its last item has the error.
        error = (body[-1] if isinstance(body, list) else body)["error"]
        kind = exceptions.exception_class_for_grpc_status(grpc.StatusCode[error["status"]])
    except (LookupError, TypeError, ValueError):
        return exceptions.from_http_status(response.status_code, response.text, response=response)

    exception = kind(error.get("message", ""), response=response)
    # Older releases have no parameter for this.
    exception._details = error.get("details", [])
    return exception


def patch_firestore(base_client):
    """Makes Firestore's client use REST. It names the gRPC transport directly, and so bypasses our general patch."""
    client_class = base_client.BaseClient
    create_api = client_class._firestore_api_helper

    def create_rest_api(self, transport, api_class, module):
        if "Async" not in transport.__name__:
            # `patch_generated_client` has registered the REST transport under this name.
            transport = api_class.get_transport_class("grpc")
        return create_api(self, transport, api_class, module)

    def emulator_channel(self, transport):
        import grpc

        return (grpc.aio if "Async" in transport.__name__ else grpc).insecure_channel(self._emulator_host)

    client_class._firestore_api_helper = create_rest_api
    # Older releases would connect to the emulator with TLS, which it doesn't have.
    client_class._emulator_channel = emulator_channel


def patch_rest_streams(rest_streaming):
    """Makes streamed responses read larger chunks, and ignore blank text outside of the JSON.

    The original reads one byte at a time, and fails on the newline after the answer of Firestore's emulator.
    """
    iterator = rest_streaming.ResponseIterator
    initialize, process = iterator.__init__, iterator._process_chunk

    def initialize_with_chunks(self, response, *arguments, **options):
        initialize(self, response, *arguments, **options)
        self._response_itr = response.iter_content(STREAM_CHUNK_BYTES, decode_unicode=True)

    def process_unless_blank(self, chunk: str):
        if self._level > 0 or not chunk.isspace():
            process(self, chunk)

    iterator.__init__, iterator._process_chunk = initialize_with_chunks, process_unless_blank


def patch_metadata(metadata):
    """Tells google-auth whether there is a metadata server. Otherwise it would spend several seconds looking for one.

    There is one if the handler has `grants.google_service_account`, which sets GCE_METADATA_HOST.
    """
    metadata.ping = lambda *_arguments, **_options: "GCE_METADATA_HOST" in os.environ


def prefer_http(client):
    """Makes the client of Logging or Datastore use its handwritten code for HTTP instead of gRPC."""
    client._USE_GRPC = False


def patch_log_transports(transports):
    transports.BackgroundThreadTransport = transports.SyncTransport


def patch_streams(bidi):
    bidi.BackgroundConsumer.start = lambda _self: refuse_grpc("listening to a stream")


def advise(error: BaseException) -> str | None:
    if type(error).__name__ == "DefaultCredentialsError" and "GCE_METADATA_HOST" not in os.environ:
        return "to give the handler a Google identity, add `grants.google_service_account`"
    return None


HOOKS = Hooks(advise=advise)
