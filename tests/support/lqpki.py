"""Generates valid and deliberately invalid certificates for tests.

    ca = Authority(folder)
    node, worker = ca.node("n1"), ca.client("worker")
    Server(*node.flags()) ... worker.context().wrap_socket(sock, server_hostname="127.0.0.1")
"""
import dataclasses
import datetime
import ipaddress
import os
import ssl
import tempfile

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

CLIENT = (ExtendedKeyUsageOID.CLIENT_AUTH,)
SERVER = (ExtendedKeyUsageOID.SERVER_AUTH,)
NODE = SERVER + CLIENT
HOSTS = ("localhost", "127.0.0.1", "::1")
DAY = 86400
PEM = serialization.Encoding.PEM
WRONG = ("expired", "not yet valid", "other CA", "no key usage", "self-signed", "none")


@dataclasses.dataclass
class Files:
    """The paths of one client's or node's TLS files. `cert` and `key` are None if it has no certificate."""
    cert: str
    key: str
    ca: str

    def given(self):
        return {name: path for name, path in dataclasses.asdict(self).items() if path}

    def flags(self):
        """Returns the command-line flags for loquetd and loquet."""
        return [word for name, path in self.given().items() for word in (f"--{name}", path)]

    def environment(self):
        """Returns the environment variables for the client libraries."""
        return {f"LOQUET_TLS_{name.upper()}": path for name, path in self.given().items()}

    def context(self, protocol=ssl.PROTOCOL_TLS_CLIENT):
        context = ssl.SSLContext(protocol)
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(self.ca)
        if self.cert:
            context.load_cert_chain(self.cert, self.key)
        return context


def _in(seconds):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=seconds)


def _general_name(text):
    try:
        return x509.IPAddress(ipaddress.ip_address(text))
    except ValueError:
        return x509.UniformResourceIdentifier(text) if "://" in text else x509.DNSName(text)


def _subject(name):
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name) if name else x509.NameAttribute(NameOID.ORGANIZATION_NAME, "tests")])


def _draft(name, key, valid, is_ca):
    return (x509.CertificateBuilder().subject_name(_subject(name)).public_key(key.public_key()).serial_number(x509.random_serial_number())
            .not_valid_before(_in(valid[0])).not_valid_after(_in(valid[1]))
            .add_extension(x509.BasicConstraints(is_ca, None), True)
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False)
            .add_extension(x509.KeyUsage(not is_ca, False, False, False, False, is_ca, is_ca, False, False), True))


def _sign(draft, name, key):
    return (draft.issuer_name(_subject(name)).add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), False)
            .sign(key, hashes.SHA256()).public_bytes(PEM))


class Authority:
    """A CA that stores its files in `folder`. `path` is its certificate. With a `parent`, it is an intermediate CA.
    With a `domain`, it may certify no other DNS names."""

    def __init__(self, folder, name="tests CA", valid=(-30 * DAY, 3650 * DAY), parent=None, domain=None):
        self.folder, self.name, self.key = str(folder), name, ec.generate_private_key(ec.SECP256R1())
        signer = parent or self
        draft = _draft(name, self.key, valid, True)
        if domain:
            draft = draft.add_extension(x509.NameConstraints([x509.DNSName(domain)], None), True)
        own = _sign(draft, signer.name, signer.key)
        self.path = self._write(own)
        self.root, self.chain = (parent.root, own + parent.chain) if parent else (self.path, b"")

    def _write(self, content):
        fd, path = tempfile.mkstemp(".pem", dir=self.folder)
        with os.fdopen(fd, "wb") as file:
            file.write(content)
        return path

    def issue(self, name, names=(), usage=CLIENT, valid=(-DAY, 365 * DAY), self_signed=False, key=None):
        """Issues a certificate. `name` is the CN, `names` are DNS names, addresses and URIs, and `valid` is the
        validity period in seconds from now."""
        key = key or ec.generate_private_key(ec.SECP256R1())
        draft = _draft(name, key, valid, False)
        if names:
            draft = draft.add_extension(x509.SubjectAlternativeName([_general_name(each) for each in names]), False)
        if usage:
            draft = draft.add_extension(x509.ExtendedKeyUsage(usage), False)
        cert = _sign(draft, name, key) if self_signed else _sign(draft, self.name, self.key) + self.chain
        secret = key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        return Files(self._write(cert), self._write(secret), self.root)

    def client(self, name="worker", **options):
        return self.issue(name, **options)

    def node(self, name="node", hosts=HOSTS, **options):
        return self.issue(name, **{"names": hosts, "usage": NODE, **options})

    def wrong(self, kind, name="wrong", **options):
        """Returns files that trust this CA but have the defect `kind` from WRONG. For a node, pass names=HOSTS, usage=NODE."""
        if kind == "none":
            return Files(None, None, self.root)
        if kind == "other CA":
            return dataclasses.replace(Authority(self.folder, "other CA").issue(name, **options), ca=self.root)
        flaw = {"expired": {"valid": (-2 * DAY, -DAY)}, "not yet valid": {"valid": (DAY, 2 * DAY)}, "no key usage": {"usage": ()},
                "self-signed": {"self_signed": True}}[kind]
        return self.issue(name, **{**options, **flaw})

    def crl(self, *revoked):
        """Writes a CRL that revokes the certificates of the given Files, and returns its path."""
        draft = x509.CertificateRevocationListBuilder().issuer_name(_subject(self.name)).last_update(_in(-DAY)).next_update(_in(DAY))
        for files in revoked:
            with open(files.cert, "rb") as file:
                serial = x509.load_pem_x509_certificate(file.read()).serial_number
            draft = draft.add_revoked_certificate(x509.RevokedCertificateBuilder().serial_number(serial).revocation_date(_in(-1)).build())
        return self._write(draft.sign(self.key, hashes.SHA256()).public_bytes(PEM))
