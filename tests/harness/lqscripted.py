"""A server that does what a test says: for answers that come late, never, twice or in a foreign tongue.

    with FakeServer(script) as server:   # script(peer) runs in a thread for each connection, in their order
        ...                              # server.endpoint for --endpoints, server.heard: (time, request) of all

It is a server of release 0.1.0, which knows only A, R, K, C and P; with `level=2` it also takes I, S, L and W, and with
`level=4` Q without a value, and Z.
"""

import socket
import struct
import threading
import time
from typing import NamedTuple


class Request(NamedTuple):
    op: str
    head: bytes  # header with the op byte
    key: bytes
    when: float  # CLOCK_BOOTTIME, when its last byte had come

    @property
    def number(self):
        """Owner (A, C), token (R, K) or nonce (P)."""
        at = {"Q": 11, "Z": 1}.get(self.op)
        return self.head[-8:] if at is None else self.head[at : at + 8]

    @property
    def claim(self):
        """Of Q and Z: the claim, followed by the number of the attempt."""
        return self.head[19:39] if self.op == "Q" else self.head[9:]

    @property
    def lease(self):
        return self.head[2] if self.op == "A" else self.head[1]

    @property
    def wait(self):
        return self.head[1]

    @property
    def times(self):
        """Of S: wait and lease in ms, and the limit; of L: the lease in ms."""
        return struct.unpack(">IIH" if self.op == "S" else ">I", self.head[1:-8])


GREETING = b"loquet?2"  # the nonce of the P that begins each connection; it is not heard
GREETING_3 = b"loquet?3"  # goes ahead of it; this server answers the pong alone, as released ones do

HEADER_BYTES = {"A": 11, "R": 9, "K": 10, "C": 9, "P": 9, "I": 1, "S": 19, "L": 13, "X": 13, "W": 3, "O": 10, "U": 9, "Q": 49, "Z": 29}


class Peer:
    """One connection, seen from the server."""

    def __init__(self, server, sock):
        self.server, self.sock, self.buffer = server, sock, b""

    def request(self):
        """The next request; None when the connection has ended. Pings are answered on the way."""
        while True:
            header = HEADER_BYTES[chr(self.buffer[0])] if self.buffer else 1
            end = self.buffer.find(b"\n", header)
            if len(self.buffer) > header and end >= 0:
                head, key, self.buffer = self.buffer[:header], self.buffer[header:end], self.buffer[end + 1 :]
                request = Request(chr(head[0]), head, key, time.clock_gettime(time.CLOCK_BOOTTIME))
                if request.op == "I":
                    self.server.names.append(request.key.decode())
                    continue
                if request.number not in (GREETING, GREETING_3):
                    self.server.heard.append(request)
                elif self.server.level and request.number == GREETING:
                    self.sock.sendall(b"I%c\x01fake\n" % self.server.level)
                if request.op != "P":
                    return request
                self.sock.sendall(head + b"\n")
                continue
            data = self.sock.recv(4096)
            if not data:
                return None
            self.buffer += data

    def grant(self, request, token=4711):
        self.sock.sendall(b"A" + token.to_bytes(8, "big") + request.number + request.key + b"\n")

    def answer(self, op, request):
        """T, B, R, K, N or Z."""
        self.sock.sendall(op.encode() + request.number + request.key + b"\n")

    def refuse(self, request, reason):
        """F: it was not done."""
        number = request.number if request.op != "W" else request.head[1:].rjust(8, b"\0")
        self.sock.sendall(b"F" + request.op.encode() + bytes([reason]) + number + request.key + b"\n")

    def tell(self, request, name=b"", held=0, left=30000, holders=1, limit=1, waiters=0):
        """W: who holds the key; times in ms."""
        numbers = struct.pack(">HHIQIB", holders, limit, waiters, held, left, len(name))
        self.sock.sendall(b"W" + request.head[1:] + numbers + name + request.key + b"\n")

    def event(self, request, revision=1):
        """O: the watched key is free."""
        self.sock.sendall(b"O" + request.number + struct.pack(">QQHBH", 1, revision, 0, 0, 0) + request.key + b"\n")

    def send(self, data):
        self.sock.sendall(data)

    def idle(self):
        """Reads everything and answers nothing until the client is gone."""
        while self.request() is not None:
            pass


class FakeServer:
    def __init__(self, script, port=0, level=None):
        self.script = script
        self.level = level
        self.heard = []
        self.names = []  # what clients said of themselves
        self.listener = socket.create_server(("127.0.0.1", port))
        self.port = self.listener.getsockname()[1]
        self.endpoint = "127.0.0.1:%d" % self.port
        self.socks = []
        threading.Thread(target=self.serve, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.listener.close()
        for sock in self.socks:
            sock.close()

    def serve(self):
        while True:
            try:
                sock, _ = self.listener.accept()
            except OSError:
                return
            self.socks.append(sock)
            threading.Thread(target=self.talk, args=(sock,), daemon=True).start()

    def talk(self, sock):
        try:
            self.script(Peer(self, sock))
        except OSError:
            pass
        finally:
            sock.close()

    def ops(self):
        return "".join(request.op for request in self.heard if request.op != "P")


def well_behaved(peer):
    """A script: grants and confirms whatever it is asked."""
    while (request := peer.request()) is not None:
        if request.op in "ASQ":
            peer.grant(request)
        elif request.op == "W":
            peer.tell(request)
        else:
            peer.answer("K" if request.op in "LX" else request.op, request)
