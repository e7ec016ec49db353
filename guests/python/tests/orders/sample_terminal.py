"""A library that sample_unusable.py imports with a guard."""

import fcntl
