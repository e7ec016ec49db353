"""Says whose work is running. An instance has one event loop, so tasks and timers outlive their message.

Only the current message's own work may publish and run SQL, because the message's outcome decides whether those take
effect. All other work is background work.
"""

from contextvars import ContextVar

#: The owner of the running code: the number of a message, from 1 on, or 0 for the top-level code of modules. Each task
#: and timer inherits the owner of the code that has created it. None means that we can't tell, because a library has
#: started its work in an empty context.
owner: ContextVar[int | None] = ContextVar("pumphouse_owner", default=None)

#: The number of the message that is being handled. None while modules load, or only background work runs.
current: int | None = None


def enter_modules():
    owner.set(0)


def enter_message(number: int):
    global current
    current = number
    owner.set(number)


def leave_message():
    global current
    current = None


def is_own_work() -> bool:
    """Whether the running code belongs to the current message. Code without a known owner counts as the message's."""
    return current is not None and owner.get() in (current, None)
