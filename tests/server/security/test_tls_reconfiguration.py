"""Tests replacing certificates and ACLs, and enabling TLS, on servers that hold locks."""
import http.client
import signal
import ssl

from tests.server.security.securecase import REFUSED, SecureCase, text_of
from tests.support import lqpki, lqwire
from tests.support.lqwait import wait_until


class Reload(SecureCase):
    def test_waiters_that_lose_permission_are_canceled(self):
        for server in (self.single(), self.cluster().start().followers()[0]):
            holder, c = self.to(server, self.ops), self.probed(server, self.worker)
            tokens = {key: self.grant(holder, key, wait=10) for key in (b"gone", b"kept")}
            c.send(b"".join(lqwire.acquire_frame(b"gone", owner, wait=200) for owner in range(5000)))
            owner = self.queue(c, b"kept")
            self.write(rights="admin ops *\nlock worker kept\n")
            self.assertTrue(self.reload(server, number=signal.SIGUSR1))
            self.assertEqual({c.match(lambda a: a.op != "I") for _ in range(5000)},
                             {lqwire.not_done("A", lqwire.REASON_NO_RIGHT, number, b"gone") for number in range(5000)})
            for key, token in tokens.items():
                self.assertReleased(holder, key, token)
            self.assertGrantedTo(c, b"kept", owner)
            self.assertFree(holder, b"gone")

    def test_one_bad_file_and_nothing_changes(self):
        server = self.single()
        c, before = self.to(server, self.worker), text_of(self.folder / "key")
        self.write(rights="admin ops *\n", revoked=text_of(self.worker.cert), key=text_of(self.ca.node().key))
        self.assertFalse(self.reload(server))
        self.assertIn("key does not match", server.see("status")["security"]["reload_error"])
        self.assertEqual(server.samples()["loquet_reload_failed"], 1)
        self.grant(c, b"a")
        self.grant(self.to(server, self.worker), b"b")
        self.write(key=before)
        self.assertTrue(self.reload(server))
        self.assertIsNone(server.see("status")["security"]["reload_error"])
        self.assertErrorEnd(c, lqwire.ERROR_CERTIFICATE)

    def test_a_stolen_certificate_is_locked_out(self):
        server = self.single()
        honest = self.to(server, self.worker)
        for listing in (lambda files: files.cert, self.ca.crl):
            stolen, key = self.ca.client("worker"), self.key()
            thief, web = self.probed(server, stolen), http.client.HTTPSConnection(*server.admin, context=stolen.context())
            self.addCleanup(web.close)
            web.request("GET", "/v1/status")
            web.getresponse().read()
            token = self.grant(honest, key)
            owner = self.queue(thief, key)
            self.write(revoked=text_of(listing(stolen)))
            self.assertTrue(self.reload(server))
            self.assertErrorEnd(thief, lqwire.ERROR_CERTIFICATE, before=[lqwire.not_done("A", lqwire.REASON_STOPPING, owner, key)])
            with self.assertRaises(OSError):
                web.request("GET", "/v1/status")
                web.getresponse()
            self.assertAlert(server.address, stolen.context(), "CERTIFICATE_REVOKED")
            self.assertReleased(honest, key, token)

    def test_no_revocation_is_skipped_or_lifted_by_mistake(self):
        first, second = text_of(self.worker.cert), text_of(self.ca.client().cert)
        self.write(revoked=first)
        server = self.single()
        for more in (ssl.PEM_cert_to_DER_cert(second), second.encode("utf-16"), second[1:].encode(), None):
            (self.folder / "revoked").write_bytes(first.encode() + more if more else b"")
            self.assertFalse(self.reload(server), more)
        self.write(revoked="#")
        self.assertTrue(self.reload(server))
        self.probed(server, self.worker)

    def test_revocation_applies_to_a_pending_handshake(self):
        server = self.single()
        c = self.to(server, None)
        self.probed(server, self.ops)  # once this later connection works, the server has also accepted `c`
        self.write(revoked=text_of(self.worker.cert))
        self.assertTrue(self.reload(server))
        c.sock.start(self.worker.context(), "127.0.0.1")
        c.sock.shake()
        self.assertRaises(lqwire.Ended, c.ping)
        self.assertLogged(server, REFUSED, "is revoked")

    def test_a_connection_closes_when_its_certificate_expires(self):
        server = self.single()
        self.assertErrorEnd(self.probed(server, self.ca.client(valid=(-60, 4))), lqwire.ERROR_CERTIFICATE)
        self.assertLogged(server, REFUSED, "has expired")

    def test_shutdown_during_reloads(self):
        server = self.single()
        for _ in range(50):
            server.send_signal(signal.SIGHUP)
        server.stop()


class Rotation(SecureCase):
    def test_another_ca_without_losing_a_lock_or_a_place_in_a_queue(self):
        cluster, new = self.cluster().start(), lqpki.Authority(self.folder, "new")
        nodes, both = cluster.running(), text_of(self.ca.path, new.path)
        old = self.to(nodes[0], self.worker)
        token = self.grant(old, b"k", wait=10, lease=200)
        self.write(ca=both, both=both)
        self.assertTrue(self.reload(*nodes))
        worker = new.client()
        worker.ca = self.worker.ca = str(self.folder / "both")
        waiter = self.to(nodes[1], worker)
        owner = self.queue(waiter, b"k")
        self.install(new.node())
        self.assertTrue(self.reload(*nodes))
        self.assertQuiet(old)
        self.write(ca=text_of(new.path))
        self.assertTrue(self.reload(*nodes))
        self.assertErrorEnd(old, lqwire.ERROR_CERTIFICATE)
        for address in (nodes[0].client, nodes[0].peer, nodes[0].admin):
            self.assertAlert(address, self.worker.context(), "UNKNOWN_CA")
        self.assertReleased(self.to(nodes[2], new.client()), b"k", token)
        self.assertGrantedTo(waiter, b"k", owner, above=token)


class SwitchingOn(SecureCase):
    def test_in_a_running_cluster(self):
        cluster = self.cluster(flags=[])
        for node in cluster.nodes.values():
            node.tls = None
        nodes = cluster.start().running()
        token = self.grant(self.to(nodes[0], None), b"k", wait=10)

        def roll(change, client):
            for node in nodes:
                node.stop()
                node.options, node.tls = change(node.options), self.ops.context()
                node.start()
                for each in cluster.wait_ready().running():
                    wait_until("all are linked", lambda: [up for name, up in each.samples().items() if "peer_up" in name] == [1, 1])
                    with self.to(each, client) as c:
                        self.assertEqual(c.renew(b"k", token), lqwire.renewed(b"k", token))

        roll(lambda options: options + self.flags + ["--plain"], None)
        self.to(nodes[0], None).ping()
        self.to(nodes[0], self.worker).ping()
        nodes[0].logged("connections without TLS are taken too, and may do all")
        self.assertLessEqual({"plain": True, "plain_connections": 1}.items(), nodes[0].see("status")["security"].items())
        roll(lambda options: options[:-1], self.worker)
        self.assertEqual(self.to(nodes[0], None).ping().code, lqwire.ERROR_NEEDS_TLS)
        self.assertReleased(self.to(nodes[1], self.worker), b"k", token)
