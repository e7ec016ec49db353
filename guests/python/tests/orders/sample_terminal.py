"""A library that sample_unusable.py imports inside `try`, so its import of `fcntl` must really fail."""

import fcntl
