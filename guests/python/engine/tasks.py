"""Finds out what an asyncio task is waiting for."""

import asyncio
import opcode

from . import errors, owners

JUMP_BACKWARD = opcode.opmap["JUMP_BACKWARD"]

#: The code of the functions in which a task waits for time to pass or for another task, and not for a server.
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
    """Whether the current message has started the task."""
    return owners.current is not None and task.get_context().get(owners.owner) == owners.current


def is_delayed_work(task: asyncio.Task) -> bool:
    """Whether the task is the project's own code, and is in `asyncio.sleep` with work left to do afterwards.

    A task whose code has a loop doesn't count. It is probably a heartbeat, which would never finish anyway.
    """
    codes = list_codes(task)
    if len(codes) < 2 or codes[-1] is not asyncio.sleep.__code__:
        return False
    # In bytecode, instructions alternate with their arguments. Every loop has a jump backward.
    has_loop = any(JUMP_BACKWARD in code.co_code[::2] for code in codes[:-1])
    return not has_loop and not codes[0].co_filename.startswith(errors.LIBRARY_FOLDERS)
