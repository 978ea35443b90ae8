"""Finds free ports of loopback, and serves connections in threads."""

import contextlib
import random
import socket
import threading

_random = random.SystemRandom()
_reserved = []  # UDP sockets that reserve ports: the process that has the UDP port may use the TCP port


def free_port():
    """A free port of loopback, below those that the kernel gives to outgoing connections, so it stays free until a
    server listens on it."""
    while True:
        port = _random.randrange(12000, 32000)
        mark = socket.socket(type=socket.SOCK_DGRAM)
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                mark.bind(("127.0.0.1", port))
                s.bind(("127.0.0.1", port))
            except OSError:
                mark.close()
                continue
        _reserved.append(mark)
        return port


def free_endpoint():
    return "127.0.0.1:%d" % free_port()


def release_ports():
    """Ends all reservations, so that a process that runs many tests does not run out of file descriptors."""
    while _reserved:
        _reserved.pop().close()


class Listener(contextlib.AbstractContextManager):
    """Calls serve(socket) in a thread for each connection, and closes the connection afterward."""

    def __init__(self, serve, address=("127.0.0.1", 0)):
        listener = socket.create_server(address)
        self.address = listener.getsockname()
        self.endpoint = "%s:%d" % self.address
        self._sockets = [listener]
        threading.Thread(target=self._accept, args=(listener, serve), daemon=True).start()

    def __exit__(self, *unused):
        for sock in self._sockets:
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)  # unlike close(), it wakes the socket's thread, which closes it

    def _accept(self, listener, serve):
        def talk(sock):
            with contextlib.suppress(OSError), sock:
                serve(sock)

        with contextlib.suppress(OSError), listener:
            while True:
                self._sockets.append(listener.accept()[0])
                threading.Thread(target=talk, args=self._sockets[-1:], daemon=True).start()
