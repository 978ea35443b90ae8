"""Makes this process resemble Windows or macOS, as far as the library can tell. Call `imitate` before importing it."""

import _signal
import _socket
import asyncio
import os
import select
import socket
import sys
import time
import unittest.mock  # noqa: F401 (the standard library must load for the real system)

ABSENT = {
    "darwin": {time: "CLOCK_BOOTTIME", _socket: "MSG_NOSIGNAL TCP_KEEPIDLE TCP_USER_TIMEOUT", select: "epoll",
               os: "eventfd pipe2 sched_getaffinity"},
    "win32": {time: "clock_gettime CLOCK_BOOTTIME CLOCK_MONOTONIC CLOCK_MONOTONIC_RAW",
              _socket: "AF_UNIX MSG_DONTWAIT MSG_NOSIGNAL TCP_USER_TIMEOUT socketpair", select: "epoll poll POLLIN POLLOUT",
              os: "eventfd fork getuid pipe2 register_at_fork sched_getaffinity uname", _signal: "pthread_sigmask SIGKILL SIGSTOP"},
}
TICK = 1 / 64  # the resolution of time.monotonic() on Windows before Python 3.13


def imitate(platform):
    asyncio.new_event_loop().close()  # Since Python 3.14, the first loop decides by sys.platform which kind all are.
    sys.platform = platform
    for module, names in ABSENT[platform].items():
        for name in names.split():
            for each in (module, socket) if module is _socket else (module,):
                vars(each).pop(name, None)
    if platform == "win32":
        exact = time.monotonic
        time.monotonic = lambda: exact() // TICK * TICK
        socket.socketpair = tcp_pair
        sys.modules["ctypes"] = None  # It offers no libc.
        asyncio.SelectorEventLoop.add_reader = asyncio.SelectorEventLoop.add_writer = refuse


def tcp_pair():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        writer = socket.create_connection(listener.getsockname())
        return listener.accept()[0], writer


def refuse(*arguments):
    raise NotImplementedError
