"""Finds and runs a project's test cases, both for the Pumphouse handler and for the CPython worker."""

import inspect
from types import SimpleNamespace

import cases as project


def find_cases(module, prefix):
    """Yields the public functions with their names, such as `money.rounds_to_cents`."""
    for name, value in vars(module).items():
        if inspect.ismodule(value) and value.__name__ == f"{module.__name__}.{name}":
            yield from find_cases(value, f"{prefix}{name}.")
        elif inspect.isfunction(value) and value.__module__ == module.__name__ and not name.startswith("_"):
            yield prefix + name, value


CASES = dict(find_cases(project, ""))


def run_case(message, report):
    """Calls `report` with the case's result as text. For an `async` case, the caller awaits what this returns."""
    case, argument = CASES[message["case"]], SimpleNamespace(**message)
    if not inspect.iscoroutinefunction(case):
        return report(repr(case(argument)))

    async def run():
        return report(repr(await case(argument)))

    return run()
