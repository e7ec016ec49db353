"""Recognizes whether a function was written for Lambda's event or for Google's.

A function that gets the wrong kind of event may find nothing to do in it, and so acknowledge every message.
"""

import ast

from . import BuildError

#: The keys of the event and the attributes of the context that only a Cloud Run function reads.
GOOGLE_KEYS = {"attributes", "data"}
GOOGLE_ATTRIBUTES = {"event_id", "event_type", "resource", "timestamp"}


def functions_in(module: ast.Module) -> dict:
    return {it.name: it for it in module.body if isinstance(it, (ast.FunctionDef, ast.AsyncFunctionDef))}


def cloud_event_functions(module: ast.Module) -> list[str]:
    return [name for name, function in functions_in(module).items() if "cloud_event" in decorators(function)]


def decorators(function) -> list[str]:
    return [ast.unparse(it).rpartition(".")[2] for it in function.decorator_list]


def check(module: ast.Module, name: str, is_cloud_run: bool):
    function = functions_in(module).get(name)
    if not function:
        return
    if "http" in decorators(function) and "functions_framework" in ast.unparse(module):
        raise BuildError(f"{name} is an HTTP function; for messages, use `@functions_framework.cloud_event`")
    # A decorator may convert the event, so the code of a decorated function doesn't show which kind it needs.
    if function.decorator_list or len(function.args.args) < 2:
        return

    event, context = (it.arg for it in function.args.args[:2])
    keys, attributes = set(), set()
    for node in ast.walk(function):
        match node:
            # The function assigns something else to an argument, so we can't tell what it reads from the original.
            case ast.Name(variable, ast.Store()) if variable in (event, context):
                return
            case ast.Attribute(ast.Name(variable), attribute) if variable == context:
                attributes.add(attribute)
            case (
                ast.Subscript(ast.Name(variable), ast.Constant(key), ast.Load())
                | ast.Compare(ast.Constant(key), [ast.In() | ast.NotIn()], [ast.Name(variable)])
                | ast.Call(ast.Attribute(ast.Name(variable), "get"), [ast.Constant(key), *_])
            ) if variable == event:
                keys.add(key)

    reads_google = keys & GOOGLE_KEYS or attributes & GOOGLE_ATTRIBUTES
    if is_cloud_run and not reads_google and ("Records" in keys or name == "lambda_handler"):
        raise BuildError(
            f"{name} expects Lambda's event, but an entry point without a dot gets Google's; use `--entry main.{name}`"
        )
    if not is_cloud_run and reads_google and name != "lambda_handler" and "Records" not in ast.unparse(module):
        raise BuildError(
            f"{name} expects Google's event, but would get Lambda's; define it in main.py, and use `--entry {name}`"
        )
