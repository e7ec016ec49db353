"""Runs the cases in CPython. Each line of the input is a message. With `--list`, it only prints the cases' names."""

import asyncio
import json
import os
import sys

from run_case import CASES, run_case


def answer(value):
    print(f"\nanswer: {json.dumps(value)}", file=sys.__stdout__, flush=True)


def work():
    """Handles all messages with one event loop, which keeps running while it waits for the next one."""
    loop = asyncio.new_event_loop()
    while line := loop.run_until_complete(loop.run_in_executor(None, sys.stdin.readline)):
        if coroutine := run_case(json.loads(line), answer):
            loop.run_until_complete(coroutine)


if "--list" in sys.argv:
    answer(list(CASES))
else:
    work()

# Exit without waiting for threads that a case has left running.
os._exit(0)
