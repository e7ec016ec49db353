"""Keeps the permissions of files in the host, because WASI has none.

`chmod` would do nothing, and `stat` would report 0. Programs copy that number, for example into the archives of
`zipfile` and `tarfile`.
"""

import errno
import functools
import os
import posix
import stat
from collections.abc import Callable
from typing import Any

from wit_world.imports import file_modes

from . import exchange

UMASK = 0o022


def with_mode(result: os.stat_result) -> os.stat_result:
    if exchange.is_host_available:
        mode = file_modes.get_mode(result.st_ino)
    else:
        mode = (0o777 if stat.S_ISDIR(result.st_mode) else 0o666) & ~UMASK
    # Some attributes, such as `st_mtime_ns`, aren't items of the tuple.
    _, ((kind, *items), attributes) = result.__reduce__()
    return os.stat_result((kind | mode, *items), attributes)


def find_inode(path: Any, dir_fd: int | None) -> int | None:
    try:
        return posix.stat(path, dir_fd=dir_fd).st_ino
    except OSError:
        return None


def call_stat(original: Callable, *args: Any, **options: Any) -> os.stat_result:
    return with_mode(original(*args, **options))


def chmod(path: Any, mode: int, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    inode = posix.stat(path, dir_fd=dir_fd).st_ino
    # No file that a library creates during the build reaches an instance.
    if exchange.is_host_available and not file_modes.set_mode(inode, stat.S_IMODE(mode)):
        raise OSError(errno.EROFS, "a handler can change only the files in /tmp", path)


def access(path: Any, mode: int, *, dir_fd: int | None = None, **_options: bool) -> bool:
    """The C library would call every file writable and executable."""
    if find_inode(path, dir_fd) is None:
        return False
    is_writable = dir_fd is not None or f"{os.path.abspath(os.fsdecode(path))}/".startswith("/tmp/")
    is_executable = bool(os.stat(path, dir_fd=dir_fd).st_mode & 0o111)
    return (is_writable or not mode & os.W_OK) and (is_executable or not mode & os.X_OK)


def open_descriptor(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    is_new = flags & os.O_CREAT and find_inode(path, dir_fd) is None
    descriptor = posix.open(path, flags, mode, dir_fd=dir_fd)
    if is_new:
        chmod(descriptor, mode & ~UMASK)
    return descriptor


def mkdir(path: Any, mode: int = 0o777, *, dir_fd: int | None = None) -> None:
    posix.mkdir(path, mode, dir_fd=dir_fd)
    chmod(path, mode & ~UMASK, dir_fd=dir_fd)


class DirEntry:
    """Wraps the native class, which we can neither change nor inherit from. `shutil.copytree` uses its `stat`."""

    __class_getitem__ = posix.DirEntry.__class_getitem__

    def __init__(self, entry: posix.DirEntry) -> None:
        self._entry = entry

    def __getattr__(self, name: str) -> Any:
        return getattr(self._entry, name)

    def __fspath__(self) -> str | bytes:
        return self._entry.path

    def __repr__(self) -> str:
        return repr(self._entry)

    def stat(self, *, follow_symlinks: bool = True) -> os.stat_result:
        return with_mode(self._entry.stat(follow_symlinks=follow_symlinks))


class Entries:
    """Replaces `os.scandir`."""

    def __init__(self, path: Any = None) -> None:
        self._entries = posix.scandir(path)
        self.close = self._entries.close

    def __iter__(self) -> "Entries":
        return self

    __enter__ = __iter__

    def __next__(self) -> DirEntry:
        return DirEntry(next(self._entries))

    def __exit__(self, *_: object) -> None:
        self.close()


def install() -> None:
    functions = {"access": access, "chmod": chmod, "mkdir": mkdir, "open": open_descriptor, "scandir": Entries}
    functions |= {"fchmod": lambda fd, mode: chmod(fd, mode)}
    functions |= {name: functools.partial(call_stat, getattr(os, name)) for name in ("fstat", "lstat", "stat")}

    for name, function in functions.items():
        # `staticmethod` keeps the function from getting a `self` if a class stores it as an attribute.
        replacement = staticmethod(function)
        replacement.__name__ = name
        # `shutil` looks into these sets to find out which arguments a function takes.
        for supported in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            if getattr(os, name, None) in supported:
                supported.add(replacement)
        setattr(os, name, replacement)
    os.DirEntry = DirEntry
