"""Records what libraries use while the build imports them: variables, random numbers, open files and other libraries.

The build stores the imported libraries in a snapshot, from which every instance starts. A library that has used
something that differs between instances must be imported again there. imports.py decides that from our results, which
go to `imports.packages`. Start reading at `recording`.
"""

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

#: The value of the monotonic clock when an instance starts. It must match `CLOCK_START` in the host.
CLOCK_START_SECONDS = 7 * 24 * 60 * 60

#: The generators of random numbers that libraries have created without a seed. Every instance seeds them again, or all
#: instances would draw the same numbers.
generators: list[random.Random] = []

#: For `find_used_generators`: each generator, its state right after seeding, and the libraries that created it.
seedings: list[tuple[random.Random, tuple, list[imports.Package]]] = []

is_recording = False


class Environment(type(os.environ)):
    """The class of `os.environ` during the build.

    We change the object's class instead of replacing the object, because some code may already have run
    `from os import environ`.
    """

    def __getitem__(self, name):
        for package in imports.running_packages():
            package.variables.add(os.fsdecode(name))
        return super().__getitem__(name)

    def __setitem__(self, name, value):
        # We don't store the value. Instead, every instance imports the library again, which then sets the variable.
        imports.depend_on_instance()

    def __iter__(self):
        # The library reads all variables, so any of them could change its result.
        imports.depend_on_instance()
        return super().__iter__()


class Replacement:
    """A function that calls `during_build` while we record, and `original` once the recording has ended.

    Putting the original back isn't enough: after `from time import monotonic`, a library keeps the replacement.
    """

    def __init__(self, original, during_build):
        self.original, self.during_build = original, during_build

    def __call__(self, *args, **kwargs):
        return (self.during_build if is_recording else self.original)(*args, **kwargs)


class ImportWatcher:
    """Records which library imports which, and which has drawn numbers from the module `random`.

    Drawing changes the state of `random`, so we compare that before and after each import.
    """

    def __init__(self):
        self.random_state = random.getstate()
        self.import_statement = builtins.__import__
        # `importlib.import_module` doesn't call `__import__`, but this.
        self.import_module = importlib._bootstrap._gcd_import

    def on_import_statement(self, name, globals=None, locals=None, fromlist=(), level=0):
        # `level` counts the dots of a relative import, which stays within the importing package.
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

        # If the state changed before this import, the importing library drew numbers. If it changes during the import,
        # the library `name` did.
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
    """Returns the innermost library on the stack, if any.

    `running_packages` is empty if the runtime calls a library's function, as a `preload` hook does. The function may
    import more packages. We must record those as dependencies, or an instance would restore the library without them.
    """
    frame = sys._getframe()
    while frame and not frame.f_code.co_filename.startswith(f"{LIBRARIES}/"):
        frame = frame.f_back
    return [imports.packages[frame.f_globals["__name__"].partition(".")[0]]] if frame else []


# In these two replacements, the default of `original` keeps the function from before it was replaced.
def urandom(size: int, original=os.urandom) -> bytes:
    imports.depend_on_instance()
    return original(size)


def seed(generator, a=None, version=2, original=random.Random.seed):
    original(generator, a, version)
    # `a` is Python's name for the seed. With a fixed one, the library wants the same numbers everywhere.
    if a is None:
        generators.append(generator)
        seedings.append((generator, random.Random.getstate(generator), imports.running_packages()))


@contextlib.contextmanager
def recording():
    """Replaces the functions that we watch, until the end of the `with` block."""
    global is_recording
    watcher = ImportWatcher()
    functions = [
        (builtins, "__import__", watcher.on_import_statement),
        (importlib._bootstrap, "_gcd_import", watcher.on_import_module),
        (os, "urandom", urandom),
        (random, "_urandom", urandom),
        # During the build, these clocks stand still at an instance's starting time. If a library kept a real reading
        # from the build, an instance's clock could seem to run backwards.
        *((time, name, lambda: float(CLOCK_START_SECONDS)) for name in ["monotonic", "perf_counter"]),
        *((time, name, lambda: CLOCK_START_SECONDS * 10**9) for name in ["monotonic_ns", "perf_counter_ns"]),
        # componentize-py fails if the output is long. `len` discards the text, and reports all of it as written.
        *((stream, "write", len) for stream in [sys.stdout, sys.stderr]),
    ]
    changes = [(owner, name, Replacement(getattr(owner, name), function)) for owner, name, function in functions]
    changes += [(random.Random, "seed", seed), (os.environ, "__class__", Environment)]

    # componentize-py sets variables such as PYTHONHOME. `imports.can_use_snapshot` assumes that libraries saw none.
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
    """Finds the libraries that have already drawn from their own generator. A new seed wouldn't change those numbers."""
    while seedings:
        generator, first_state, packages = seedings.pop()
        if random.Random.getstate(generator) != first_state:
            for package in packages:
                package.depends_on_instance = True


def close_files():
    """Finds the libraries that keep one of their files open. An instance couldn't read it: only memory is in the
    snapshot.
    """
    gc.collect()
    for file in gc.get_objects():
        if type(file) is io.FileIO and not file.closed and str(file.name).startswith(f"{LIBRARIES}/"):
            package = file.name.removeprefix(f"{LIBRARIES}/").partition("/")[0].removesuffix(".py")
            imports.packages[package].depends_on_instance = True
            file.close()
