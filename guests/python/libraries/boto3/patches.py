"""Loads botocore's descriptions of AWS into the snapshot. Otherwise every instance would parse megabytes of JSON.

The *snapshot* is the interpreter's memory at the end of the build. Every instance starts from it.
"""

import contextlib
import os
import sys

from .. import Hooks

#: The kinds of JSON files with which botocore describes a service. It calls them models.
MODELS = ["service-2", "endpoint-rule-set-1", "paginators-1", "waiters-2", "resources-1"]


def preload(services: list[str]):
    """Loads the descriptions of `services`: the names, such as "s3", that install.py found in the handler's code."""
    if "botocore" not in sys.modules:
        return

    # Preloading is only for speed. If it fails, botocore loads the descriptions in the instance.
    with contextlib.suppress(Exception):
        import boto3

        share_cache(sys.modules["botocore.loaders"].Loader)
        # This session sends nothing, so its credentials are made up. We call it only to fill the shared cache.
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
    """Puts a session into the snapshot, because creating one takes longer than creating a client.

    The first caller of `get_session` gets it. It still sees the instance's variables, because a session reads its
    settings only when it needs them.
    """
    get_session = botocore.session.get_session
    prepared, handlers = [get_session()], list(botocore.handlers.BUILTIN_HANDLERS)

    def get_prepared_session(env_vars=None):
        # A session applies botocore's event handlers and initializers when it is created. The prepared session would
        # lack any that were registered after the build, so we use it only if there are no new ones.
        is_same = env_vars is None and botocore.handlers.BUILTIN_HANDLERS == handlers and not botocore._INITIALIZERS
        return prepared.pop() if prepared and is_same else get_session(env_vars)

    botocore.session.get_session = get_prepared_session


def share_cache(loader_class):
    """Lets all sessions with the default search path use the same descriptions.

    Each session normally has a separate cache, so the handler's session would find nothing of what we have loaded.
    """
    cache, initialize = {}, loader_class.__init__

    def initialize_with_cache(self, *args, **kwargs):
        initialize(self, *args, **kwargs)
        if not args and not kwargs:
            self._cache = cache

    loader_class.__init__ = initialize_with_cache


def remove_documentation(model: dict):
    """Makes the snapshot smaller. Documentation is most of a description, and only `help()` reads it."""
    for key, value in model.items():
        if key == "documentation" and isinstance(value, str):
            model[key] = ""
        elif isinstance(value, dict):
            remove_documentation(value)


def set_default_region():
    """boto3 reads only AWS_DEFAULT_REGION. Lambda sets both variables, so we do too."""
    if "AWS_REGION" in os.environ:
        os.environ.setdefault("AWS_DEFAULT_REGION", os.environ["AWS_REGION"])


HOOKS = Hooks(preload=preload, resume=set_default_region)
