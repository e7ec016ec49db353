"""Reads the project's own code: where it starts, and what it imports.

The build can't run that code to find out, because it needs the handler's environment variables. So this follows the
import statements in its syntax trees. A *place* is a file and a line, for errors. `copies` are the files of packages
that were installed into the project's folder: see vendored.py.
"""

import ast
import sys
from dataclasses import dataclass, field
from pathlib import Path

from . import BuildError, say, signatures, steps, syntax

#: Where we look for the handler's function if the project names none.
MODULES = ["handler", "lambda_function", "app", "main", "index", "lambda_handler"]
#: The function's possible names. We search all modules for the names of one list before we try the next list. So if a
#: project has both `lambda_handler` and `handle`, we assume that `handle` is only a helper.
FUNCTIONS = [["lambda_handler"], ["handle", "handler"], ["handle_batch"]]

#: We record every import from `pumphouse.sql` as this statement, which sql.py looks for.
SQL_IMPORT = "import pumphouse.sql"


@dataclass(frozen=True)
class Import:
    """An import of something that isn't the project's own."""

    statement: str
    place: str
    #: Whether it runs when the handler is imported, and not only in a function.
    is_early: bool
    #: Whether the build goes on if the import fails. True inside `try`, `if`, `match` or `with suppress(…)`. Also true
    #: if, after a change to `sys.path`, the name may mean a module in one of the project's subfolders.
    is_optional: bool

    @property
    def package(self) -> str:
        return self.statement.split()[1].partition(".")[0]


@dataclass(frozen=True)
class LeftOut:
    """An import of a file that is in the project's folder, but won't be in the component."""

    path: str
    place: str
    is_optional: bool


@dataclass
class Code:
    """What `scan` has found out. `module` and `function` are the handler's entry point."""

    module: str
    function: str
    #: For a Cloud Run function, "cloudevent" or "event".
    signature_type: str | None = None
    imports: list[Import] = field(default_factory=list)
    left_out: list[LeftOut] = field(default_factory=list)
    #: The top-level names of the project's modules.
    own_modules: set[str] = field(default_factory=set)
    #: What to load in advance for each folder in ../libraries, such as `{"boto3": {"s3"}}`. See `Steps.find_names`.
    preload_names: dict[str, set[str]] = field(default_factory=dict)


def scan(project: Path, entry: str | None, copies: set[str], own_files: list[str], tools: Path | None = None) -> Code:
    """Finds the handler's function, and everything that its code imports.

    Without the folder `tools`, this accepts only the syntax of the build machine's Python.
    """
    scanner = Scanner(project, copies, own_files, tools)
    code = scanner.code = Code(*(scanner.check_entry(entry) if entry else scanner.find_entry()))

    tree = scanner.parse(scanner.file_of(code.module))
    if code.function in signatures.cloud_event_functions(tree):
        code.signature_type = "cloudevent"
    elif entry and entry.isidentifier():
        code.signature_type = "event"
    signatures.check(tree, code.function, is_cloud_run=bool(code.signature_type))

    scanner.follow(code.module, "the entry", is_early=True, is_optional=False)
    if code.signature_type or any(it.package == "functions_framework" for it in code.imports):
        # The runtime needs these to create a CloudEvent.
        for name in ("cloudevents", "functions_framework"):
            code.imports.append(Import(f"import {name}", "the entry", is_early=True, is_optional=False))
    return code


def check_left_out(code: Code, project: Path, libraries: Path):
    """Reports each imported file that the handler won't find, with the first import that needs it."""
    problems = {}
    # Required imports come first. Otherwise an optional import of the same file could turn the error into a warning.
    for it in sorted(code.left_out, key=lambda it: it.is_optional):
        is_standard = it.path.partition("/")[0].removesuffix(".py") in sys.stdlib_module_names
        if not is_standard and not (libraries / it.path).exists():
            problems.setdefault(it.path, it)

    errors = []
    for it in problems.values():
        line = f"{it.place} needs {it.path}, which is left out of the handler: {explain_left_out(project, it.path)}"
        if it.is_optional:
            say(f"warning: {line}")
        else:
            errors.append(line)
    if errors:
        raise BuildError("\nerror: ".join(errors))


def explain_left_out(project: Path, path: str) -> str:
    """Says why a file isn't bundled. The rules are those of `own_files` in project.rs of `pumphouse build`."""
    folder = path.partition("/")[0]
    if (project / path).resolve() != project.resolve() / path:
        return "a build doesn't follow links; replace the link with a copy"
    if folder == "tmp" or (folder == "state" and not (project / "state/__init__.py").exists()):
        return f"the folder name `{folder}` is reserved; rename the folder"
    return ".gitignore or the host's configuration names it; remove it there, and keep secrets in `grants.secrets`"


class Scanner:
    def __init__(self, project: Path, copies: set[str], own_files: list[str], tools: Path | None):
        self.project = project
        self.tools = tools
        # In lowercase, because macOS ignores case. There, `from models import User` seems to import models/User.py if
        # models/user.py exists, and we would report that file as left out.
        self.own_files = {path.lower() for path in own_files}
        self.copies = copies
        self.copied_folders = {path.partition("/")[0] for path in copies}
        self.visited = set()
        self.modules = [
            path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")
            for path in own_files
            if path.endswith(".py") and path not in copies
        ]
        self.uses_sys_path = False

    def check_entry(self, entry: str) -> tuple[str, str]:
        module, _, function = entry.replace("/", ".").rpartition(".")
        if function == "py":
            raise BuildError(f"entry point {entry} names no function; write MODULE.FUNCTION, like {module}.handler")
        if entry.isidentifier():
            module = "main"
            if not self.file_of(module):
                raise BuildError(
                    f"entry point {entry} names a Cloud Run function, but there is no main.py; for other functions, "
                    "write MODULE.FUNCTION, like app.handler"
                )
        if not module or not self.file_of(module):
            raise BuildError(
                f"entry point {entry} names no file of the project; write MODULE.FUNCTION, like app.handler"
            )
        # After `from other import *`, we can't tell which names the module has.
        if not {function, "*"} & self.names_in(module):
            raise BuildError(f"{self.file_of(module)} has no function {function}")
        return module, function

    def find_entry(self) -> tuple[str, str]:
        decorated = []
        if (path := self.file_of("main")) and b"cloud_event" in (self.project / path).read_bytes():
            decorated = signatures.cloud_event_functions(self.parse(path))
        if len(decorated) > 1:
            raise BuildError(f"main.py has several functions; choose one with `--entry`: {', '.join(decorated)}")
        if decorated:
            return "main", decorated[0]

        others = sorted(path.stem for path in self.project.glob("*.py") if path.stem not in [*MODULES, "pumphouse"])
        for functions in FUNCTIONS:
            for module in filter(self.file_of, MODULES):
                names = self.names_in(module)
                if function := next((name for name in functions if name in names), None):
                    return module, function

        example = next((module for module in others if self.file_of(module)), "orders")
        raise BuildError(
            "found no handler, such as `handle` in handler.py or `lambda_handler` in lambda_function.py; "
            f"name yours once, as in `pumphouse build --entry {example}.lambda_handler`, or `--entry FUNCTION` for a "
            "Cloud Run function in main.py"
        )

    def file_of(self, module: str) -> str | None:
        base = module.replace(".", "/")
        paths = [f"{base}/__init__.py", f"{base}.py"]
        return next((path for path in paths if (self.project / path).is_file() and path not in self.copies), None)

    def is_own(self, module: str) -> bool:
        """Whether the module is part of the project, and not of a library."""
        top = module.partition(".")[0]
        if self.file_of(top):
            return True

        # Python prefers a library to a folder without __init__.py. We check for the standard library and for `copies`.
        # The other dependencies aren't installed yet, so a folder with the name of one can count as the project's own.
        is_folder = (self.project / module.replace(".", "/")).is_dir() and top not in self.copied_folders
        has_code = is_folder and any((self.project / top).rglob("*.py"))
        return top not in sys.stdlib_module_names and bool(self.file_of(module) or has_code)

    def find_in_subfolders(self, module: str) -> list[str]:
        """Returns the project's modules that an import may mean after `sys.path.append(…)`."""
        if not self.uses_sys_path or module.partition(".")[0] in sys.stdlib_module_names:
            return []
        return [name for name in self.modules if name.endswith(f".{module}")]

    def parse(self, path: str) -> ast.Module:
        return syntax.parse((self.project / path).read_bytes(), path, self.tools)

    def names_in(self, module: str) -> set[str]:
        """Returns the names that a module defines outside of its functions and classes, except by a plain `import`."""
        names, nodes = set(), list(self.parse(self.file_of(module)).body)
        # The list grows while we go through it.
        for node in nodes:
            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
                names.add(node.name)
            elif isinstance(node, ast.alias):
                names.add(node.asname or node.name)
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                names.add(node.id)
            # We skip `import handler`: it binds a module, which can't be the handler's function.
            elif not isinstance(node, ast.Import):
                nodes.extend(ast.iter_child_nodes(node))
        return names

    def follow(self, module: str, place: str, is_early: bool, is_optional: bool):
        """Reads one of the project's modules, and the packages that contain it."""
        parent = module.rpartition(".")[0]
        if parent:
            self.follow(parent, place, is_early, is_optional)

        path = self.file_of(module)
        if path and path.lower() not in self.own_files:
            self.code.left_out.append(LeftOut(path, place, is_optional))
        elif path and (path, is_early, is_optional) not in self.visited:
            self.visited.add((path, is_early, is_optional))
            if not parent:
                self.code.own_modules.add(module)
            self.visit(self.parse(path), path, is_early, is_optional)

    def visit(self, root: ast.AST, path: str, is_early: bool, is_optional: bool):
        """Records a file's imports. The list of nodes grows while we go through it, and children inherit both flags."""
        self.uses_sys_path |= b"sys.path" in (self.project / path).read_bytes()
        nodes = [(root, is_early, is_optional)]
        for node, is_early, is_optional in nodes:
            for module, name in imported_names(node, path):
                place = f"{path}:{node.lineno}"
                full_name = f"{module}.{name}" if name else module
                if f"{full_name}.".startswith("pumphouse.sql."):
                    self.code.imports.append(Import(SQL_IMPORT, place, is_early, is_optional))
                elif self.is_own(module) and module.partition(".")[0] != "pumphouse":
                    self.follow(full_name, place, is_early, is_optional)
                else:
                    statement = f"from {module} import {name}" if name else f"import {module}"
                    # If a subfolder has modules of this name, we can't tell whether the statement means one of them or
                    # a library. So we treat all these imports as optional.
                    candidates = self.find_in_subfolders(module)
                    self.code.imports.append(Import(statement, place, is_early, is_optional or bool(candidates)))
                    for candidate in candidates:
                        self.follow(f"{candidate}.{name}" if name else candidate, place, is_early, is_optional=True)
            for library, names in steps.find_names(node).items():
                self.code.preload_names.setdefault(library, set()).update(names)

            is_early &= not isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef))
            is_optional |= is_guard(node)
            children = node.orelse if is_never_run(node) else ast.iter_child_nodes(node)
            nodes.extend((child, is_early, is_optional) for child in children)


def imported_names(node: ast.AST, path: str) -> list[tuple[str, str | None]]:
    """Returns pairs of a module and the name that is imported from it."""
    if isinstance(node, ast.Import):
        return [(alias.name, None) for alias in node.names]
    if not isinstance(node, ast.ImportFrom):
        return []

    # `level` counts the dots of a relative import. Each removes one part from the end of the file's path.
    package = path.split("/")[: -node.level] if node.level else []
    module = ".".join([*package, *filter(None, [node.module])])
    return [(module, None if alias.name == "*" else alias.name) for alias in node.names if module]


def is_guard(node: ast.AST) -> bool:
    """Whether an import inside the node may be skipped, or may fail without harm."""
    if isinstance(node, ast.With):
        return any("suppress(" in ast.unparse(item) for item in node.items)
    # Python 3.10 lacks `ast.TryStar`.
    return type(node).__name__ in ("If", "Match", "Try", "TryStar")


def is_never_run(node: ast.AST) -> bool:
    tests = ("TYPE_CHECKING", "typing.TYPE_CHECKING", "__name__ == '__main__'")
    return isinstance(node, ast.If) and ast.unparse(node.test) in tests
