"""`loquet status`: one row for each node, whatever is at the other end, and an exit status for scripts."""

import json
import pathlib
import socket
import subprocess
import time

from tests.clients.cli.admins import Cluster
from tests.clients.cli.clicase import SLACK, CliCase
from tests.support import lqnamespaces, lqsandbox
from tests.support.lqadmin import Single
from tests.support.lqports import free_endpoint, free_port
from tests.support.lqscripted import FakeServer

HEADS = "ADMIN NODE NAME ROLE TERM LEADER READY COMMIT APPLIED MEMBERS KEYS WAITERS CONNECTIONS".split()


def saying(data):
    """A server that answers the first request with this, and closes."""

    def script(peer):
        peer.sock.recv(4096)
        peer.sock.sendall(data)

    return FakeServer(script)


def silent():
    def script(peer):
        while peer.sock.recv(4096):
            pass

    return FakeServer(script)


def http(body, status="200 OK"):
    return b"HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s" % (status.encode(), len(body), body)


class Status(CliCase):
    serverless = True

    def rows(self, out):
        lines = [line.split() for line in out.splitlines()]
        self.assertEqual(lines[0], HEADS)
        return lines[1:]

    def test_a_row_for_each_node(self):
        cluster = Cluster().start(self)
        status, out, err = self.loquet("status", "--admin", cluster.admins)
        self.assertEqual((status, err), (0, ""))
        rows = self.rows(out)
        for node in (1, 2, 3):
            role = "leader" if node == 1 else "follower"
            wanted = [cluster.admin(node), node, "name-%d" % node, role, 5, 1, "yes", 100, 99, 3, 12, 3, 40 + node]
            self.assertEqual(rows[node - 1], [str(word) for word in wanted])
        self.assertEqual([" ".join(row) for row in rows[3:]],
                         ["cluster 00000000deadbeef, level 6", "node 1 leads in term 5; 3 of 3 answered"])  # fmt: skip

    def test_columns_are_aligned(self):
        cluster = Cluster().start(self)
        lines = self.loquet("status", "--admin", cluster.admins)[1].splitlines()
        self.assertEqual(len({len(line) for line in lines[:4]}), 1, lines)
        self.assertEqual({line.index("yes") for line in lines[1:4]}, {lines[0].index("READY")})

    def test_environment(self):
        cluster = Cluster(1).start(self)
        self.environment["LOQUET_ADMIN"] = cluster.admins
        self.assertEqual(self.loquet("status")[0], 0)

    def test_proxies_are_not_asked(self):
        cluster = Cluster(1).start(self)
        self.environment["http_proxy"] = "http://127.0.0.1:%d" % free_port()
        self.assertEqual(self.loquet("status", "--admin", cluster.admins)[0], 0)

    def test_json(self):
        cluster = Cluster().start(self)
        dead = free_endpoint()
        answer = self.ask("status", "--admin", cluster.admins + "," + dead, code=77)
        self.assertEqual((answer["result"], answer["leader"], answer["answered"]), ("degraded", 1, 3))
        self.assertEqual([node["admin"] for node in answer["nodes"]], (cluster.admins + "," + dead).split(","))
        self.assertEqual([node["status"]["role"] for node in answer["nodes"][:3]], ["leader", "follower", "follower"])
        self.assertEqual(answer["nodes"][0]["status"]["table"]["last_token"], "9007199254740993")
        self.assertIn("refused", answer["nodes"][3]["reason"])
        self.assertEqual([dead in problem for problem in answer["problems"]], [True])
        answer = self.ask("status", "--admin", cluster.admins)
        self.assertEqual((answer["result"], answer["problems"]), ("ok", []))

    def test_a_dead_node_is_told_beside_the_others(self):
        cluster = Cluster().start(self)
        dead = free_endpoint()
        status, out, _ = self.loquet("status", "--admin", dead + "," + cluster.admins)
        self.assertEqual(status, 77)
        self.assertEqual(self.rows(out)[0], [dead, "Connection", "refused"])
        self.assertEqual(len(self.rows(out)), 6)

    def test_nobody_there(self):
        dead = free_endpoint()
        status, out, _ = self.loquet("status", "--admin", dead)
        self.assertEqual(status, 69)
        self.assertIn("0 of 1 answered", out)
        answer = self.ask("status", "--admin", dead, code=69)
        self.assertEqual((answer["result"], answer["leader"]), ("unavailable", None))

    def test_slow_nodes_are_asked_at_the_same_time(self):
        cluster = Cluster(1).start(self)
        with silent() as one, silent() as two, silent() as three:
            began = time.monotonic()
            slow = ",".join(server.endpoint for server in (one, two, three))
            status, out, _ = self.loquet("status", "--admin", slow + "," + cluster.admins)
            self.assertLess(time.monotonic() - began, 6)
        self.assertEqual(status, 77)
        self.assertEqual(out.count("no response in time"), 3)
        self.assertIn("node 1 leads", out)

    def test_nobody_answers(self):
        """Most likely somebody who has a single server, or does not know of the admin port."""
        status, out, _ = self.loquet("status", "--admin", free_endpoint())
        self.assertEqual(status, 69)
        self.assertIn("0 of 1 answered", out)
        self.assertIn("check --admin or LOQUET_ADMIN, and that loquetd is running", out)

    def test_no_leader(self):
        cluster = Cluster(2).start(self)
        cluster.leader = 0
        status, out, _ = self.loquet("status", "--admin", cluster.admins)
        self.assertEqual(status, 77)
        self.assertIn("no leader is known; 2 of 2 answered", out)
        self.assertIn("docs/operate/disaster-recovery.md", out)
        self.assertEqual([row[5] for row in self.rows(out)[:2]], ["-", "-"])

    def test_the_highest_term_counts(self):
        old, new = Cluster(1).start(self), Cluster(1).start(self)
        new.term, new.leader = 6, 0
        status, out, _ = self.loquet("status", "--admin", old.admins + "," + new.admins)
        self.assertEqual(status, 77)
        self.assertIn("no leader is known", out)

    def test_not_ready_is_said(self):
        cluster = Cluster().start(self)
        cluster.not_ready[2] = "the disk is full"
        status, out, _ = self.loquet("status", "--admin", cluster.admins)
        self.assertEqual(status, 77)
        self.assertIn("node 2 is not ready: the disk is full", out)
        self.assertEqual(self.rows(out)[1][6], "no")

    def test_nodes_of_different_clusters(self):
        one, two = Cluster(1).start(self), Cluster(1).start(self)
        status_of = two.status
        two.status = lambda node: {**status_of(node), "cluster_id": "0000000000000001"}
        status, out, _ = self.loquet("status", "--admin", one.admins + "," + two.admins)
        self.assertEqual(status, 77)
        self.assertIn("different clusters", out)
        self.assertIn("node 1 at %s belongs to cluster 0000000000000001" % two.admin(1), out)

    def test_members_that_were_not_asked(self):
        """They are named, but do not affect the exit status while the others reach them."""
        cluster = Cluster().start(self)
        status, out, _ = self.loquet("status", "--admin", cluster.admin(1))
        self.assertEqual(status, 0)
        self.assertIn("node 3, a voter with the peer address 127.0.0.1:7003, was not queried", out)
        cluster.end(3)
        dead = free_endpoint()
        problems = self.ask("status", "--admin", cluster.admins + "," + dead, code=77)["problems"]
        self.assertEqual(len(problems), 2, problems)
        self.assertIn(dead + " returned no status: Connection refused", problems[0])
        self.assertIn("node 3", problems[1])
        self.assertIn("did not respond", problems[1])

    def seeing(self, cluster, node, peer, **fields):
        """Makes `node` report these fields of `peer`, and warn that it is unreachable."""
        status = type(cluster).status(cluster, node)
        next(each for each in status["peers"] if each["node"] == peer).update(fields)
        status["warnings"] = [{"code": "no_spare_voter", "message": "no spare voter: node %d is unreachable" % peer}]
        cluster.status = lambda asked: status if asked == node else type(cluster).status(cluster, asked)

    def test_an_unhealthy_member_need_not_be_asked(self):
        cluster = Cluster().start(self)
        for node in (1, 2):
            for fields, said in (({"up": False}, "is unreachable from node %d" % node), ({"health": "unreachable"}, "is unreachable"),
                                 ({"health": "hung_disk"}, "hung"), ({"health": "full_disk"}, "full"), ({"health": "behind"}, "keep up")):
                with self.subTest(node=node, fields=fields):
                    self.seeing(cluster, node, 3, **fields)
                    answer = self.ask("status", "--admin", cluster.admin(node), code=77)
                    self.assertRegex("".join(answer["problems"]), "^node 3.*" + said)
                    self.assertIn("warning: no spare voter: node 3 is unreachable", answer["notes"])

    def test_ready_nodes_that_cannot_reach_each_other(self):
        """The two cannot form a quorum without the third. Their link may be down, or merely silent."""
        cluster = Cluster().start(self)
        for is_up in (True, False):
            self.seeing(cluster, 3, 2, up=is_up, health="unreachable")
            answer = self.ask("status", "--admin", cluster.admins, code=77)
            self.assertEqual(answer["problems"], ["nodes 2 and 3 are not connected to each other"])

    def test_the_leader_knows_the_members(self):
        """A follower that was away still has one that was removed."""
        cluster = Cluster().start(self, 1, 2)
        status_of = cluster.status
        del cluster.members[3]
        late = {"node": 3, "address": "h:1", "role": "voter", "leader": False}
        cluster.status = lambda node: {
            **status_of(node), "members": status_of(node)["members"] + ([late] if node == 2 else []),
        }  # fmt: skip
        self.assertEqual(self.loquet("status", "--admin", cluster.admins)[0], 0)
        self.assertEqual(self.loquet("status", "--admin", "%s,%s" % (cluster.admin(2), cluster.admin(1)))[0], 0)


@lqnamespaces.inside
class HostNames(CliCase):
    options = ("--name", "known.example")

    def resolve_by(self, sources, timeout=20):
        """The name server never answers. The hosts file can stand in for a second one."""
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", 53))
        files = {"resolv.conf": f"nameserver 127.0.0.1\noptions timeout:{timeout} attempts:1\n", "nsswitch.conf": f"hosts: {sources}\n",
                 "hosts": "::1 known.example\n127.0.0.1 known.example alias.example\n"}  # fmt: skip
        for name, text in files.items():
            path = pathlib.Path(self.folder, name)
            path.write_text(text)
            subprocess.run(["mount", "--bind", path, "/etc/" + name], check=True)
        self.environment["RESOLV_MULTI"] = "on"
        return self.server.admin_text().replace("127.0.0.1", "known.example")

    def test_a_hanging_lookup_is_named_and_hides_no_other_node(self):
        known = self.resolve_by("files dns")
        status, out, _ = self.loquet("status", "--admin", "host.example," + known, timeout=6 + SLACK)
        self.assertEqual(status, 77)
        self.assertRegex(out, "(?s)host.example:7313 +the DNS lookup timed out.*1 of 2 answered")

    def test_a_slow_name_is_looked_up_once(self):
        """The check of the endpoints, the listing and the release each need the name."""
        admin = self.resolve_by("dns files", timeout=4)
        self.assertEqual(self.loquet("acquire", "k")[0], 0)
        outcome = self.loquet("force-release", "-y", "k", "--admin", admin, "--endpoints", "known.example:%d" % self.server.address[1],
                              timeout=4 + SLACK)  # fmt: skip
        self.assertEqual(outcome[0], 0, outcome)

    def test_a_lookup_that_decides_only_on_a_warning_is_short(self):
        self.resolve_by("dns")
        self.environment["LOQUET_ENDPOINTS"] = "one.example,two.example"
        outcome = self.loquet("transfer", 2, "--admin", self.server.admin_text(), timeout=1 + SLACK)
        self.assertSays(outcome, 78, "the DNS lookup timed out", "in-memory server")

    def test_a_slow_lookup_still_exposes_another_server(self):
        self.resolve_by("dns files", timeout=2)
        with Single() as other:
            outcome = self.loquet("status", "--admin", other.admin_text(), "--endpoints", "known.example:%d" % self.server.address[1])
        self.assertSays(outcome, 78, "is not one of")

    def test_a_name_that_the_server_does_not_know(self):
        """The command may use any name, and a browser that of the machine."""
        alias = self.resolve_by("files").replace("known", "alias")
        self.assertEqual(self.loquet("acquire", "k")[0], 0)
        outcome = self.loquet("force-release", "-y", "k", "--admin", alias)
        self.assertEqual(outcome[0], 0, outcome)
        for host, status in (alias, b"403"), (socket.gethostname(), b"200"):
            with socket.create_connection(self.server.admin) as connection:
                connection.sendall(f"GET / HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
                self.assertEqual(connection.makefile("rb").readline().split()[1], status)

    def test_without_threads(self):
        self.use_node()
        known, endpoints = self.resolve_by("files"), "host.example,known.example:%d" % self.server.address[1]
        for args in (("status", "--admin", known), ("ping", "--endpoints", endpoints)):
            status, out, err = self.loquet(*args, prefix=lqsandbox.without("clone3", "EPERM"))
            self.assertEqual(status, 0, out + err)

    def test_an_unknown_name(self):
        self.resolve_by("files")
        status, out, err = self.loquet("status", "--admin", "host.example")
        self.assertEqual(status, 69, err)
        self.assertIn("cannot resolve the host name", out + err)


class Garbage(CliCase):
    serverless = True

    def test_what_is_no_status_is_told(self):
        cluster = Cluster(1).start(self)
        good = cluster.status(1)
        for data, said in (
            (b"", "without a response"),
            (b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{", "in the middle"),
            (b"E\x01shut up\n", "does not speak HTTP"),
            (b"\x00" * 100, "does not speak HTTP"),
            (http(b""), "without JSON"),
            (http(b"hello"), "without JSON"),
            (http(b"[1]"), "without JSON"),
            (http(b"{}"), "unexpected response"),
            (http(json.dumps({**good, "term": "5"}).encode()), "unexpected response"),
            (http(json.dumps({**good, "term": -5}).encode()), "unexpected response"),
            (http(json.dumps({**good, "node": 2**32}).encode()), "unexpected response"),
            (http(json.dumps({**good, "leader": "me"}).encode()), "unexpected response"),
            (http(json.dumps({**good, "log": 7}).encode()), "unexpected response"),
            (http(json.dumps({**good, "members": {}}).encode()), "unexpected response"),
            (http(json.dumps(good).encode(), "404 Not Found"), "unexpected response"),
            (http(b'{"error": "host", "message": "not known as this"}', "403 Forbidden"), "not known as this"),
            (http(b"[" * 100000), "without JSON"),
        ):
            with self.subTest(said=said, data=data[:60]), saying(data) as server:
                status, out, err = self.loquet("status", "--admin", server.endpoint)
                self.assertEqual((status, err), (69, ""), out)
                self.assertIn(said, out)
                reason = self.ask("status", "--admin", server.endpoint, code=69)["nodes"][0]["reason"]
                self.assertIn(said, reason)

    def test_endless_answers_are_cut(self):
        def script(peer):
            peer.sock.recv(4096)
            peer.sock.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            while True:
                peer.sock.sendall(b" " * 65536)

        with FakeServer(script) as server:
            status, out, _ = self.loquet("status", "--admin", server.endpoint)
        self.assertEqual(status, 69)
        self.assertIn("too large", out)

    def test_nothing_but_text_reaches_the_terminal(self):
        cluster = Cluster(1)
        cluster.not_ready[1] = "\x1b]0;owned\x07\nnode 9 leads"
        cluster.start(self)
        status_of = cluster.status
        cluster.status = lambda node: {**status_of(node), "name": "\x1b[31m\u202eevil", "role": "lead\ner"}
        status, out, _ = self.loquet("status", "--admin", cluster.admins)
        self.assertEqual(status, 77)
        self.assertTrue(all(" " <= c <= "~" or c == "\n" for c in out), repr(out))
        self.assertEqual(len(out.splitlines()), 5)
