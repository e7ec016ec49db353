"""The part of a component that connects a handler in Python to Pumphouse. It starts in app.py.

componentize-py generates the package `wit_world`, and chooses the names of these folders.
"""

STANDARD_LIBRARY = "/python"
LIBRARIES = "/0"
RUNTIME = "/1"
#: Exists only during the build, for the build script's request and our report.
BUILD = "/2"

#: The function to call. It isn't in the snapshot, so that it can change without a new one.
ENTRY_FILE = "/.entry.json"
