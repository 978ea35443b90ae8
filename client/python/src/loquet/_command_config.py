"""Warns if a client uses the default endpoint while loquet.conf or LOQUET_ENDPOINTS sends its neighbors to other servers."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterator
from contextlib import suppress

from ._reporter import logger

_SYSTEM_FILE = "/etc/loquet/loquet.conf"
_SIZE_MAX = 65536  # The command refuses larger files.
_FILES_MAX = 16  # Includes may form a cycle.
_TOKEN = r'(?s)(?:#|//)[^\r\n]*|/\*.*?(?:\*/|\Z)|("(?:[^"\\\r\n]|\\.)*"?|[@\w]+)'  # a comment, or else a string or a word
_DEFAULTS = ("127.0.0.1", "127.0.0.1:7311", "localhost", "localhost:7311")

_first_call: Iterator[bool] = iter([True])  # Unlike a lock, this is safe across a fork.
_first_copy: Iterator[bool] = iter([True])


def warn_once() -> None:
    if next(_first_call, False):
        with suppress(Exception):  # An audit hook or a log handler may raise anything.
            if path := _find_other_endpoints():
                logger.warning("this program uses the default endpoint 127.0.0.1:7311, but the loquet command uses the endpoints in %r, so "
                               "both can hold the same lock. Libraries ignore loquet.conf: set LOQUET_ENDPOINTS, or pass the endpoints "
                               "to the client", path)


def warn_copy_once() -> None:
    """For an unpickled client, which keeps the default endpoint of the process that created it."""
    if not (endpoints := os.environ.get("LOQUET_ENDPOINTS", "").strip()):
        warn_once()
    elif endpoints.lower() not in _DEFAULTS and next(_first_copy, False):
        with suppress(Exception):
            logger.warning("a copied or unpickled client uses the default endpoint 127.0.0.1:7311, and ignores this process's "
                           "LOQUET_ENDPOINTS=%.200r, so both can hold the same lock. Set the endpoints where the client is created, or "
                           "create it in the worker", endpoints)


def _files() -> list[str]:
    """Returns the files that the command reads, starting with the one that takes precedence."""
    if named := os.environ.get("LOQUET_CONFIG"):
        return [named]
    for variable, rest in ("XDG_CONFIG_HOME", "loquet/loquet.conf"), ("HOME", ".config/loquet/loquet.conf"):
        if (folder := os.environ.get(variable, "")).startswith("/"):
            return [os.path.join(folder, rest), _SYSTEM_FILE]
    return [_SYSTEM_FILE]


def _find_other_endpoints() -> str | None:
    """Returns the file that gives the command its endpoints, unless they are the default."""
    paths = _files()
    for _ in range(_FILES_MAX):
        if not paths:
            break
        path, key, endpoints, included = paths.pop(0), "", "", []
        for token in re.findall(_TOKEN, _read(path)):
            if not token.startswith('"'):
                key = token or key
            elif key == "endpoints":
                endpoints += token.strip('"')
            elif key == "@include":
                included.append(token.strip('"'))
        if endpoints:
            return None if endpoints in _DEFAULTS else path
        paths[:0] = [_locate(name, path) for name in included[:_FILES_MAX]]
    return None


def _locate(name: str, including: str) -> str:
    beside = os.path.join(os.path.dirname(including), name)
    return beside if os.path.exists(beside) else name


def _read(path: str) -> str:
    """Opens only a regular file, since a pipe or a device could block, or lose its data to this reader."""
    with suppress(OSError, ValueError):
        status = os.stat(path)
        if stat.S_ISREG(status.st_mode):
            with open(path, "rb") as file:
                return file.read(min(status.st_size, _SIZE_MAX)).decode(errors="replace")
    return ""
