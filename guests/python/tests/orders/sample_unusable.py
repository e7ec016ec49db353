"""A library that imports what can't work, for features that a handler may never use."""

import ctypes
import fcntl
import multiprocessing.synchronize
from os import fork, sep

from sample_native import speed

try:
    import termios
except ImportError:
    termios = None
    import resource

try:
    import sample_terminal
except ImportError:
    sample_terminal = None

FLAGS = fcntl.LOCK_EX | fcntl.LOCK_NB
HAS_FLOCK = hasattr(fcntl, "flock")


class Bits(ctypes.Structure):
    _fields_ = [("flags", ctypes.c_uint8 * 2)]
