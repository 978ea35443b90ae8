"""TLS for the raw clients of the tests.

With LQ_TLS=1 it is everywhere: the first process that imports this makes certificates and rights, every server is started with them,
and clients find theirs in LOQUET_TLS_CERT, LOQUET_TLS_KEY and LOQUET_TLS_CA.
"""
import atexit
import contextlib
import json
import os
import shutil
import socket
import ssl
import tempfile

RECORD_BYTES = 16384


class Socket(socket.socket):
    """Plain until start(). Unlike ssl.SSLSocket it can be half closed, and keeps nothing back from poll()."""

    tls = None

    def start(self, context, host):
        self._came, self._made = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._unsent, self._unsent_plain = b"", 0
        self.tls = context.wrap_bio(self._came, self._made, server_hostname=host)

    def shake(self):
        """On a socket that does not block, raises BlockingIOError until it is done."""
        while True:
            try:
                return self.tls.do_handshake()
            except ssl.SSLWantReadError:
                pass
            finally:
                super().sendall(self._made.read())
            data = super().recv(1 << 16)
            if not data:
                raise ConnectionResetError("it ended in the handshake")
            self._came.write(data)

    def send(self, data):
        """Counts whole records; what was not counted has to be offered again."""
        if self.tls is None:
            return super().send(data)
        count = 0
        while count < len(data):
            if not self._unsent:
                self._unsent_plain = self.tls.write(bytes(data[count:count + RECORD_BYTES]))
                self._unsent = self._made.read()
            try:
                while self._unsent:
                    self._unsent = self._unsent[super().send(self._unsent):]
            except BlockingIOError:
                if count == 0:
                    raise
                break
            count += self._unsent_plain
        return count

    def sendall(self, data):
        if self.tls is None:
            super().sendall(data)
        else:
            self.send(data)

    def recv(self, size):
        """May give a record more than `size`. Raises BlockingIOError if only a part of one came."""
        data = super().recv(size)
        if self.tls is None or not data:
            return data
        self._came.write(data)
        plain = b""
        with contextlib.suppress(ssl.SSLWantReadError):
            while piece := self.tls.read(RECORD_BYTES):
                plain += piece
        if not plain:
            raise BlockingIOError()
        return plain


_folders = {}  # process id -> the folder that this process created; a forked child does not own its parent's


def discard():
    """Removes the certificates if this process created them. Call it before exec, which skips exit handlers; the new program then
    creates its own."""
    folder = _folders.pop(os.getpid(), None)
    if folder is not None:
        os.environ.pop("LQ_TLS_SERVER", None)
        shutil.rmtree(folder)


def _make():
    import lqpki

    folder = _folders[os.getpid()] = tempfile.mkdtemp(prefix="lqtls-")
    atexit.register(discard)
    valid = (-4400 * lqpki.DAY, 4400 * lqpki.DAY)  # the failover runs move wall clocks by years
    ca = lqpki.Authority(folder, valid=valid)
    node = ca.node(hosts=lqpki.HOSTS + tuple(f"10.77.0.{number}" for number in range(1, 10)), valid=valid)
    rights = os.path.join(folder, "rights")
    with open(rights, "w") as file:
        file.write("admin 127.0.0.1 *\n")
    os.environ.update(ca.client("127.0.0.1", valid=valid).environment())  # the name that it has without TLS
    os.environ["LQ_TLS_SERVER"] = json.dumps({f"LOQUETD_{name.upper()}": path for name, path in {**node.given(), "rights": rights}.items()})


CONTEXT, SERVER_VARIABLES = None, {}
if os.environ.get("LQ_TLS"):
    if "LQ_TLS_SERVER" not in os.environ:
        _make()
    SERVER_VARIABLES = json.loads(os.environ["LQ_TLS_SERVER"])
    CONTEXT = ssl.create_default_context(cafile=os.environ["LOQUET_TLS_CA"])
    CONTEXT.load_cert_chain(os.environ["LOQUET_TLS_CERT"], os.environ["LOQUET_TLS_KEY"])
