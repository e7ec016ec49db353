"""Lets a library load although it imports something that can't work here, such as `fcntl` or a native package.

Many libraries need such a module only for a feature that the handler never uses. So the import gives a `Placeholder`,
which raises the import's error when it is used. The names here call that *deferring* the error. An import gets a
placeholder only if all of this is true:

- The import is a statement at the top level of a library. The handler's own imports fail, so that the build reports
  them.
- The unusable module belongs to another package. If a library lacks its own native module, it can't work at all, so a
  placeholder would only delay the error.
- The import isn't *guarded*. It is guarded if it is inside `try` or `with`, or if one of the calls that led to it is.
  A guarded import fails as usual, because the library may catch the error and use a fallback.

A placeholder is never in `sys.modules`, so other imports of that module and `find_spec` still fail.
"""

import builtins
import dis
import sys
from collections import defaultdict
from inspect import CO_OPTIMIZED

from . import LIBRARIES, RUNTIME, imports

#: For each library, the names that it got placeholders for. The build shows them.
deferred: dict[str, set[str]] = defaultdict(set)

original_import = builtins.__import__


class UnusableError(ImportError):
    """Code has used a placeholder."""

    def __init__(self, name: str, reason: str):
        super().__init__(f"can't use {name}: {reason}")
        self.reason = reason


class Placeholder:
    """Stands in for a module, or for something in it.

    Top-level code may name its members, combine them and inherit from them, as in `FLAGS = fcntl.A | fcntl.B`. That only
    gives more placeholders. Everything that needs a value raises.
    """

    def __init__(self, name: str, reason: str):
        self.__name, self.__reason = name, reason

    def __repr__(self):
        return f"<unusable {self.__name}>"

    def __getattr__(self, member):
        name, caller = f"{self.__name}.{member}", sys._getframe(1)
        # Only code that names the member directly, as in `fcntl.A`, gets another placeholder. `hasattr` and `getattr`
        # test for a feature, so they must find nothing. The caller's current instruction tells the two apart.
        is_named = dis.opname[caller.f_code.co_code[caller.f_lasti]] in ("LOAD_ATTR", "LOAD_METHOD", "IMPORT_FROM")
        if is_named and can_defer(caller):
            return Placeholder(name, self.__reason)
        # Code that looks for a feature catches `AttributeError`.
        error = UnusableError(name, self.__reason)
        raise AttributeError(str(error)) from error

    def __mro_entries__(self, _bases):
        """Python calls this for `class Subclass(placeholder)`. The subclass can't have instances."""

        def disable(subclass, **_options):
            subclass.__new__ = staticmethod(self.__refuse)

        return (type(self.__name, (), {"__init_subclass__": disable}),)

    def __combine(self, _other):
        return self if can_defer(sys._getframe(1)) else self.__refuse()

    def __refuse(self, *_args, **_kwargs):
        raise UnusableError(self.__name, self.__reason)

    __getitem__ = __mul__ = __or__ = __ror__ = __combine
    # Python's defaults for these would give a wrong result.
    __bool__ = __eq__ = __format__ = __hash__ = __iter__ = __str__ = __refuse
    # These would fail anyway, but without the reason.
    __call__ = __enter__ = __exit__ = __index__ = __instancecheck__ = __len__ = __subclasscheck__ = __refuse


class PartialModule:
    """A module that works, with placeholders for some of its members. Only the importing file sees those."""

    def __init__(self, module, members: dict):
        self.__module = module
        vars(self).update(members)

    def __getattr__(self, member):
        return getattr(self.__module, member)


def import_or_defer(name, globals=None, locals=None, fromlist=(), level=0):
    """Replaces `__import__`, which runs import statements. `fromlist` has the names of `from name import …`."""
    # `level` counts the dots of a relative import. `locals is globals` holds only at the top level of a module.
    if level or globals is None or locals is not globals:
        return original_import(name, globals, locals, fromlist, level)

    first_miss = len(imports.missed_modules)
    try:
        module = original_import(name, globals, locals, fromlist)
    except (ImportError, AttributeError) as error:
        reason = explain(error, imports.missed_modules[first_miss:])
        # `from name import *` gets no placeholder, because we can't know which names it would define.
        placeholder = None if "*" in (fromlist or ()) else defer(name, reason, globals)
        if placeholder is None:
            raise
        return placeholder if fromlist else top_level_package(name, placeholder)

    # A standard module may exist here but lack a member, as in `from os import fork`. Such members get placeholders. If
    # the rules don't allow one, Python raises its usual error.
    if name.partition(".")[0] in sys.stdlib_module_names:
        missing = [member for member in fromlist or () if member != "*" and not hasattr(module, member)]
        reason = f"Python for WebAssembly has no {name}"
        placeholders = {it: defer(f"{name}.{it}", f"{reason}.{it}", globals) for it in missing}
        if placeholders and all(it is not None for it in placeholders.values()):
            return PartialModule(module, placeholders)
    return module


def defer(name: str, reason: str | None, importer: dict) -> Placeholder | None:
    """Returns a placeholder, if the rules above allow one. `importer` has the globals of the importing module."""
    frame = sys._getframe()
    while frame and frame.f_globals is not importer:
        frame = frame.f_back
    if not reason or not frame or not frame.f_code.co_filename.startswith(f"{LIBRARIES}/"):
        return None

    library = importer["__name__"].partition(".")[0]
    if library == name.partition(".")[0] or not can_defer(frame):
        return None
    deferred[library].add(name)
    return Placeholder(name, reason)


def top_level_package(name: str, placeholder: Placeholder):
    """Returns what `import a.b.c` assigns to `a`. The packages above the unusable module may work."""
    value = placeholder
    while "." in name:
        name, _, member = name.rpartition(".")
        value = PartialModule(sys.modules.get(name, placeholder), {member: value})
    return value


def can_defer(frame) -> bool:
    """Whether the frame runs the top level of a module or class, and nothing could catch an error from there."""
    if frame.f_code.co_flags & CO_OPTIMIZED:  # only functions have this flag
        return False
    while frame:
        # A `try` in our runtime or in importlib doesn't count, because it only passes the error on, or reports it.
        if not frame.f_code.co_filename.startswith((f"{RUNTIME}/", "<frozen importlib")) and is_guarded(frame):
            return False
        frame = frame.f_back
    return True


def is_guarded(frame) -> bool:
    """Whether the frame is in the body of `try` or `with`. We read the bytecode, because parsing the source is slow."""
    code, offset = frame.f_code, frame.f_lasti
    entries = dis.Bytecode(code).exception_entries
    while entry := next((it for it in entries if it.start <= offset < it.end), None):
        if dis.opname[code.co_code[entry.target]] == "PUSH_EXC_INFO":
            return True
        # The other entries of the exception table catch nothing. They only clean up and raise again, for example after
        # an error in the body of `except`.
        offset = entry.target
    return False


def explain(error: BaseException, missed_modules: list[str]) -> str | None:
    """Returns why an import can never work here, or None.

    `missed_modules` are the native modules that the import has looked for, but that the build has removed.
    """
    if isinstance(error, AttributeError):
        error = error.__cause__
    if isinstance(error, UnusableError):
        return error.reason
    if explanation := imports.explain_native(error):
        return explanation
    if isinstance(error, ModuleNotFoundError):
        is_standard = (error.name or "").partition(".")[0] in sys.stdlib_module_names
        return f"Python for WebAssembly has no module {error.name}" if is_standard else None
    # Some libraries catch the error about their native module, and raise another that doesn't name it.
    if isinstance(error, ImportError) and missed_modules:
        return imports.native_modules[missed_modules[-1]]
    return None


def install():
    builtins.__import__ = import_or_defer
