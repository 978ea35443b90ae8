"""The operating system's threads, locks and sockets, even if gevent or eventlet has patched the standard library."""

from __future__ import annotations

import _socket
import atexit
import importlib
import os
import select
import ssl
import sys
import weakref
from collections.abc import Callable, Sequence
from itertools import tee
from typing import Any, NamedTuple, Protocol

from . import signals


def _original(module: str, name: str) -> Any:
    """Returns the unpatched attribute, or None. A patch that comes after this call does not affect the result."""
    source = importlib.import_module(module)
    if (gevent := sys.modules.get("gevent.monkey")) and gevent.is_object_patched(module, name):
        return gevent.get_original(module, name)
    if eventlet := sys.modules.get("eventlet.patcher"):
        source = eventlet.original(module)
    return getattr(source, name, None)


_start_thread = _original("_thread", "start_new_thread")
thread_id: Callable[[], int] = _original("_thread", "get_ident")
_allocate_lock = _original("_thread", "allocate_lock")
_sleep = _original("time", "sleep")
_poll, _select = _original("select", "poll"), _original("select", "select")
_socketpair = getattr(_socket, "socketpair", None) or _original("socket", "socketpair")

READ, WRITE = getattr(select, "POLLIN", 1), getattr(select, "POLLOUT", 4)
NO_SIGPIPE = getattr(_socket, "MSG_NOSIGNAL", 0)


def start_thread(function: Callable[[], object]) -> None:
    """Starts a daemon thread that takes no signals. Raises RuntimeError if that is impossible."""
    def run() -> None:
        started.release()
        function()

    started = closed_gate()
    signals.call_blocking_all(lambda: _start_thread(run, ()))
    started.acquire(True, 1)  # CPython 3.11 crashes if a thread first runs while the interpreter exits.


class _ExitGuard:
    """Works around a hang at exit in older versions of CPython (gh-96387).

    A daemon thread that has asked for the GIL ends if the interpreter is finalizing one switch interval later. The main
    thread then waits forever for it to take the GIL. With a long interval, the main thread hands the GIL over in time.
    That would delay renewals during exit handlers, so it is set when `atexit` drops its arguments, after the last handler.
    """

    def __del__(self) -> None:
        if not sys._getframe().f_back:  # Otherwise the application has cleared the handlers, and continues.
            sys.setswitchinterval(1)  # A busy daemon thread can delay the exit by this many seconds.


if sys.version_info < (3, 11, 1):
    atexit.register(id, _ExitGuard())


class Gate(Protocol):
    """What a caller sleeps on. Any thread may release it; releasing an open gate may raise RuntimeError."""

    def acquire(self, blocking: bool, timeout: float, /) -> bool:
        ...

    def release(self) -> None:
        ...


def closed_gate() -> Gate:
    gate: Gate = _allocate_lock()
    gate.acquire(False, -1)
    return gate


def open_gate(gate: Gate) -> None:
    try:
        gate.release()
    except RuntimeError:
        pass


def wait_at(gate: Gate, seconds: float) -> None:
    """Also works while the interpreter is finalizing, when Python 3.15 refuses to wait for a lock."""
    try:
        gate.acquire(True, seconds)
    except RuntimeError:
        if not sys.is_finalizing():
            raise
        _sleep(seconds)


def sleep(seconds: float) -> None:
    wait_at(closed_gate(), seconds)


def reraise_if_injected(error: OSError) -> None:
    """Raises `error` unless it comes from the system or from TLS. A signal handler may raise TimeoutError, which is an OSError."""
    if error.errno is None and not isinstance(error, ssl.SSLError):
        raise error


def wait_for_descriptors(watched: Sequence[tuple[int, int]], seconds: float) -> Sequence[tuple[int, int]]:
    """Waits for (descriptor, READ | WRITE) pairs, and returns a pair for each descriptor that is ready or has failed."""
    if _poll:
        poller = _poll()
        for descriptor, events in watched:
            poller.register(descriptor, events)
        ready: Sequence[tuple[int, int]] = poller.poll(seconds * 1000)
        return ready
    writers = [descriptor for descriptor, events in watched if events & WRITE]
    try:
        return [(each, 0) for found in _select([each[0] for each in watched], writers, writers, seconds) for each in found]
    except OSError as error:  # Another thread has closed a descriptor.
        reraise_if_injected(error)
        return watched


def identity(sock: _socket.socket) -> tuple[int, int] | None:
    if not hasattr(os, "fork"):  # On Windows, fstat would take the socket's handle for the descriptor of some file.
        return None
    try:
        found = os.fstat(sock.fileno())
    except OSError as error:
        reraise_if_injected(error)
        return None
    return found.st_dev, found.st_ino


def close_inherited(sock: _socket.socket, expected: tuple[int, int] | None) -> None:
    """Closes a forked child's copy of a socket, unless the child has already closed the descriptor and reused its number."""
    if identity(sock) == expected:
        sock.close()
    else:
        sock.detach()


class Wakeup:
    """A socket pair through which any thread can wake a thread that waits for descriptors."""

    def __init__(self) -> None:
        self._reader, self._writer = pair = _socketpair()
        self._identities = [identity(each) for each in pair]
        self.descriptor: int = self._reader.fileno()
        self._reader.setblocking(False)
        self._writer.setblocking(False)
        if self._writer.family in (_socket.AF_INET, _socket.AF_INET6):  # as on Windows, where Nagle's algorithm could delay a wakeup
            self._writer.setsockopt(_socket.IPPROTO_TCP, _socket.TCP_NODELAY, 1)

    def wake(self) -> None:
        try:
            self._writer.send(b"\0", NO_SIGPIPE)
        except OSError as error:  # The buffer is full, or the pair is closed.
            reraise_if_injected(error)

    def clear(self) -> None:
        try:
            self._reader.recv(4096)
        except OSError as error:
            reraise_if_injected(error)

    def close(self) -> None:
        for sock, expected in zip((self._reader, self._writer), self._identities):
            close_inherited(sock, expected)


class Calls(NamedTuple):
    """Moves bytes between a non-blocking socket and a buffer.

    Python raises KeyboardInterrupt, and exceptions that other threads inject, between bytecodes, most often right after
    a system call. Bytes are therefore moved with `any(map(...))`, which passes the result of one built-in function to
    the next without running a bytecode in between. Otherwise an acquire could be sent twice.
    """

    send: Callable[[bytearray], None]  # Removes from the buffer what it has sent.
    receive: Callable[[Callable[[bytes], object]], bool]  # Passes the bytes to a built-in; returns False at the end of the stream.


def socket_calls(sock: _socket.socket, size: int) -> Calls:
    def send(unsent: bytearray) -> None:
        any(map(unsent.__delitem__, map(slice, map(sock.send, (unsent,), (NO_SIGPIPE,)))))

    def receive(store: Callable[[bytes], object]) -> bool:
        chunks, again = tee(map(sock.recv, (size,)))
        any(map(store, chunks))
        return bool(next(again))

    return Calls(send, receive)


class GilHoldingCalls:
    """send() and recv() for non-blocking sockets, without releasing the GIL.

    A thread that releases the GIL while an extension blocks in long steps gets it back only after the next step. With
    the socket module, each renewal would therefore take several steps, and many threads would spend their time on
    handing the GIL over.
    """

    def __init__(self) -> None:
        import ctypes

        library = ctypes.PyDLL(None, use_errno=True)
        self._send, self._recv, self._errno, self._new_buffer = library.send, library.recv, ctypes.get_errno, ctypes.create_string_buffer
        for function in (self._send, self._recv):
            function.argtypes = ctypes.c_int, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_int
            function.restype = ctypes.c_ssize_t

    def bind(self, descriptor: int, size: int) -> Calls:
        """Returns the calls for one socket, which read at most `size` bytes at a time."""
        buffer = self._new_buffer(size)

        def send(unsent: bytearray) -> None:
            before = len(unsent)
            counts = map(self._send, (descriptor,), (bytes(unsent),), (before,), (NO_SIGPIPE,))
            any(map(unsent.__delitem__, map(slice, map(max, counts, (0,)))))
            if len(unsent) == before:
                raise OSError(self._errno(), "send failed")

        def receive(store: Callable[[bytes], object]) -> bool:
            counts, again = tee(map(self._recv, (descriptor,), (buffer,), (size,), (0,)))
            any(map(store, map(buffer.__getitem__, map(slice, map(max, counts, (0,))))))  # type: ignore[arg-type]
            count: int = next(again)
            if count < 0:
                raise OSError(self._errno(), "recv failed")
            return count > 0

        return Calls(send, receive)


try:
    gil_holding_calls = GilHoldingCalls() if os.name == "posix" else None
except (ImportError, OSError, AttributeError):  # This interpreter has no ctypes, or is linked statically.
    gil_holding_calls = None


class Registry:
    """A weak set that needs no mutex, so that it stays usable in signal handlers and forked children."""

    def __init__(self) -> None:
        self._references: dict[weakref.ref[Any], None] = {}

    def add(self, member: object) -> None:
        self._references[weakref.ref(member, self._references.pop)] = None

    def members(self) -> list[Any]:
        return [member for reference in list(self._references) if (member := reference()) is not None]
