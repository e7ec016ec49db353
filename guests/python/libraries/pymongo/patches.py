"""Lets pymongo work without its threads.

Its *monitors* would check each server regularly. We run them only while an operation waits for a suitable server. That
also happens after a failover, because pymongo forgets what it knew about a server that has failed.
"""

import contextvars
import sys
import time
import weakref

from ...platform import threads, tls

#: The threads that aren't monitors. We run their functions before an operation, if they are due.
HOUSEKEEPING = ("pymongo_kill_cursors_thread", "pymongo_events_thread")

#: When each of their executors is due.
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
            # Its function may start an operation too, which must not run it again.
            _due[executor] = float("inf")
            try:
                # Like a thread, it doesn't see the operation's timeout.
                contextvars.Context().run(executor._target)
            finally:
                _due[executor] = time.monotonic() + executor._interval


class ServerChecker:
    """Replaces the condition on which an operation waits for the monitors."""

    def __init__(self, topology):
        self._topology = weakref.proxy(topology)
        #: For each address, the earliest time for its next check.
        self._next_check = {}

    def notify_all(self):
        pass

    def wait(self, seconds: float):
        """Checks only one server, because the others may be down and not needed."""
        servers = self._topology._servers
        if not servers:
            threads.original_sleep(seconds)
            return

        address = min(servers, key=lambda address: self._next_check.get(address, 0))
        monitor = servers[address]._monitor
        # `time.sleep` would run the tasks of thread pools, which may need the lock.
        threads.original_sleep(max(self._next_check.get(address, 0) - time.monotonic(), 0))
        self._topology._lock.release()
        try:
            contextvars.Context().run(monitor._run)
            monitor._reset_connection()
        finally:
            self._topology._lock.acquire()
        self._next_check[address] = time.monotonic() + seconds

        # pymongo would keep trying for 30 s. The call's deadline would come first, and hide the advice.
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
            # By default, a pool assumes that a connection from the last second is still open.
            server.pool._check_interval_seconds = 0
        return servers

    module.Topology.select_servers = check_and_select


def patch_client(pymongo):
    def refuse(*_args, **_kwargs):
        # Its monitors are tasks, which would run only during calls.
        raise pymongo.errors.ConfigurationError("a handler can't use AsyncMongoClient; use MongoClient")

    if hasattr(pymongo, "AsyncMongoClient"):
        pymongo.AsyncMongoClient.__new__ = refuse


def patch_resolver(resolver):
    def refuse(*_args, **_kwargs):
        raise resolver.ConfigurationError("a handler can't look up mongodb+srv://; list the servers after mongodb://")

    resolver._SrvResolver.__init__ = refuse
