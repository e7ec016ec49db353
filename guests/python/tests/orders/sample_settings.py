"""A library for tests that reads the project's settings when it is imported, if they exist."""

import json
from pathlib import Path

FILE = Path("settings.json")
CURRENCY = json.loads(FILE.read_text())["currency"] if FILE.exists() else "USD"
