"""TLS support for the tests' raw-socket clients.

LQ_TLS=1 enables TLS in all tests. The first process that imports this module creates certificates and an ACL file, and
every server is started with them. Clients find their files through LOQUET_TLS_CERT, LOQUET_TLS_KEY and LOQUET_TLS_CA.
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
    """A socket that uses plain TCP until start() is called, and TLS afterward. Unlike ssl.SSLSocket, it supports
    half-close, and never buffers decrypted data where poll() would miss it.
    """

    tls = None

    def start(self, context, host):
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._unsent, self._unsent_plain = b"", 0
        self.tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)

    def send_hello(self):
        """Sends the ClientHello without reading the response. shake() completes the handshake."""
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            super().sendall(self._outgoing.read())

    def shake(self):
        """Performs the TLS handshake. On a non-blocking socket, raises BlockingIOError until the handshake is complete.
        """
        while True:
            try:
                return self.tls.do_handshake()
            except ssl.SSLWantReadError:
                pass
            finally:
                super().sendall(self._outgoing.read())
            data = super().recv(1 << 16)
            if not data:
                raise ConnectionResetError("the connection was closed during the TLS handshake")
            self._incoming.write(data)

    def send(self, data):
        """Returns the number of bytes of `data` that were sent in complete TLS records. The caller must pass the rest
        again.
        """
        if self.tls is None:
            return super().send(data)
        count = 0
        while count < len(data):
            if not self._unsent:
                self._unsent_plain = self.tls.write(bytes(data[count:count + RECORD_BYTES]))
                self._unsent = self._outgoing.read()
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
        """Returns decrypted data, which may exceed `size` by up to one TLS record. Raises BlockingIOError if no
        complete record has arrived.
        """
        data = super().recv(size)
        if self.tls is None or not data:
            return data
        self._incoming.write(data)
        plain = b""
        with contextlib.suppress(ssl.SSLWantReadError):
            while piece := self.tls.read(RECORD_BYTES):
                plain += piece
        if not plain:
            raise BlockingIOError()
        return plain


# PID -> the certificate directory that it created. Keyed by PID so that a forked child does not remove its parent's.
_folders = {}


def discard():
    """Removes the certificates if this process created them. Call it before exec, which skips exit handlers; the new program then
    creates its own."""
    folder = _folders.pop(os.getpid(), None)
    if folder is not None:
        os.environ.pop("LQ_TLS_SERVER", None)
        shutil.rmtree(folder)


def _create_files():
    from tests.support import lqpki

    folder = _folders[os.getpid()] = tempfile.mkdtemp(prefix="lqtls-")
    atexit.register(discard)
    # Valid for 12 years in both directions, because the failover tests move wall clocks by years.
    valid = (-4400 * lqpki.DAY, 4400 * lqpki.DAY)
    ca = lqpki.Authority(folder, valid=valid)
    node = ca.node(hosts=lqpki.HOSTS + tuple(f"10.77.0.{number}" for number in range(1, 10)), valid=valid)
    rights = os.path.join(folder, "rights")
    with open(rights, "w") as file:
        file.write("admin 127.0.0.1 *\n")
    # Name the client 127.0.0.1, so that servers identify it in the same way with and without TLS.
    os.environ.update(ca.client("127.0.0.1", valid=valid).environment())
    os.environ["LQ_TLS_SERVER"] = json.dumps({f"LOQUETD_{name.upper()}": path for name, path in {**node.given(), "rights": rights}.items()})


CONTEXT, SERVER_VARIABLES = None, {}
if os.environ.get("LQ_TLS"):
    if "LQ_TLS_SERVER" not in os.environ:
        _create_files()
    SERVER_VARIABLES = json.loads(os.environ["LQ_TLS_SERVER"])
    CONTEXT = ssl.create_default_context(cafile=os.environ["LOQUET_TLS_CA"])
    CONTEXT.load_cert_chain(os.environ["LOQUET_TLS_CERT"], os.environ["LOQUET_TLS_KEY"])
