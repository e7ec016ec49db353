import gzip
import re
from pathlib import Path

from build.sources import Code

from .. import Steps

#: Matches the documentation in the JSON file that describes an API. Each key has a separate line in those files.
DESCRIPTION = re.compile(rb'"description": ".*"(?=,?\n)')


def compress_descriptions(libraries: Path, _code: Code):
    """Compresses the JSON files that describe the APIs, or they wouldn't fit into a component. patches.py reads
    them.
    """
    for path in list(libraries.glob("googleapiclient/discovery_cache/documents/*.json")):
        text = DESCRIPTION.sub(b'"description": ""', path.read_bytes())
        path.with_suffix(".json.gz").write_bytes(gzip.compress(text, compresslevel=6, mtime=0))
        path.unlink()


STEPS = Steps(prepare=compress_descriptions)
