"""The cases without packages.

All topics share one component. So a case imports a module inside its function if CPython on WASI may lack it.
"""

from . import concurrency, crypto, files, http, lifecycle, logs, money, process, system, text, times
