"""boto3, and botocore below it."""

from .. import Library

LIBRARY = Library(unneeded_files=["botocore/data/*/*/examples-1.json*"])
