"""Tests the warnings of the status, on every node and in `loquet status`. None of them changes the exit status."""
from securecase import SecureCase, wait_until


class Warnings(SecureCase):
    def loquet(self, servers, *words):
        admins = ",".join("%s:%d" % server.admin for server in servers)
        done = self.run_loquet(self.ops if servers[0].tls else None, *words, LOQUET_ADMIN=admins)
        self.assertEqual(done.returncode, 0, done)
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
        printed = self.loquet(cluster.running(), "status")
        self.assertEqual(printed.count("warning: no spare voter: node 2 is unreachable"), 1, printed)
        cluster[2].start()
        self.wait_for(cluster.running(), "no_spare_voter", False)

    def test_two_voters_have_no_spare(self):
        cluster = self.cluster(2).start()
        wait_until("both are connected", lambda: "with 2 voters" in (self.warnings(cluster[1]) or {}).get("no_spare_voter", ""))
        self.wait_for(cluster.running(), "bootstrap")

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
                    server = self.single(f"--listen={host}:0", flags=flags)
                    server.tls = server.tls if flags else None
                    message = self.warnings(server).get("no_tls")
                    if lack and host == "0.0.0.0":
                        self.assertRegex(message, f"{lack}.* \\(client port\\)")
                        self.assertIn("warning: " + message, self.loquet([server], "status"))
                    else:
                        self.assertIsNone(message)
                    server.stop()
