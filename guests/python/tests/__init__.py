"""Tests in plain Python. orders/ is a handler, with the checks that need a component.

Run all in guests/python: python3 -B -m unittest discover --pattern '*_test.py'
"""

import sys

from build import SDK

sys.path.insert(0, str(SDK / "sdk"))
