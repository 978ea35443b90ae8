"""Tests the names that GnuTLS alone would accept despite a CA's constraints, and the option trust_plain_cn."""
import ipaddress
import json

from cryptography import x509
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import NameOID

from tests.server.security.securecase import REFUSED
from tests.server.security.test_openssl_differential import DNS, IP, URI, Cert, DifferentialCase, name_of
from tests.support import lqpki, lqserver, lqwire

TEAM = DNS("team.example")


def issued(constraints, common_name="worker.team.example", root=None, **options):
    ca = Cert(Cert(**root or {}), **constraints)
    return ca.issuer, [ca.leaf(common_name, **options), ca], ""


def directory(*components, kind=_ASN1Type.UTF8String):
    """Each component is a dictionary of attributes."""
    oids = {"O": NameOID.ORGANIZATION_NAME, "OU": NameOID.ORGANIZATIONAL_UNIT_NAME, "CN": NameOID.COMMON_NAME}
    return x509.Name([x509.RelativeDistinguishedName([x509.NameAttribute(oids[key], value, kind) for key, value in each.items()])
                      for each in components])


class Constraints(DifferentialCase):
    def assertVerdicts(self, accepted, refused):
        """OpenSSL must agree."""
        cases = {**accepted, **refused}
        for title, verdict in zip(cases, self.verdicts(list(cases.values()))):
            with self.subTest(title):
                self.assertEqual(verdict[:2], (title in accepted,) * 2, verdict)

    def test_names_that_gnutls_misses(self):
        network = {"permitted": [IP(ipaddress.ip_network("192.0.2.0/25"))]}
        uris, excluding, root = {"permitted": [URI("team.example")]}, {"excluded": [DNS("x.example")]}, Cert(permitted=[TEAM])
        misnamed = Cert(root, names=[DNS("prod.example")])

        def at(address, **options):
            return issued(network, names=[IP(ipaddress.ip_address(address))], **options)

        self.assertVerdicts({
            "a host below an excluding root": issued({"permitted": [TEAM]}, root=excluding, names=[DNS("a.team.example")]),
            "an address below an excluding root": at("192.0.2.1", root=excluding),
            "a URI with a port": issued(uris, names=[URI("spiffe://team.example:443/a@b")]),
            "no subject": issued({"permitted": [x509.DirectoryName(name_of())]}, name=x509.Name([]), names=[TEAM]),
        }, {
            "another host below an excluding root": issued({"permitted": [TEAM]}, root=excluding, names=[DNS("prod.example")]),
            "another address below an excluding root": at("192.0.2.200", root=excluding),
            "IPv6": at("2001:db8::1"),
            "an excluded host in capitals": issued(excluding, names=[DNS("a.X.example")]),
            "a URI": issued(uris, names=[URI("spiffe://prod.example/team.example")]),
            "user information": issued(uris, names=[URI("spiffe://team.example@prod.example/job")]),
            "a CN": issued({"permitted": [TEAM]}, "worker.prod.example"),
            "a CA's name": (root, [misnamed.leaf(), misnamed], ""),
        })

    def test_an_empty_directory_name_hides_nothing(self):
        empty = x509.DirectoryName(x509.Name([]))
        uris = {"permitted": [empty, URI("team.example")]}
        self.assertVerdicts({
            "a permitted URI": issued(uris, names=[URI("spiffe://team.example/job")]),
        }, {
            "another URI": issued(uris, names=[URI("spiffe://prod.example/job")]),
            "another host": issued({"permitted": [empty, TEAM]}, names=[DNS("prod.example")]),
            "a later name": issued({"permitted": [TEAM]}, names=[TEAM, empty, DNS("prod.example")]),
        })

    def test_directory_names(self):
        def below(base, *subject, **options):
            return issued({"permitted": [x509.DirectoryName(base)]}, name=directory(*subject, {"CN": "worker"}), **options)

        team = directory({"O": "A Team"})
        self.assertVerdicts({
            "spaces and case": below(directory({"O": "  a   TEAM "}, kind=_ASN1Type.BMPString), {"O": "A Team"}),
            "two components": below(directory({"O": "A, B"}, {"OU": "Räte"}), {"O": "A, B"}, {"OU": "Räte"}, {"OU": "x"}),
            "two attributes": below(directory({"O": "a", "OU": "b"}), {"O": "a", "OU": "b"}),
            "an alternative name": below(team, {"O": "A Team"}, names=[x509.DirectoryName(team)]),
        }, {
            "no space": below(team, {"O": "ATeam"}),
            "a later component": below(team, {"O": "Other"}, {"O": "A Team"}),
            "a component in a value": below(team, {"O": "x,O=A Team"}),
            "two components in a value": below(directory({"O": "a"}, {"OU": "b"}), {"OU": "b,O=a"}),
            "another attribute": below(team, {"O": "A Team", "OU": "b"}),
            "another alternative name": below(team, {"O": "A Team"}, names=[x509.DirectoryName(name_of())]),
        })


class PlainCommonNames(DifferentialCase):
    def setUp(self):
        super().setUp()
        self.company = lqpki.Authority(self.folder, "company", parent=self.ca, domain="corp.example")
        self.plain = self.company.client("worker")

    def test_the_refusal_names_the_option(self):
        server = self.single()
        result = self.run_loquet(self.plain, "acquire", "--lease=30", "--endpoints", "%s:%d" % server.address, "job")
        self.assertRegex(" ".join(result.stderr.split()), "violates its CA's constraints.* trust_plain_cn")
        self.assertLogged(server, REFUSED, "--trust-plain-cn", claims="worker")

    def test_the_option_admits_only_plain_names(self):
        server = self.single("--trust-plain-cn")
        self.grant(self.probed(server, self.plain), b"job")
        for name, names in (("ops.prod.example", ()), ("worker", ["prod.example"])):
            server.lines.clear()
            self.assertAlert(server.address, self.company.client(name, names=names).context(), "CERTIFICATE_UNKNOWN")
            self.assertLogged(server, REFUSED, "has a name that its CA's name constraints forbid")

    def test_the_option_is_not_suggested_where_it_cannot_help(self):
        server = self.single()  # GnuTLS takes the CN of a certificate with serverAuth for a host name
        self.assertAlert(server.address, self.company.client(usage=lqpki.NODE).context(), "CERTIFICATE_UNKNOWN")
        self.assertLogged(server, REFUSED, "name constraints forbid the certificate")
        self.assertNotIn("trust-plain-cn", "".join(server.lines))

    def test_a_reload_applies_the_option(self):
        def configure(is_on):
            self.write(conf=f"trust_plain_cn = {json.dumps(is_on)};\n")

        configure(False)
        server = self.single("--config", str(self.folder / "conf"))
        named = self.probed(server, self.company.client("worker.corp.example"))
        configure(True)
        self.assertEqual(lqserver.run_to_exit("--reload", server.pid)[0], 0)
        plain = self.probed(server, self.plain)
        configure(False)
        self.assertEqual(lqserver.run_to_exit("--reload", server.pid)[0], 0)
        self.assertErrorEnd(plain, lqwire.ERROR_CERTIFICATE)
        self.assertEqual(named.ping(1), lqwire.pong(1))
        self.assertAlert(server.address, self.plain.context(), "CERTIFICATE_UNKNOWN")
