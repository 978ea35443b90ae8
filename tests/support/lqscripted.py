"""A server that does what a test says: for answers that come late, never, twice or in a foreign tongue.

    with FakeServer(script) as server:   # script(peer) runs in a thread for each connection, in their order
        ...                              # server.endpoint for --endpoints, server.heard: all requests

It answers probes and pings itself, and also watches unless the script `sees_watches`.
frames.py decodes the requests and encodes the answers.
"""

import time

from tests.support import frames
from tests.support.lqports import Listener

PROBE = b"loquet?3"


class Peer:
    """One connection, seen from the server."""

    def __init__(self, server, sock):
        self.server, self.sock, self.buffer, self.has_ended = server, sock, bytearray(), False
        self.send = sock.sendall
        self.instance = 1  # A script may change this before its first request.

    def request(self):
        """The next request; None when the connection has ended. Pings are answered on the way."""
        while not self.has_ended:
            if (request := frames.take(self.buffer)) is None:
                self.buffer += (data := self.sock.recv(4096))
                self.has_ended = not data
            elif request.op == "I":
                self.server.names.append(request.key.decode())
            elif request.op in "OU" and not self.server.sees_watches:
                self.confirm(request)
            else:
                request.at = time.clock_gettime(time.CLOCK_BOOTTIME)
                nonce = request.number.to_bytes(8, "big")
                if nonce == PROBE:
                    self.send(frames.instance(self.instance) + frames.info(1, self.server.level))
                elif not nonce.startswith(b"loquet?"):
                    self.server.heard.append(request)
                if request.op != "P":
                    return request
                self.answer("P", request)

    def grant(self, request, token=4711):
        self.send(frames.grant(request, token))

    def answer(self, op, request):
        self.send(frames.answer(request, op))

    def refuse(self, request, reason):
        self.send(frames.failure(request, reason))

    def tell(self, request, name=b"", held=0, left=30000, **counts):
        """Y: who holds the key; times in ms."""
        self.send(frames.holder(request, name, held=held, left=left, **counts))

    def event(self, request, revision=1):
        """O: the watched key is free."""
        self.send(frames.event(request, self.instance, revision, holders=0))

    def confirm(self, request):
        """Answers as a server does when all goes well."""
        if request.op in "QJ":
            self.grant(request)
        elif request.op == "Y":
            self.tell(request)
        elif request.op == "O":
            self.event(request)
        elif request.op not in "CU":
            self.answer("K" if request.op in "LX" else request.op, request)

    def idle(self):
        """Reads everything and answers nothing until the client is gone."""
        while self.request() is not None:
            pass


class FakeServer(Listener):
    def __init__(self, script, port=0, level=6, sees_watches=False):
        self.script, self.level, self.sees_watches = script, level, sees_watches
        self.heard = []
        self.names = []  # what clients said of themselves
        super().__init__(self.talk, ("127.0.0.1", port))

    def talk(self, sock):
        peer = Peer(self, sock)
        try:
            self.script(peer)
        except AttributeError:
            if not peer.has_ended:  # otherwise the script expected one more request
                raise

    def ops(self):
        return "".join(request.op for request in self.heard if request.op != "P")


def well_behaved(peer):
    """A script: grants and confirms whatever it is asked."""
    while (request := peer.request()) is not None:
        peer.confirm(request)
