"""boto3, and botocore below it."""

from .. import Library

LIBRARY = Library(
    tested={"boto3": "1.45.8", "botocore": "1.45.8"}, unneeded_files=["botocore/data/*/*/examples-1.json*"]
)
