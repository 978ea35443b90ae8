"""Runs a C test of the client library. If LQ_TLS=1, configures its servers and clients to use TLS.

usage: python3 -m tests.clients.c.with_tls COMMAND...

LQ_PKI then points to a directory that contains `ca` and files with a certificate and its key, named `client`,
`node`, `client expired` and so on.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

from cryptography.hazmat.primitives import serialization

from tests.support import lqpki


def prepare(folder):
    """Writes the certificates to `folder` and returns the environment variables that refer to them."""
    ca = lqpki.Authority(folder)
    parties = {"client": ca.client(), "node": ca.node(hosts=(*lqpki.HOSTS, "cluster.test")), "client revoked": ca.client(),
               "client guest": ca.client("guest"), "client nameless": ca.client(""), "node client's": ca.node(usage=lqpki.CLIENT),
               "node other host": ca.node("named.test", hosts=["other.test"]), "node only CN": ca.node("named.test", hosts=[])}
    for kind in set(lqpki.WRONG) - {"none"}:
        parties["client " + kind] = ca.wrong(kind)
        parties["node " + kind] = ca.wrong(kind, names=lqpki.HOSTS, usage=lqpki.NODE)
    texts = {name: pathlib.Path(files.cert).read_bytes() + pathlib.Path(files.key).read_bytes() for name, files in parties.items()}
    texts["ca"] = pathlib.Path(ca.path).read_bytes()
    texts["cut off"] = texts["ca"] + texts["ca"][:200]
    texts["from Windows"] = b"\xef\xbb\xbf" + texts["client"].replace(b"\n", b"\r\n")
    texts["locked"] = ca.key.private_bytes(lqpki.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"word"))
    texts["rights"] = b"lock worker *\n"
    for name, text in texts.items():
        (folder / name).write_bytes(text)
    server = {**parties["node"].given(), "rights": str(folder / "rights"), "revoked": parties["client revoked"].cert}
    return {"LQ_PKI": str(folder), **parties["client"].environment(), **{"LOQUETD_" + name.upper(): path for name, path in server.items()}}


def main():
    if os.environ.get("LQ_TLS") != "1":
        os.execvp(sys.argv[1], sys.argv[1:])
    with tempfile.TemporaryDirectory(prefix="loquet-pki-") as folder:
        return subprocess.run(sys.argv[1:], env={**os.environ, **prepare(pathlib.Path(folder))}, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
