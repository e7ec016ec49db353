"""Watches what libraries use while the build imports them, so that no instance gets the result of another one."""

import builtins
import contextlib
import gc
import importlib._bootstrap
import io
import os
import random
import sys
import time

from . import LIBRARIES, imports

#: Generators of random numbers that libraries have created. Every instance seeds them again.
generators: list[random.Random] = []

#: Each of them with its first state, and the libraries that were running. Only the build needs this.
seedings: list[tuple[random.Random, tuple, list[imports.Package]]] = []

is_recording = False


class Environment(type(os.environ)):
    def __getitem__(self, name):
        for package in imports.running_packages():
            package.variables.add(os.fsdecode(name))
        return super().__getitem__(name)

    def __setitem__(self, name, value):
        imports.depend_on_instance()

    def __iter__(self):
        imports.depend_on_instance()
        return super().__iter__()


class StandIn:
    """Replaces a function during the build. Libraries may keep it, so it is the original afterwards."""

    def __init__(self, original, during_build):
        self.original, self.during_build = original, during_build

    def __call__(self, *args, **kwargs):
        return (self.during_build if is_recording else self.original)(*args, **kwargs)


class ImportWatcher:
    """Records dependencies, and who has drawn from `random`."""

    def __init__(self):
        self.random_state = random.getstate()
        self.import_statement = builtins.__import__
        self.import_module = importlib._bootstrap._gcd_import

    def on_import_statement(self, name, globals=None, locals=None, fromlist=(), level=0):
        with self.watch(name if level == 0 else globals["__package__"]):
            return self.import_statement(name, globals, locals, fromlist, level)

    def on_import_module(self, name, package=None, level=0):
        with self.watch(name if level == 0 else package):
            return self.import_module(name, package, level)

    @contextlib.contextmanager
    def watch(self, name: str):
        name = name.partition(".")[0]
        for package in imports.running_packages() or calling_package():
            package.dependencies.add(name)

        if self.has_random_changed():
            imports.depend_on_instance()
        try:
            yield
        finally:
            if self.has_random_changed():
                imports.packages[name].depends_on_instance = True

    def has_random_changed(self) -> bool:
        previous, self.random_state = self.random_state, random.getstate()
        return previous != self.random_state


def calling_package() -> list[imports.Package]:
    """Returns the library whose function imports something, if we have called it."""
    frame = sys._getframe()
    while frame and not frame.f_code.co_filename.startswith(f"{LIBRARIES}/"):
        frame = frame.f_back
    return [imports.packages[frame.f_globals["__name__"].partition(".")[0]]] if frame else []


def urandom(size: int, original=os.urandom) -> bytes:
    imports.depend_on_instance()
    return original(size)


def seed(generator, a=None, version=2, original=random.Random.seed):
    original(generator, a, version)
    if a is None:
        generators.append(generator)
        seedings.append((generator, random.Random.getstate(generator), imports.running_packages()))


@contextlib.contextmanager
def recording():
    global is_recording
    watcher = ImportWatcher()
    functions = [
        (builtins, "__import__", watcher.on_import_statement),
        (importlib._bootstrap, "_gcd_import", watcher.on_import_module),
        (os, "urandom", urandom),
        (random, "_urandom", urandom),
        # An instance's clock starts at zero, and must not run backwards.
        *((time, name, float) for name in ["monotonic", "perf_counter"]),
        *((time, name, int) for name in ["monotonic_ns", "perf_counter_ns"]),
        # componentize-py fails if the output is long.
        *((stream, "write", len) for stream in [sys.stdout, sys.stderr]),
    ]
    changes = [(owner, name, StandIn(getattr(owner, name), function)) for owner, name, function in functions]
    changes += [(random.Random, "seed", seed), (os.environ, "__class__", Environment)]

    os.environ.clear()
    with contextlib.ExitStack() as undo:
        for owner, name, replacement in changes:
            undo.callback(setattr, owner, name, getattr(owner, name))
            setattr(owner, name, replacement)

        is_recording = True
        yield
        is_recording = False

    find_used_generators()
    close_files()


def find_used_generators():
    """A new seed doesn't change the numbers that a library has already drawn."""
    while seedings:
        generator, first_state, packages = seedings.pop()
        if random.Random.getstate(generator) != first_state:
            for package in packages:
                package.depends_on_instance = True


def close_files():
    """An open file doesn't survive the snapshot."""
    gc.collect()
    for file in gc.get_objects():
        if type(file) is io.FileIO and not file.closed and str(file.name).startswith(f"{LIBRARIES}/"):
            imports.packages[file.name.split("/")[2].removesuffix(".py")].depends_on_instance = True
            file.close()
