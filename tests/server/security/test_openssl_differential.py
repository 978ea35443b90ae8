"""Compares the client certificates that a server accepts with those that `openssl verify` accepts. The deliberate differences
are listed in docs/internals/decisions/0036-certificate-lifecycle.md, and the random chains avoid them."""
import base64
import concurrent.futures
import ctypes
import datetime
import ipaddress
import itertools
import os
import random
import ssl
import subprocess

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

from tests.server.security.securecase import SecureCase, text_of
from tests.support import lqadmin, lqcase, lqpki, lqwire

IS_LONG = bool(os.environ.get("LQ_LONG"))
CHAINS = 500 if IS_LONG else 100
DNS, URI, IP = x509.DNSName, x509.UniformResourceIdentifier, x509.IPAddress
HOSTS = ("team.example", "a.team.example", "A.Team.Example", "b.a.team.example", "myteam.example", "prod.example")
DOMAINS = ("team.example", ".team.example", "a.team.example", "example")
NUMBERS = itertools.count()


def moment(days):
    return datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days)


def name_of(common_name=None, organization="Team", kind=_ASN1Type.UTF8String):
    parts = ((NameOID.ORGANIZATION_NAME, organization), (NameOID.COMMON_NAME, common_name))
    return x509.Name([x509.NameAttribute(oid, value, kind) for oid, value in parts if value])


class Cert:
    """A certificate that is valid unless the options say otherwise. Without an issuer, it is self-signed."""

    def __init__(self, issuer=None, name=None, is_ca=True, days=(-9, 9), key=None, names=(), usage=None, **options):
        self.name, self.issuer = name or name_of(f"CA {next(NUMBERS)}"), issuer or self
        self.key, self.serial = key or ec.generate_private_key(ec.SECP256R1()), options.get("serial") or x509.random_serial_number()
        signs, subtrees = options.get("signs", True), (options.get("permitted"), options.get("excluded"))
        has_key_ids = options.get("has_key_ids", True)
        extensions = [
            (x509.BasicConstraints(is_ca, options.get("path_length") if is_ca else None), True),
            (x509.KeyUsage(is_ca or signs, False, not signs, False, False, is_ca and signs, is_ca, False, False), True),
            (has_key_ids and x509.SubjectKeyIdentifier.from_public_key(self.key.public_key()), False),
            (has_key_ids and x509.AuthorityKeyIdentifier.from_issuer_public_key(self.issuer.key.public_key()), False),
            (names and x509.SubjectAlternativeName(names), False), (usage and x509.ExtendedKeyUsage(usage), False),
            (any(subtrees) and x509.NameConstraints(*subtrees), True),
            (options.get("unknown") and x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\5\0"), True),
        ]
        draft = x509.CertificateBuilder(options.get("issuer_name", self.issuer.name), self.name, self.key.public_key(), self.serial)
        draft = draft.not_valid_before(moment(days[0])).not_valid_after(moment(days[1]))
        for extension, is_critical in extensions:
            draft = draft.add_extension(extension, is_critical) if extension else draft
        signer = ec.generate_private_key(ec.SECP256R1()) if options.get("forged") else self.issuer.key
        self.pem = draft.sign(signer, hashes.SHA256()).public_bytes(lqpki.PEM).decode()

    def leaf(self, common_name="worker.team.example", **options):
        return Cert(self, **{"name": name_of(common_name), "is_ca": False, "usage": lqpki.CLIENT, **options})

    def crl(self, serial, name=None, key=None, days=9, has_key_id=False):
        draft = x509.CertificateRevocationListBuilder().issuer_name(name or self.name).last_update(moment(-9)).next_update(moment(days))
        if has_key_id:
            draft = draft.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self.key.public_key()), False)
        entry = x509.RevokedCertificateBuilder().serial_number(serial).revocation_date(moment(-1)).build()
        return draft.add_revoked_certificate(entry).sign(key or self.key, hashes.SHA256()).public_bytes(lqpki.PEM).decode()


def gnutls_ignores_case():
    """Returns whether the installed GnuTLS has the security update that compares DNS constraints without case."""
    class Datum(ctypes.Structure):
        _fields_ = (("data", ctypes.c_char_p), ("size", ctypes.c_uint))

    gnutls, constraints, dns_name = ctypes.CDLL("libgnutls.so.30"), ctypes.c_void_p(), 1
    gnutls.gnutls_x509_name_constraints_init(ctypes.byref(constraints))
    gnutls.gnutls_x509_name_constraints_add_permitted(constraints, dns_name, ctypes.byref(Datum(b"a", 1)))
    return bool(gnutls.gnutls_x509_name_constraints_check(constraints, dns_name, ctypes.byref(Datum(b"A", 1))))


def random_constraints(rng):
    def subtrees(*more):
        pool = [DNS(rng.choice(DOMAINS)), IP(ipaddress.ip_network("192.0.2.0/25")), *more]
        return rng.sample(pool, rng.randint(1, len(pool)))

    directory = x509.DirectoryName(name_of(None, rng.choice(("Team", " TEAM", "Other")), _ASN1Type.PrintableString))
    return rng.choice(({}, {}, {"permitted": subtrees(URI(rng.choice(DOMAINS)), directory)}, {"excluded": subtrees()}))


def random_flaw(rng, *more):
    flaws = ({"days": (-9, -1)}, {"days": (1, 9)}, {"signs": False}, {"usage": lqpki.SERVER}, {"unknown": True}, *more)
    return rng.choice(flaws) if rng.random() < 0.1 else {}


def random_case(rng):
    """Returns the trusted CA, the presented chain, and a CRL or ""."""
    path, extras = [Cert(**random_constraints(rng), **rng.choice(({},) * 12 + ({"days": (-9, -1)}, {"path_length": 0})))], []
    for _ in range(rng.randrange(3)):
        flaw = random_flaw(rng, {"forged": True}, {"is_ca": False}, {"path_length": 0})
        path.append(Cert(path[-1], **random_constraints(rng), **flaw))
        if not flaw and rng.random() < 0.2:  # an earlier certificate for the same key
            extras.append(Cert(path[-2], path[-1].name, key=path[-1].key, days=(-9, -1)))
    if rng.random() < 0.3:  # an unneeded cross-certificate, the root itself, or an unrelated CA
        extras.append(rng.choice((Cert(Cert(), path[0].name, key=path[0].key, days=(-9, -1)), path[0], Cert())))
    pool = [DNS(rng.choice(HOSTS).lower()), URI(f"spiffe://{rng.choice(HOSTS)}{rng.choice(('', ':443'))}/job"),
            IP(ipaddress.ip_address(rng.choice(("192.0.2.1", "192.0.2.200"))))]
    leaf = path[-1].leaf(rng.choice(HOSTS), names=rng.sample(pool, rng.randrange(3)), **random_flaw(rng, {"forged": True}))
    rest = path[1 + (rng.random() < 0.05):] + extras
    crl = ""
    if rng.random() < 0.25:
        spell = rng.choice((str, str.upper, lambda text: f" {text}".replace(" ", "  ")))
        values = [spell(part.value) for part in reversed(list(path[-1].name))]
        kind = rng.choice((_ASN1Type.UTF8String, _ASN1Type.PrintableString, _ASN1Type.BMPString, _ASN1Type.T61String))
        crl = path[-1].crl(leaf.serial + rng.randrange(2), name_of(*values, kind))
    return path[0], [leaf, *rng.sample(rest, len(rest))], crl


class DifferentialCase(SecureCase):
    def run_tool(self, *command, **options):
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=lqadmin.PATIENCE, **options)

    def is_accepted(self, server, cert, key):
        try:
            with self.to(server, lqpki.Files(str(self.folder / cert), str(self.folder / key), self.ca.path)) as c:
                return c.ping(1) == lqwire.pong(1)
        except ssl.SSLError as error:
            self.assertIn("ALERT", str(error))
            return False

    def verdicts(self, cases):
        """Returns for each case whether Loquet accepts it, whether OpenSSL does, and OpenSSL's output."""
        def judge(number, case):
            root, chain, crl = case
            key = chain[0].key.private_bytes(lqpki.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
            texts = {"root": root.pem, "chain": "".join(cert.pem for cert in chain), "key": key.decode(), "crl": crl}
            self.write(**{f"{number}.{kind}": text for kind, text in texts.items()})
            command = "openssl verify -purpose sslclient -auth_level 2 -partial_chain -no-CApath -no-CAstore"
            command += " -CAfile {0}.root -untrusted {0}.chain"
            command += " -crl_check -CRLfile {0}.crl {0}.chain" if crl else " {0}.chain"
            result = self.run_tool(*command.format(number).split())
            return self.is_accepted(server, f"{number}.chain", f"{number}.key"), result.returncode == 0, result.stderr

        self.write(ca="".join(root.pem for root, _, _ in cases), revoked="#\n" + "".join(crl for _, _, crl in cases))
        server = self.single()
        with concurrent.futures.ThreadPoolExecutor(8) as pool:  # the server delays its alerts
            verdicts = list(pool.map(judge, itertools.count(), cases))
        server.stop()
        return verdicts


class Differential(DifferentialCase):
    def test_random_chains(self):
        seed = lqcase.SEED if IS_LONG else 1
        rng, accepted = random.Random(seed), 0
        for first in range(0, CHAINS, 50):
            cases = [random_case(rng) for _ in range(50)]
            for number, (loquet, openssl, output) in enumerate(self.verdicts(cases)):
                accepted += loquet
                with self.subTest(seed=seed, chain=first + number):
                    root, chain, crl = cases[number]
                    self.assertEqual(loquet, openssl, "\n".join((output, root.pem, *(cert.pem for cert in chain), crl)))
        self.assertTrue(CHAINS // 10 < accepted < CHAINS - CHAINS // 10, accepted)

    def test_the_deliberate_differences(self):
        def team(constraints, common_name="worker.team.example", **options):
            ca = Cert(Cert(), **constraints)
            return ca.issuer, [ca.leaf(common_name, **options), ca], ""

        def revoking(offset, name=None, **options):
            leaf = Cert().leaf()
            return leaf.issuer, [leaf], leaf.issuer.crl(leaf.serial + offset, name, **options)

        root, long = Cert(name=name_of("Root")), [Cert()]
        for _ in range(8):
            long.insert(0, Cert(long[0]))
        domain, uris = {"permitted": [DNS("team.example")]}, {"permitted": [URI("team.example")]}
        stricter = {
            "no extended key usage": team({}, usage=None), "no name": team({}, None),
            "a long chain": (long[-1], [long[0].leaf(), *long[:-1]], ""),
            "a respelled issuer": (root, [root.leaf(issuer_name=name_of("ROOT"))], ""),
            "a bare CN": team(domain, "ops"), "a URI in the CN": team(uris, "spiffe://prod.example/ops"),
            "a URI in a DNS name": team(uris, names=[DNS("spiffe://prod.example/ops")]),
            "a host in a URI": team(domain, names=[URI("ops.prod.example")]),
            "a wildcard": team({"excluded": [DNS("n1.team.example")]}, names=[DNS("*.team.example")]),
            "an excluded directory": team({"excluded": [x509.DirectoryName(name_of(None, "Other"))]}),
            "an excluded URI": team({"excluded": [URI("prod.example")]}, names=[URI("spiffe://team.example/job")]),
        }
        capitals, agreed = team(domain, names=[DNS("a.TEAM.example")]), {}
        (agreed if gnutls_ignores_case() else stricter)["capital letters"] = capitals
        stale = {"an expired CRL": revoking(1, days=-1), "a forged CRL": revoking(1, key=Cert().key)}
        for cases, expected in ((stricter, (False, True)), (stale, (True, False)), (agreed, (True, True))):
            for title, verdict in zip(cases, cases and self.verdicts(list(cases.values()))):
                with self.subTest(title):
                    self.assertEqual(verdict[:2], expected, verdict)
        other = name_of("Other")
        listed = [revoking(0, days=-1), revoking(0, key=Cert().key), revoking(0, other, has_key_id=True), revoking(0, other)]
        self.assertEqual([verdict[0] for verdict in self.verdicts(listed)], [False] * 4)

    def test_a_constrained_root_may_issue_bare_names(self):
        root = Cert(permitted=[DNS("team.example")])
        self.assertEqual(self.verdicts([(root, [root.leaf("ops")], "")])[0][:2], (True, True))

    def test_cas_that_share_a_name_and_serial_numbers(self):
        def is_accepted(crls, *issuers, **options):
            cases = [(ca.issuer, [ca.leaf(serial=2, **options), ca], "") for ca in issuers]
            return [verdict[0] for verdict in self.verdicts([(*cases[0][:2], "".join(crls)), *cases[1:]])]

        for root in (None, Cert()):
            with self.subTest(is_intermediate=bool(root)):
                old, new = Cert(root, name_of("Company")), Cert(root, name_of("Company"))
                listed, other = old.crl(2, has_key_id=True), new.crl(3, name_of("COMPANY"), has_key_id=True)
                self.assertEqual(is_accepted([listed, other], old, new), [False, True])
                # Nothing shows that the new CA has a CRL of its own.
                self.assertEqual(is_accepted([listed, old.crl(3, has_key_id=True), new.crl(3)], old, new), [False, False])
        unidentified = Cert(None, old.name, key=old.key, has_key_ids=False)
        self.assertEqual(is_accepted([listed, other], unidentified, has_key_ids=False), [False])
        self.assertEqual(is_accepted([other], unidentified, has_key_ids=False), [True])

    def test_the_last_common_name_is_the_identity(self):
        root = Cert()
        leaf = root.leaf(name=x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name) for name in ("ops", "nobody")]))
        self.assertTrue(self.verdicts([(root, [leaf], "")])[0][0])
        files = lqpki.Files(str(self.folder / "0.chain"), str(self.folder / "0.key"), self.ca.path)
        self.assertIn("nobody lacks", self.ask(self.single(), files, "GET", "/v1/status")[1]["message"])


class RealIssuers(DifferentialCase):
    def openssl(self, command):
        self.run_tool("openssl", *command.split(), check=True)

    def issue(self, subject):
        """Creates a CA, and the clients "good" and "stolen" with the serial numbers 200 and 201."""
        new = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        self.openssl(f"{new} -utf8 -subj {subject} -keyout issuer.key -out issuer")
        for serial, name in enumerate(("good", "stolen"), 200):
            self.openssl(f"{new} -subj /CN={name} -CA issuer -CAkey issuer.key -set_serial {serial} -keyout {name}.key -out {name} "
                         "-addext basicConstraints=CA:false -addext extendedKeyUsage=clientAuth")
        self.write(ca=text_of(self.folder / "issuer"))

    def assertRevokes(self):
        server = self.single()
        self.assertEqual([self.is_accepted(server, name, name + ".key") for name in ("good", "stolen")], [True, False])

    def test_cfssl(self):
        for subject in ("/CN=Root", "/CN=Räte/O=Example/C=FR", "/DC=org/DC=example/OU=b/OU=a/CN=Root/emailAddress=ca@example.org"):
            with self.subTest(subject):
                self.issue(subject)
                self.write(serials="201\n")
                der = base64.b64decode(self.run_tool("cfssl", "gencrl", "serials", "issuer", "issuer.key", check=True).stdout)
                (self.folder / "crl").write_bytes(der)
                self.openssl("crl -inform DER -in crl -out revoked")
                self.assertRevokes()

    def test_openssl(self):
        self.issue("/DC=org/CN=Root")
        self.write(index="", conf="[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n[v2]\nauthorityKeyIdentifier=keyid\n")
        ca = "ca -config conf -cert issuer -keyfile issuer.key"
        self.openssl(f"{ca} -revoke stolen -crl_reason keyCompromise")
        for more in ("", "-crlexts v2"):
            self.openssl(f"{ca} -gencrl -crldays 1 -out revoked {more}")
            self.assertRevokes()

    def test_an_indirect_crl(self):
        leaf, publisher = Cert().leaf(), Cert()
        entry = x509.RevokedCertificateBuilder().serial_number(leaf.serial).revocation_date(moment(-1))
        entry = entry.add_extension(x509.CertificateIssuer([x509.DirectoryName(leaf.issuer.name)]), True).build()
        draft = x509.CertificateRevocationListBuilder().issuer_name(publisher.name).last_update(moment(-1)).next_update(moment(1))
        crl = draft.add_revoked_certificate(entry).sign(publisher.key, hashes.SHA256()).public_bytes(lqpki.PEM).decode()
        self.assertFalse(self.verdicts([(leaf.issuer, [leaf], crl)])[0][0])
