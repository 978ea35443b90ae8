"""Generates the server's TLS files for fuzz_tls and matching seed inputs, unless they already exist.

usage: python3 -m tests.fuzz.make_tls_seeds SEEDS FILES
"""
import contextlib
import ipaddress
import pathlib
import shutil
import ssl
import sys

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from tests.support import lqpki

BMP_NAME = bytes.fromhex("3011 310f 300d 0603550403 1e06 00c4 0020 00df")  # a CN of the type BMPString


def handshake(files, version):
    """Performs a handshake in memory and returns the bytes that the client and the server sent."""
    client, came, made = files.context(), ssl.MemoryBIO(), ssl.MemoryBIO()
    client.maximum_version = version
    sides = (client.wrap_bio(came, made, server_hostname="localhost"), files.context(ssl.PROTOCOL_TLS_SERVER).wrap_bio(came, made, True))
    said = [b"", b""]
    for turn in (0, 1, 0, 1):
        with contextlib.suppress(ssl.SSLWantReadError):
            sides[turn].do_handshake()
        flight = made.read()
        said[turn] += flight
        came.write(flight)
    return said


def parser_inputs(ca, node):
    """Returns plain and indirect CRLs, names, and certificates that have both names and name constraints."""
    crl, der = x509.load_pem_x509_crl(pathlib.Path(ca.crl(node)).read_bytes()), serialization.Encoding.DER
    directory = x509.DirectoryName(crl.issuer)
    entry = x509.RevokedCertificateBuilder(1, crl.last_update).add_extension(x509.CertificateIssuer([directory]), True).build()
    indirect = x509.CertificateRevocationListBuilder(crl.issuer, crl.last_update, crl.next_update).add_revoked_certificate(entry)
    indirect = indirect.add_extension(x509.AuthorityKeyIdentifier(b"key", None, None), False).sign(ca.key, hashes.SHA256())
    inputs = [b"r" + crl.public_bytes(der), b"r" + indirect.public_bytes(der), b"n" + crl.issuer.public_bytes(), b"n" + BMP_NAME]
    uri, network = x509.UniformResourceIdentifier, ipaddress.ip_network("127.0.0.0/8")
    constraints = x509.NameConstraints([x509.DNSName("a.example"), uri("a.example"), directory, x509.IPAddress(network)],
                                       [x509.DNSName("b.a.example"), uri(".a.example")])
    for names in ([x509.DNSName("a.example"), uri("spiffe://a.example:1/b"), directory], [x509.DNSName("*.a.example")],
                  [x509.IPAddress(network[1])]):
        draft = x509.CertificateBuilder(crl.issuer, crl.issuer, ca.key.public_key(), 1, crl.last_update, crl.next_update)
        draft = draft.add_extension(x509.SubjectAlternativeName(names), False).add_extension(constraints, True)
        inputs.append(b"c" + draft.sign(ca.key, hashes.SHA256()).public_bytes(der))
    return inputs


def main(seeds, folder):
    folder.mkdir(parents=True, exist_ok=True)
    ca = lqpki.Authority(folder)
    node = ca.node(valid=(-lqpki.DAY, 3000 * lqpki.DAY))
    inputs = [b"i\x17\x03\x03\x00\x11" + bytes(20000), b"p" + b"".join(pathlib.Path(path).read_bytes() for path in (ca.path, ca.crl(node)))]
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        client, server = handshake(node, version)
        inputs += [b"0" + client, b"1" + client, b"2" + client, b"d" + server]
    for files in (node, ca.wrong("expired", "a b,c"), ca.wrong("self-signed", names=("spiffe://a/b", "a.example"))):
        inputs.append(b"c" + ssl.PEM_cert_to_DER_cert(pathlib.Path(files.cert).read_text()))
    for number, content in enumerate(inputs + parser_inputs(ca, node)):
        (seeds / str(number)).write_bytes(content)
    for name, path in node.given().items():
        shutil.copyfile(path, folder / name)


if __name__ == "__main__" and not pathlib.Path(sys.argv[2], "ca").exists():
    main(*map(pathlib.Path, sys.argv[1:]))
