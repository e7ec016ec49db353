"""Loads botocore's descriptions of AWS into the snapshot. Otherwise every instance would parse megabytes of JSON."""

import contextlib
import sys

MODELS = ["service-2", "endpoint-rule-set-1", "paginators-1", "waiters-2", "resources-1"]


def preload(services: list[str]):
    if "botocore" not in sys.modules:
        return

    # Whatever fails here, the handler loads itself if it needs it.
    with contextlib.suppress(Exception):
        import boto3

        share_cache(sys.modules["botocore.loaders"].Loader)
        session = boto3.Session("key", "secret", region_name="us-east-1")
        session.get_available_partitions()
        for model in MODELS:
            session._loader.list_available_services(model)

        # Creating clients also imports the modules that they need.
        for service in services:
            with contextlib.suppress(Exception):
                remove_documentation(session._loader.load_service_model(service, "service-2", api_version=None))
                session.client(service)
                session.resource(service)

        prepare_session(sys.modules["botocore"])


def prepare_session(botocore):
    """Creates the first session, which takes longer than a client. It reads its settings only when it needs them."""
    get_session = botocore.session.get_session
    prepared, handlers = [get_session()], list(botocore.handlers.BUILTIN_HANDLERS)

    def get_prepared_session(env_vars=None):
        is_same = env_vars is None and botocore.handlers.BUILTIN_HANDLERS == handlers and not botocore._INITIALIZERS
        return prepared.pop() if prepared and is_same else get_session(env_vars)

    botocore.session.get_session = get_prepared_session


def share_cache(loader_class):
    """Lets all sessions with the default search path use the same descriptions."""
    cache, initialize = {}, loader_class.__init__

    def initialize_with_cache(self, *args, **kwargs):
        initialize(self, *args, **kwargs)
        if not args and not kwargs:
            self._cache = cache

    loader_class.__init__ = initialize_with_cache


def remove_documentation(model: dict):
    """It is most of a description, and only `help()` reads it."""
    for key, value in model.items():
        if key == "documentation" and isinstance(value, str):
            model[key] = ""
        elif isinstance(value, dict):
            remove_documentation(value)
