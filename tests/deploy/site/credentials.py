"""For test_setup_random.py: what the manual lets a name do, and what a node really lets a credential do."""

import dataclasses
import http.client
import json
import ssl

KEYS = ("billing/a", "team/a", "other")
IMPLIED = {"see": {"see"}, "backup": {"see"}, "lock": {"see", "lock"}, "admin": {"see", "lock", "admin"}}
BACKUP = ("backup", "*")


def matches(pattern, text):
    return text.startswith(pattern[:-1]) if pattern.endswith("*") else text == pattern


@dataclasses.dataclass(eq=False)
class Credential:
    """A bearer token, or a copy of a certificate with its key."""

    name: str
    token: str = ""
    file: str = ""
    state: str = "valid"  # or "revoked", or "doubtful" after a revocation that did not report success

    def allowed_by(self, rules):
        """Returns the pairs (permission, key) that the rules (permission, name, key) give."""
        name = "localhost" if self.name in ("node1", "node2", "node3") else self.name  # a node's certificate names that host
        own = [(permission, key) for permission, pattern, key in rules if matches(pattern, name)]
        allowed = {(each, key) for permission, pattern in own for each in IMPLIED[permission] for key in KEYS if matches(pattern, key)}
        if BACKUP in own or ("admin", "*") in own:
            allowed.add(BACKUP)
        return {pair for pair in allowed if pair[0] == "lock"} if self.token else allowed

    def access_at(self, host):
        """Returns the pairs that the node accepts. Each request ends without an effect, but only after the ACL's check."""
        headers = {"Content-Type": "application/json", **({"Authorization": "Bearer " + self.token} if self.token else {})}
        access = self.accepted(host, 7314, {
            ("lock", key): (409, "POST", "/v1/check", json.dumps({"key": key, "token": "1"}), headers) for key in KEYS})
        if self.file:
            requests = {("see", key): (200, "GET", "/v1/lock?key=" + key) for key in KEYS}
            requests |= {("admin", key): (415, "POST", "/v1/lock/release?key=" + key) for key in KEYS}
            access |= self.accepted(host, 7313, requests | {BACKUP: (400, "GET", "/v1/snapshot?index=0")})
        return access

    def accepted(self, host, port, requests):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if self.file:
            context.load_cert_chain(self.file)
        connection, accepted = http.client.HTTPSConnection(host, port, context=context, timeout=60), set()
        try:
            for pair, (status, *request) in requests.items():
                connection.request(*request)
                response = connection.getresponse()
                text = response.read()
                assert response.status in (status, 401, 403), (self.name, host, request, response.status, text)
                accepted |= {pair} if response.status == status else set()
        except (ssl.SSLError, ConnectionResetError, BrokenPipeError):
            pass  # the node has refused the certificate
        finally:
            connection.close()
        return accepted
