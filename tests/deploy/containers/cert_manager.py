"""Emulates cert-manager: issues the Certificates of a namespace from one CA, and stores them in their secrets.

If LQ_CERT_MANAGER_CRDS names the directory deploy/crds of cert-manager's source, its real schemas validate the resources.
"""

import os
import pathlib
import tempfile

from tests.deploy.site.lqshell import run
from tests.support import lqpki

SERVER_AUTH, CLIENT_AUTH = lqpki.NODE


class CertManager:
    def __init__(self, api, namespace):
        self.api, self.namespace, self.ca = api, namespace, lqpki.Authority(tempfile.mkdtemp(dir="."))
        for kind in ("Issuer", "Certificate"):
            if folder := os.environ.get("LQ_CERT_MANAGER_CRDS"):
                run("kubectl", "create", "-f", f"{folder}/cert-manager.io_{kind.lower()}s.yaml")
            else:
                api.define("cert-manager.io", kind)

    def specs(self, plural):
        items = self.api.get(f"/apis/cert-manager.io/v1/namespaces/{self.namespace}/{plural}")["items"]
        return {item["metadata"]["name"]: item["spec"] for item in items}

    def issue(self, days=30):
        """Issues or renews every certificate, each with a new key."""
        issuers, certificates = self.specs("issuers"), self.specs("certificates").values()
        (authority,) = [spec for spec in certificates if spec.get("isCA")]
        assert "selfSigned" in issuers[authority["issuerRef"]["name"]]
        secrets = f"/api/v1/namespaces/{self.namespace}/secrets"
        for spec in certificates:
            if spec is authority:
                continue
            assert issuers[spec["issuerRef"]["name"]]["ca"]["secretName"] == authority["secretName"]
            usage = [oid for name, oid in (("server auth", SERVER_AUTH), ("client auth", CLIENT_AUTH)) if name in spec["usages"]]
            files = self.ca.issue(spec["commonName"], spec.get("dnsNames", ()), usage, valid=(-60, days * lqpki.DAY))
            paths = {"tls.crt": files.cert, "tls.key": files.key, "ca.crt": files.ca}
            secret = {"metadata": {"name": spec["secretName"]},
                      "stringData": {name: pathlib.Path(path).read_text() for name, path in paths.items()}}  # fmt: skip
            if self.api.ask("POST", secrets, secret)[0] == 409:
                self.api.do("PATCH", f"{secrets}/{spec['secretName']}", secret)
