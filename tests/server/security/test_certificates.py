"""Tests which certificates each port accepts, and what the client and the server report when one is refused."""
import socket
import ssl

from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa

from tests.cluster.scenarios import test_peer_port
from tests.server.security.securecase import REFUSED, SecureCase, text_of
from tests.support import lqpki, lqserver, lqtls, lqwire
from tests.support.lqwait import wait_until

# For each certificate defect: the TLS alert that the client receives, and the text in the server's log.
REASONS = {
    "expired": ("CERTIFICATE_EXPIRED", "expired at"),
    "not yet valid": ("BAD_CERTIFICATE", "is not valid before"),
    "other CA": ("UNKNOWN_CA", "CA that is not trusted"),
    "no key usage": ("UNSUPPORTED_CERTIFICATE", "lacks the key usage clientAuth"),
    "self-signed": ("UNKNOWN_CA", "self-signed"),
    "none": ("CERTIFICATE_REQUIRED", "presented no certificate"),
    "revoked": ("CERTIFICATE_REVOKED", "is revoked"),
    "nameless": ("BAD_CERTIFICATE", "has no name"),
    "of a CA of the same name": ("UNKNOWN_CA", "CA that is not trusted"),
}
NEEDS_TLS, WRONG_HOST = 9, 10


class Wrong(SecureCase):
    def test_every_wrong_certificate_on_every_port(self):
        wrong = {kind: self.ca.wrong(kind, names=lqpki.HOSTS, usage=lqpki.NODE) for kind in lqpki.WRONG}
        wrong.update({"revoked": self.ca.node(), "nameless": self.ca.node("", hosts=("127.0.0.1",))})
        wrong["of a CA of the same name"] = twin = lqpki.Authority(self.folder).node()
        twin.ca = self.ca.path
        self.write(revoked=text_of(wrong["revoked"].cert))
        for port in ("client", "peer", "admin"):
            node = self.cluster(1).start()[1]
            for kind, (alert, why) in REASONS.items():
                with self.subTest(port=port, kind=kind):
                    node.lines.clear()
                    if (port, kind) == ("admin", "none"):
                        self.assertEqual(self.ask(node, wrong[kind], "GET", "/v1/status")[1]["error"], "certificate")
                    else:
                        self.assertAlert(getattr(node, port), wrong[kind].context(), alert)
                    self.assertLogged(node, REFUSED, why, port=port, address="127.0.0.1")
            self.assertEqual(node.samples()[f'loquet_refused_connections_total{{port="{port}"}}'], len(REASONS))

    def test_without_tls_nothing_is_done(self):
        server = self.single()
        c = self.to(server, None)
        c.send(lqwire.acquire_frame(b"k", 1))
        self.assertErrorEnd(c, lqwire.ERROR_NEEDS_TLS)
        self.assertLogged(server, REFUSED, "did not use TLS", port="client")
        self.assertFree(self.to(server, self.worker), b"k")

    def test_a_forged_record_ends_its_connection(self):
        server = self.single()
        c = self.probed(server, self.worker)
        socket.socket.sendall(c.sock, b"\x17\x03\x03\x00\x20" + bytes(32))
        self.assertRaises(lqwire.Ended, c.ping)
        self.assertLogged(server, REFUSED, "TLS failed")

    def test_tls_1_2_only_on_request(self):
        def old(files):
            context = files.context()
            context.maximum_version = ssl.TLSVersion.TLSv1_2
            return context

        server = self.single()
        self.assertAlert(server.address, old(self.worker), "PROTOCOL_VERSION")
        self.assertLogged(server, REFUSED, "--tls-min")
        server = self.single("--tls-min=1.2")
        self.grant(self.enterContext(lqwire.Connection(server.address, tls=old(self.worker))), b"k")
        self.assertAlert(server.address, old(self.ca.wrong("none")), "HANDSHAKE_FAILURE")
        self.assertAlert(server.address, old(self.ca.wrong("expired")), "CERTIFICATE_EXPIRED")

    def test_a_client_that_does_not_trust_the_server_is_logged(self):
        server = self.single()
        with self.assertRaises(ssl.SSLCertVerificationError):
            self.to(server, lqpki.Authority(self.folder, "other").client())
        self.assertLogged(server, REFUSED, "this server's certificate")


class Accepted(SecureCase):
    def test_without_a_ca_it_only_encrypts(self):
        server, nobody = self.single(flags=self.flags[:2]), self.ca.wrong("none")
        self.grant(self.to(server, nobody), b"k")
        self.assertEqual(self.ask(server, nobody, "GET", "/v1/lock?key=k")[1]["holding"][0]["name"], "127.0.0.1")
        self.assertEqual(self.ask(server, None, "GET", "/v1/status")[1]["error"], "tls")

    def test_other_kinds_of_keys(self):
        for key in (rsa.generate_private_key(65537, 2048), ec.generate_private_key(ec.SECP384R1()), ed25519.Ed25519PrivateKey.generate()):
            self.install(self.ca.node(key=key))
            self.grant(self.to(self.single(), self.ca.client(key=key)), b"k")

    def test_an_intermediate_ca_and_its_revocation(self):
        team = lqpki.Authority(self.folder, "team", parent=self.ca)
        self.install(team.node())
        server = self.single()
        c = self.probed(server, team.client())
        self.install(self.ca.node())
        self.write(revoked=text_of(team.path))
        self.assertTrue(self.reload(server))
        self.assertErrorEnd(c, lqwire.ERROR_CERTIFICATE)

    def test_certificate_expiry_is_announced(self):
        self.install(self.ca.node(valid=(-80 * lqpki.DAY, 3.5 * lqpki.DAY)))
        server = self.single()
        server.logged("a certificate expires soon", which="cert")
        self.assertEqual(server.see("status")["security"]["certificate_days"], 3)


class Stalled(SecureCase):
    def test_stalled_handshakes_block_no_client_and_time_out(self):
        """A client that stalls before its first byte may use TLS too, so it gets no plaintext error, and is not counted as refused."""
        server, lenient = self.single(), self.single("--plain")
        idle = self.to(lenient, None)
        silent = self.enterContext(socket.create_connection(server.address, 30))
        stalled = [self.enterContext(socket.create_connection(to, 30)) for to in (server.address, server.admin) for _ in range(100)]
        for sock in stalled:
            sock.sendall(b"\x16\x03\x01\x02\x00\x01")
        self.grant(self.to(server, self.worker), b"k")
        self.assertEqual(server.see("status")["connections"], 1)
        self.assertEqual({sock.recv(1) for sock in stalled}, {b""})
        self.assertLogged(server, REFUSED, "timed out after 10 s")
        self.assertEqual(silent.recv(1), b"")
        self.assertNotIn("did not use TLS", "".join(server.lines))
        self.grant(idle, b"k")


class Peers(SecureCase):
    def refusal(self, node, files):
        """Connects to the node's peer port claiming to be node 2, and returns the reason for the refusal."""
        with lqtls.Socket() as sock:
            sock.settimeout(lqwire.PATIENCE)
            sock.connect(node.peer)
            if files:
                sock.start(files.context(), "127.0.0.1")
                sock.shake()
            sock.sendall(test_peer_port.hello(int(node.see("status")["cluster_id"], 16), 2, 1, 1))
            return test_peer_port.REFUSAL.unpack(sock.recv(4096))[3]

    def test_which_certificates_authenticate_a_peer(self):
        node = self.cluster()[1].start().init()
        self.assertEqual(self.refusal(node, None), NEEDS_TLS)
        self.assertLogged(node, REFUSED, "did not use TLS", port="peer")
        self.assertEqual(self.refusal(node, self.ca.node(hosts=("elsewhere.example",))), WRONG_HOST)
        self.assertLogged(node, REFUSED, "does not name the host of node 2", claims="elsewhere.example")
        self.assertAlert(node.peer, self.ca.client(names=lqpki.HOSTS).context(), "UNSUPPORTED_CERTIFICATE")
        self.assertLogged(node, REFUSED, "for a client, not a node")

    def test_the_dialing_node_verifies_its_peer(self):
        cases = [(self.ca.wrong(kind, names=lqpki.HOSTS, usage=lqpki.NODE), *REASONS[kind]) for kind in lqpki.WRONG if kind != "none"]
        cases += [(self.ca.node(hosts=("elsewhere.example",)), "BAD_CERTIFICATE", "does not name the host 127.0.0.1"),
                  (self.ca.client(names=lqpki.HOSTS), "UNSUPPORTED_CERTIFICATE", "for a client, not a node")]
        cluster = self.cluster()
        with socket.create_server(cluster[2].peer) as ear:
            ear.settimeout(lqwire.PATIENCE)
            node = cluster[1].start().init()
            for files, alert, why in cases:
                with self.subTest(why):
                    with ear.accept()[0] as sock, self.assertRaisesRegex(ssl.SSLError, alert):
                        files.context(ssl.PROTOCOL_TLS_SERVER).wrap_socket(sock, server_side=True)
                    self.assertLogged(node, "cannot reach a node", why)

    def test_mismatched_nodes_both_log_the_reason(self):
        cluster = self.cluster(flags=[])
        cluster[1].options += self.flags
        other = lqpki.Authority(self.folder, "other")
        cluster[2].options += other.node().flags()
        cluster[2].tls, cluster[3].tls = other.client("ops").context(), None
        for node in cluster.nodes.values():
            node.start().init()
        self.assertLogged(cluster[1], "cannot reach a node", "CA that is not trusted", node="2")
        self.assertLogged(cluster[2], REFUSED, "rejected this server's certificate as from a CA")
        self.assertLogged(cluster[1], "cannot reach a node", "has no certificate", node="3")
        self.assertLogged(cluster[3], "cannot reach a node", "requires TLS", node="1")
        self.assertLogged(cluster[3], test_peer_port.BAD_FRAME, "peer uses TLS")

    def test_nodes_with_a_ca_of_their_own(self):
        own = lqpki.Authority(self.folder, "nodes")
        self.install(own.node())
        other = self.ca.node()
        self.ops.ca = other.ca = own.path
        cluster = self.cluster(flags=self.flags + ["--peer-ca", own.path]).start()
        self.grant(self.to(cluster[1], self.ops), b"k", wait=10)
        self.assertAlert(cluster[1].peer, other.context(), "UNKNOWN_CA")
        self.assertAlert(cluster[1].client, own.client("ops").context(), "UNKNOWN_CA")

    def test_a_stolen_certificate_of_a_node_is_locked_out(self):
        cluster, stolen = self.cluster(), self.ca.node()
        cluster[3].options += stolen.flags()
        cluster.start()
        self.write(revoked=text_of(stolen.cert))
        self.assertTrue(self.reload(cluster[1], cluster[2]))
        self.assertLogged(cluster[3], "cannot reach a node", "as revoked")
        wait_until("it is cut off", lambda: not cluster[3].is_ready())
        self.grant(self.to(cluster[1].wait_ready(), self.worker), b"k", wait=10)


class Start(SecureCase):
    def test_invalid_files_prevent_startup(self):
        good = self.ca.node()
        node = ["--node-id=1", "--peer=127.0.0.1:1", f"--data-dir={self.folder}/data"]
        self.write(half=text_of(good.ca) + text_of(good.ca)[:200], serials="0A:1B\n", odd="lock worker\n", empty="")
        for options, why in (
            (self.flags[:1], "must be used together"), (self.flags[2:3], "require --cert"),
            (self.flags[:2] + self.flags[3:4], "--rights requires --ca"),
            (self.flags[:2] + node, "--cert requires --ca"), (["--tls-min=1.1"], "1.3 or 1.2"),
            (self.flags[:2] + ["--trust-plain-cn"], "--trust-plain-cn requires --ca"),
            (self.flags + ["--key", good.key], "key does not match the certificate"),
            (self.flags + ["--key", good.cert], "no complete private key"), (self.flags + ["--cert", good.key], "no certificate"),
            (self.flags + ["--ca", good.cert], "not a CA certificate"), (self.flags + ["--ca", self.folder], "not a regular file"),
            (self.flags + ["--ca", self.folder / "half"], "truncated"), (self.flags + ["--revoked", self.folder / "serials"], "PEM form"),
            (self.flags + ["--rights", self.folder / "none"], "No such file"), (self.flags + ["--rights", self.folder / "odd"], "line 1"),
            (self.flags + ["--rights", self.folder / "empty"], "file is empty"),
            (self.flags[:2] + node + ["--peer-ca", good.ca], "--cert requires --ca"),
            (self.ca.node("localhost", hosts=()).flags() + node + ["--peer=localhost:1"], "does not name the host"),
            (self.ca.node(key=rsa.generate_private_key(65537, 1024)).flags(), "too weak"),
            (self.ca.node(key=ed448.Ed448PrivateKey.generate()).flags(), "not RSA, ECDSA or Ed25519"),
            (self.worker.flags(), "serverAuth"), (self.ca.wrong("expired", usage=lqpki.NODE).flags(), "expired at"),
            (self.ca.node(hosts=("elsewhere.example",)).flags() + node, "does not name the host of --peer"),
        ):
            for more in ("--check-config", "--listen=127.0.0.1:0"):
                with self.subTest(why=why, more=more):
                    status, _, said = lqserver.run_to_exit(*lqserver.Server(*options).options, "--admin=", more)
                    self.assertIn(status, (1, 64))
                    self.assertIn(why, said)

    def test_files_from_windows_and_all_in_one(self):
        files = self.ca.node()
        both = "\ufeff" + text_of(files.key, files.cert).replace("\n", "\r\n")
        self.write(cert=both, key=both, rights="\ufeff# who\r\n\tLOCK  worker\tk \r\n", revoked="# nobody\r\n")
        self.grant(self.to(self.single(), self.worker), b"k")
