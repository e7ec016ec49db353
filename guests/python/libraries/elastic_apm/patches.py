"""Lets Elastic APM send its events without a thread.

In a handler, starting a thread raises an error. The agent ignores that error, and would wait ten seconds after each
message.
"""

import os

MAX_WAITING_SPANS = 1000


def patch_elastic_transport(base):
    queue = base.Transport.queue

    def queue_and_send(transport, event_type, data, flush=False):
        queue(transport, event_type, data, flush)
        # We send every event immediately, except spans, which go with their transaction. We also send if many spans are
        # waiting, because a full queue would drop the "close" event below.
        if event_type != "span" or transport._event_queue.qsize() >= MAX_WAITING_SPANS:
            # The thread's function sends what is in the queue, and returns when it finds "close".
            queue(transport, "close", None)
            transport._process_queue()

    base.Transport.queue = queue_and_send
    # The agent reports the parent's process id with each request, but a handler has no parent process.
    os.getppid = lambda: 0


def patch_elastic_options(disttracing):
    """Replaces `TracingOptions`, which every trace needs. The original uses `ctypes`, which doesn't exist here."""

    class TracingOptions:
        def __init__(self, recorded=False, asByte=0):
            self.asByte = asByte | bool(recorded)

        @property
        def recorded(self) -> int:
            return self.asByte & 1

        def __eq__(self, other):
            return self.asByte == other.asByte

    disttracing.TracingOptions = TracingOptions
