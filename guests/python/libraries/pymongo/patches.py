"""Lets pymongo work without its threads.

pymongo's *monitors* are threads that would check each server regularly. We run their checks only while an operation
waits for a suitable server. That is enough to notice a failover: pymongo forgets what it knew about a server that has
failed, so the next operation has to wait.
"""

import contextvars
import sys
import time
import weakref

from ...platform import threads, tls

#: The names of pymongo's threads that aren't monitors. We run their functions before an operation, if they are due.
HOUSEKEEPING = ("pymongo_kill_cursors_thread", "pymongo_events_thread")

#: For each `PeriodicExecutor` that would have started such a thread, when its function is due.
_due = weakref.WeakKeyDictionary()


def patch_executor(periodic_executor):
    def open(executor):
        executor._stopped = False
        if executor._name in HOUSEKEEPING:
            _due.setdefault(executor, time.monotonic() + executor._interval)

    periodic_executor.PeriodicExecutor.open = open


def run_housekeeping():
    for executor, due in list(_due.items()):
        if due <= time.monotonic() and not executor._stopped:
            # The function may start an operation itself, which must not run the function again.
            _due[executor] = float("inf")
            try:
                # pymongo keeps an operation's timeout in a context variable. An empty context hides that from the
                # function, as a thread would.
                contextvars.Context().run(executor._target)
            finally:
                _due[executor] = time.monotonic() + executor._interval


class ServerChecker:
    """Replaces the `threading.Condition` on which an operation waits for the monitors, and does their work instead."""

    def __init__(self, topology):
        self._topology = weakref.proxy(topology)
        #: For each address, the earliest time for its next check.
        self._next_check = {}

    def notify_all(self):
        pass

    def wait(self, seconds: float):
        """Checks the server whose turn is next. We check only one, because the others may be down and not needed."""
        servers = self._topology._servers
        if not servers:
            threads.original_sleep(seconds)
            return

        address = min(servers, key=lambda address: self._next_check.get(address, 0))
        monitor = servers[address]._monitor
        # Our patched `time.sleep` would run the tasks of thread pools, which may need the topology's lock that we hold.
        threads.original_sleep(max(self._next_check.get(address, 0) - time.monotonic(), 0))
        self._topology._lock.release()
        try:
            contextvars.Context().run(monitor._run)
            monitor._reset_connection()
        finally:
            self._topology._lock.acquire()
        self._next_check[address] = time.monotonic() + seconds

        # If every server lacks a grant or a trusted certificate, fail now. pymongo would keep trying for 30 s, so the
        # call would end at its deadline, without the advice in these errors.
        errors = [str(server.description.error) for server in servers.values()]
        if errors and all("grants.tcp" in error or tls.CA_FILE in error for error in errors):
            raise sys.modules["pymongo.errors"].ServerSelectionTimeoutError("; ".join(errors))


def patch_topology(module):
    select_servers = module.Topology.select_servers

    def check_and_select(topology, *args, **kwargs):
        if not isinstance(topology._condition, ServerChecker):
            topology._condition = ServerChecker(topology)
        run_housekeeping()
        servers = select_servers(topology, *args, **kwargs)
        for server in servers:
            # Make the pool check a connection before every use. By default, it assumes that one that was used in the
            # last second is still open.
            server.pool._check_interval_seconds = 0
        return servers

    module.Topology.select_servers = check_and_select


def patch_client(pymongo):
    def refuse(*_args, **_kwargs):
        # The asynchronous client's monitors are asyncio tasks, which would run only during calls.
        raise pymongo.errors.ConfigurationError("a handler can't use AsyncMongoClient; use MongoClient")

    if hasattr(pymongo, "AsyncMongoClient"):
        pymongo.AsyncMongoClient.__new__ = refuse


def patch_resolver(resolver):
    def refuse(*_args, **_kwargs):
        raise resolver.ConfigurationError("a handler can't look up mongodb+srv://; list the servers after mongodb://")

    resolver._SrvResolver.__init__ = refuse
