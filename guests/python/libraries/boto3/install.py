"""Installs what Lambda has built in, and finds the services that the handler uses."""

import ast
import gzip
from pathlib import Path

from build.sources import Code

from .. import Steps

#: For a module that the handler imports, the package that we add. Lambda has boto3 and its dependencies built in, so
#: projects import them without listing them.
PROVIDED = {
    "aws_lambda_powertools": "boto3",
    "boto3": "boto3",
    "botocore": "boto3",
    "dateutil": "python-dateutil",
    "jmespath": "jmespath",
    "s3transfer": "boto3",
    "six": "six",
    "urllib3": "urllib3",
}


def service_names(node: ast.AST) -> list[str]:
    """Returns `["s3"]` for a call such as `boto3.client("s3")`, so that patches.py can load that service's description
    during the build.
    """
    if not isinstance(node, ast.Call):
        return []
    if getattr(node.func, "attr", getattr(node.func, "id", "")) not in ("client", "resource", "create_client"):
        return []

    arguments = node.args[:1] + [keyword.value for keyword in node.keywords if keyword.arg == "service_name"]
    return [it.value for it in arguments if isinstance(it, ast.Constant) and isinstance(it.value, str)]


def provide(code: Code) -> set[str]:
    return {PROVIDED[it.package] for it in code.imports if it.package in PROVIDED}


def compress_descriptions(folder: Path, _code: Code):
    """Compresses botocore's descriptions of the AWS services, if this release can read compressed ones.

    Some older releases can, but still come with 80 MB of plain JSON.
    """
    loaders = folder / "botocore/loaders.py"
    if loaders.exists() and b".json.gz" in loaders.read_bytes():
        for path in list(folder.glob("botocore/data/*/*/service-2.json")):
            path.with_suffix(".json.gz").write_bytes(gzip.compress(path.read_bytes(), compresslevel=6, mtime=0))
            path.unlink()


STEPS = Steps(find_names=service_names, provide=provide, prepare=compress_descriptions)
