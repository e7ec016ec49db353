"""Finds out what an asyncio task is waiting for."""

import asyncio
import opcode

from . import errors, owners

JUMP_BACKWARD = opcode.opmap["JUMP_BACKWARD"]

#: In these, a task waits for time to pass or for another task, and not for a server.
PAUSES = frozenset(
    function.__code__ for function in [asyncio.sleep, asyncio.Queue.get, asyncio.Event.wait, asyncio.Condition.wait]
)


def list_codes(task: asyncio.Task) -> list:
    """The code of each coroutine in which the task is suspended, from the outermost on."""
    codes, coroutine = [], task.get_coro()
    while code := getattr(coroutine, "cr_code", None):
        codes.append(code)
        coroutine = coroutine.cr_await
    return codes


def may_wait_for_server(task: asyncio.Task | None) -> bool:
    return task is not None and not task.done() and PAUSES.isdisjoint(list_codes(task))


def is_own(task: asyncio.Task) -> bool:
    """Whether the current message has started it."""
    return owners.current is not None and task.get_context().get(owners.owner) == owners.current


def is_delayed_work(task: asyncio.Task) -> bool:
    """Whether the project's own code sleeps in it. With a loop it is probably a heartbeat, which never finishes."""
    codes = list_codes(task)
    if len(codes) < 2 or codes[-1] is not asyncio.sleep.__code__:
        return False
    # Every second byte is an instruction.
    has_loop = any(JUMP_BACKWARD in code.co_code[::2] for code in codes[:-1])
    return not has_loop and not codes[0].co_filename.startswith(errors.LIBRARY_FOLDERS)
