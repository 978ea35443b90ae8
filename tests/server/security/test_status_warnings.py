"""Tests the warnings of the status, on every node and in `loquet status`. None of them changes the exit status."""
import hashlib
import json
import subprocess

from tests.server.security.securecase import SecureCase, lqpki, text_of
from tests.support import lqprograms
from tests.support.lqwait import wait_until


class Warnings(SecureCase):
    def loquet(self, servers, *words, code=0):
        admins = ",".join("%s:%d" % server.admin for server in servers)
        done = self.run_loquet(self.ops if servers[0].tls else None, *words, LOQUET_ADMIN=admins)
        self.assertEqual(done.returncode, code, done)
        return done.stdout

    def warnings(self, server):
        status = server.ask("GET", "/v1/status", timeout=30)[1]
        return {warning["code"]: warning["message"] for warning in status["warnings"]} if status["ready"] else None

    def wait_for(self, servers, code, is_present=True):
        for server in servers:
            wait_until(f"{code} is {is_present}", lambda: (found := self.warnings(server)) is not None and (code in found) == is_present)

    def test_no_spare_voter(self):
        cluster = self.cluster().start()
        self.wait_for(cluster.running(), "no_spare_voter", False)
        cluster[2].kill()
        self.wait_for(cluster.running(), "no_spare_voter")
        printed = self.loquet(cluster.running(), "status", code=77)  # for the missing member, not for the warning
        self.assertEqual(printed.count("warning: no spare voter: node 2 is unreachable"), 1, printed)
        cluster[2].start()
        self.wait_for(cluster.running(), "no_spare_voter", False)

    def test_two_voters_have_no_spare(self):
        cluster = self.cluster(2).start()
        wait_until("both are connected", lambda: "with 2 voters" in (self.warnings(cluster[1]) or {}).get("no_spare_voter", ""))

    def test_acls_that_differ(self):
        cluster = self.cluster().start()
        self.write(rights="# The same rules.\r\nlock   worker *\r\nadmin ops *\r\n")
        self.assertTrue(self.reload(cluster[2]))
        self.write(rights="admin ops *\nlock worker jobs/*\n")
        self.assertTrue(self.reload(cluster[3]))
        self.wait_for(cluster.running(), "acl_mismatch")
        for node in cluster.running():
            wait_until("only node 3 differs", lambda: "of node 3 differs from that of node 1" in str(self.warnings(node)))
        self.assertEqual(self.loquet(cluster.running(), "status").count("warning: the ACL of node 3 differs"), 1)
        self.assertTrue(self.reload(cluster[1], cluster[2]))
        self.wait_for(cluster.running(), "acl_mismatch", False)

    def drift(self, node):
        return {item["setting"]: (item["nodes"], item["reference"]) for item in node.status()["drift"]}

    def test_options_that_differ(self):
        cluster = self.cluster()
        cluster[1].options += ["--max-lease=1h", "--lock-quota=9,a=1,b=2"]
        cluster[2].options += ["--max-lease=6h", "--lock-quota=b=2,a=1,9", "--max-connections=500"]
        cluster[3].options += ["--max-lease=21600", "--lock-quota=9,a=2,b=1"]
        cluster.start()
        for node in cluster.running():
            wait_until("it names the minority", lambda: self.drift(node) == {"max_lease": ([1], 2), "lock_quota": ([3], 1)})
        samples = cluster[1].samples()
        self.assertEqual([samples['loquet_setting_differs{setting="%s"}' % name] for name in ("max_lease", "max_keys")], [1, 0])
        self.assertEqual(self.loquet(cluster.running(), "status").count("warning: max_lease differs between node 1 and node 2"), 1)
        cluster[1].stop()
        wait_until("a node that is down does not count", lambda: list(self.drift(cluster[2])) == ["lock_quota"])

    def test_files_that_differ(self):
        a, b = ("%s sha256:%s\n" % (name, hashlib.sha256(name.encode()).hexdigest()) for name in "ab")
        self.write(tokens=a + b)
        cluster = self.cluster(flags=[*self.flags, "--http=127.0.0.1:0", f"--http-tokens={self.folder / 'tokens'}"])
        (self.folder / "own").write_text("# None yet.\n")
        cluster[3].options.append(f"--revoked={self.folder / 'own'}")
        cluster.start()
        self.write(tokens="# The same tokens.\r\n" + b + a)
        self.assertTrue(self.reload(cluster[1]))
        self.write(tokens=a, own=text_of(self.worker.cert))
        self.assertTrue(self.reload(cluster[3]))
        for node in cluster.running():
            wait_until("node 3 differs", lambda: self.drift(node) == {"revoked": ([3], 1), "http_tokens": ([3], 1)})
        self.write(revoked=text_of(self.worker.cert))
        self.assertTrue(self.reload(cluster[1], cluster[2]))
        self.wait_for(cluster.running(), "settings_mismatch", False)

    def test_a_failed_backup_is_reported_and_does_not_count(self):
        cluster = self.cluster().start()
        admin = "%s:%d" % cluster[1].admin
        tls = {"LOQUET_TLS_CA": str(self.ca.path), "LOQUET_TLS_CERT": str(self.ops.cert), "LOQUET_TLS_KEY": str(self.ops.key)}
        for words in (["-"], ["--keep=1", "/dev/null/backups"]):  # after the download, and before it
            with open("/dev/full", "wb") as full:
                done = subprocess.run([lqprograms.find("LOQUET"), "snapshot", "save", "--config=/dev/null", "--admin", admin, *words],
                                      env=tls, stdout=full, stderr=subprocess.PIPE, timeout=60, check=False)
            self.assertEqual(done.returncode, 73, done)
        self.wait_for(cluster.running(), "backup_failed")
        self.assertEqual([node.status()["backup_ago_ms"] for node in cluster.running()], [None] * 3)
        samples = cluster[1].samples()
        self.assertEqual([samples["loquet_backup_" + name] for name in ("time_seconds", "failed", "failures_total")], [0, 1, 2])
        self.loquet([cluster[2]], "snapshot", "save", self.folder / "backup")
        self.wait_for(cluster.running(), "backup_failed", False)
        self.assertGreater(cluster[1].samples()["loquet_backup_time_seconds"], 0)

    def test_a_plain_download_counts_as_a_backup(self):
        node = self.cluster(1).start()[1]
        for query, counts in (("?counts=when_saved", False), ("", True)):
            subprocess.run(["curl", "-fsSo", self.folder / "backup", "--noproxy", "*", "--cacert", self.ca.path, "--cert", self.ops.cert,
                            "--key", self.ops.key, "https://%s:%d/v1/snapshot" % node.admin + query], timeout=60, check=True)
            self.assertEqual(node.status()["backup_ago_ms"] is not None, counts)

    def expiring(self, server, files=None):
        security = self.ask(server, files or self.ops, "GET", "/v1/status")[1]["security"]
        return [(client["identity"], client["presented"]) for client in security["expiring_clients"]]

    def test_a_client_certificate_without_a_successor(self):
        self.write(rights="admin ops *\nlock worker jobs/*\n")
        server, old = self.single(), self.ca.client("worker", valid=(-90 * lqpki.DAY, 3.5 * lqpki.DAY))
        self.probed(server, self.worker)
        self.assertEqual(self.expiring(server), [])
        replica = self.probed(server, old)
        self.assertEqual(self.expiring(server), [("worker", True)])
        self.assertEqual(self.expiring(server, self.worker), [(None, True)])
        self.assertIn('loquet_certificate_end_time_seconds{which="client"}', server.samples())
        self.assertIn("warning: the certificate of the client worker expires in 3 days", self.loquet([server], "status"))
        server.logged("a certificate expires soon", which="client", name="worker")
        self.probed(server, self.worker)
        self.assertTrue(self.reload(server))  # checks the open connections now
        self.assertEqual(self.expiring(server), [("worker", False)])
        replica.close()
        wait_until("the warning has ended", lambda: self.expiring(server) == [])

    def test_top_asks_for_no_list_until_it_may_see_all_keys(self):
        self.write(rights="admin ops *\nlock worker jobs/*\n")
        server = self.single()
        command = [lqprograms.find("LOQUET"), "top", "--config=/dev/null", "--json", "--interval=0.1", "--count=600",
                   "--admin=%s:%d" % server.admin, *self.worker.flags()]
        top = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(top.kill)
        lists = (json.loads(line)["longest_held"] for line in top.stdout)
        self.assertEqual([next(lists), next(lists)], [None, None])
        self.write(rights="admin ops *\nsee worker *\n")
        self.assertTrue(self.reload(server))
        self.assertIn([], lists)
        self.assertEqual(server.samples()['loquet_denied_requests_total{right="see"}'], 0)

    def test_a_client_certificate_that_has_expired_in_use(self):
        server = self.single()
        self.probed(server, self.ca.client("worker", valid=(-90 * lqpki.DAY, 3))).close()
        wait_until("it says so", lambda: "the certificate of the client worker has expired" in self.loquet([server], "status"), every=0.2)
        self.assertIn('loquet_certificate_end_time_seconds{which="client"}', server.samples())

    def test_a_connection_that_lasts_into_the_warning_period(self):
        server = self.single()
        self.probed(server, self.ca.client("worker", valid=(-90 * lqpki.DAY, 14 * lqpki.DAY + 3)))
        wait_until("it warns", lambda: self.expiring(server))
        self.assertIn("loquet_certificate_end_time_seconds{which=\"client", " ".join(server.samples()))

    def test_a_backup_from_one_node_counts_on_all_and_survives_a_rolling_restart(self):
        for flags in (self.flags, []):
            with self.subTest(tls=bool(flags)):
                cluster = self.cluster(flags=flags)
                for node in cluster.nodes.values():
                    node.tls = node.tls if flags else None
                cluster.start()
                self.wait_for(cluster.running(), "no_recent_backup")
                self.assertIsNone(cluster[1].status()["backup_ago_ms"])
                self.loquet([cluster[1]], "snapshot", "save", str(self.folder / f"backup-{len(flags)}"))
                self.wait_for(cluster.running(), "no_recent_backup", False)
                for node in cluster.running():
                    node.stop()
                    node.start()
                    self.wait_for([node], "no_recent_backup", False)
                    self.assertIsNotNone(node.status()["backup_ago_ms"])
                cluster.stop()

    def test_a_public_port_needs_mtls(self):
        encrypted = [flag for flag in self.flags if flag.startswith(("--cert", "--key"))]
        for flags, lack in (([], "without TLS"), (encrypted, "without client certificates"), ([*self.flags, "--plain"], "in plaintext"),
                            (self.flags, None)):
            for host in ("127.0.0.1", "0.0.0.0"):
                with self.subTest(lack=lack, host=host):
                    server = self.single(f"--listen={host}:0", flags=flags if len(flags) > len(encrypted) else [*flags, "--insecure"])
                    server.tls = server.tls if flags else None
                    message = self.warnings(server).get("no_tls")
                    if lack and host == "0.0.0.0":
                        self.assertRegex(message, f"{lack}.* \\(client port\\)")
                        self.assertIn("warning: " + message, self.loquet([server], "status"))
                    else:
                        self.assertIsNone(message)
                    server.stop()
