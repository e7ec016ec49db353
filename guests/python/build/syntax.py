"""Parses the project's own code, even if its syntax is too new for the build machine's Python.

LibCST knows the syntax of the handler's Python. With it, we rewrite such a file until `ast` accepts it. The result only
serves to find the file's imports and names: the handler gets the original.
"""

import ast
import functools
import sys
import warnings
from pathlib import Path

from . import PYTHON_VERSION, BuildError, tools

OUR_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
IS_OLDER = sys.version_info[:2] < tuple(map(int, PYTHON_VERSION.split(".")))


def parse(source: bytes, path: str, tools_folder: Path | None) -> ast.Module:
    try:
        return parse_with_ast(source, path)
    except (SyntaxError, ValueError) as error:
        problem = describe(error, path)

    if not IS_OLDER or not tools_folder:
        raise BuildError(problem)
    try:
        libcst = load_libcst(tools_folder)
        return parse_with_ast(remove_new_syntax(libcst, source), path)
    except BuildError as error:
        raise BuildError(f"{problem}; if that is syntax from after Python {OUR_VERSION}, {error}") from None
    except libcst.ParserSyntaxError as error:
        # LibCST can't parse the file either. We report Python's message, which is clearer. But Python may have stopped
        # at an earlier line that is valid and merely too new, so we add LibCST's line if it differs.
        if not problem.startswith(f"{path}:{error.raw_line}:"):
            problem += f" (if Python {PYTHON_VERSION} accepts that, the mistake is near line {error.raw_line})"
        raise BuildError(problem) from None
    except (SyntaxError, ValueError) as error:
        raise BuildError(describe(error, path)) from None


def parse_with_ast(source: bytes, path: str) -> ast.Module:
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        # Parsing alone accepts some mistakes, such as `return` outside of a function.
        compile(source, path, "exec", dont_inherit=True)
        return ast.parse(source)


def describe(error: Exception, path: str) -> str:
    return f"{path}:{getattr(error, 'lineno', None) or 1}: {getattr(error, 'msg', error)}"


@functools.cache
def load_libcst(tools_folder: Path):
    # LibCST has a separate build for each version of Python.
    sys.path.insert(0, str(tools.install(tools_folder, ["libcst"], OUR_VERSION)))
    import libcst

    return libcst


def remove_new_syntax(libcst, source: bytes) -> bytes:
    module = libcst.parse_module(source)

    class Rewriter(libcst.CSTTransformer):
        def leave_ClassDef(self, _original, node):
            """`class Box[T]:` becomes `class Box:`."""
            return node.with_changes(type_parameters=None, whitespace_after_type_parameters=libcst.SimpleWhitespace(""))

        def leave_TypeAlias(self, _original, node):
            """`type Id = int` becomes `Id = int`."""
            return libcst.Assign([libcst.AssignTarget(node.name)], node.value)

        def leave_ExceptHandler(self, _original, node):
            """`except A, B:` becomes `except (A, B):`."""
            if not isinstance(node.type, libcst.Tuple) or node.type.lpar:
                return node
            return node.with_deep_changes(node.type, lpar=[libcst.LeftParen()], rpar=[libcst.RightParen()])

        def leave_FormattedString(self, original, node):
            """An f-string or a t-string becomes a plain one. It keeps its lines, so that line numbers stay right."""
            lines = "\n" * module.code_for_node(original.with_changes(lpar=[], rpar=[])).count("\n")
            return libcst.SimpleString(f'r"""{lines}"""', lpar=node.lpar, rpar=node.rpar)

        leave_FunctionDef = leave_ClassDef
        leave_ExceptStarHandler = leave_ExceptHandler
        leave_TemplatedString = leave_FormattedString

    return module.visit(Rewriter()).bytes
