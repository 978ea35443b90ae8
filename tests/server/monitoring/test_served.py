"""What real servers answer at /metrics follows Prometheus' conventions, and is what docs/reference/metrics.md says."""

import re
import tempfile
import unittest

from tests.server.monitoring import metrics, promtool
from tests.support import lqadmin, lqpki, lqruns
from tests.support.lqcluster import Cluster, Node


class Served(unittest.TestCase):
    maxDiff = None

    def check(self, node, role, expected):
        with lqruns.Host(node.address, tls=node.tls) as host:
            host.next_ms = host.launched_ms + 1
            host.run(role, 1)
        text = metrics.scrape(node)
        promtool.run("check", "metrics", text=text)
        self.assertEqual(metrics.samples(text)[f'loquet_role{{role="{role}"}}'], "1")
        self.assertEqual(metrics.served(text), expected)

    def test_single_server(self):
        server = Node(0, None)
        server.options.append("--admin=%s:%d" % server.admin)
        with server:
            self.check(server.wait_ready(), "single", metrics.documented(without=("Raft cluster", "TLS", "HTTP API")))

    def test_any_key_is_a_valid_label(self):
        keys = ['"', "\\", "\\n", 'a"} 1 # b', "\r\t\x1b\x7f", "%s%n", "\ufffd\u2028\U0010ffff", '"' * 1024]
        with lqadmin.Single() as server, lqruns.Host(server.address) as host:
            for key in keys:
                host.run(key, 1)
            text = metrics.scrape(server)
        promtool.run("check", "metrics", text=text)
        self.assertEqual([re.sub(r"\\(.)", r"\1", label) for label in re.findall(r'\{key="(.*)"\} ', text)], 2 * sorted(keys))

    def test_with_a_certificate(self):
        ca = lqpki.Authority(self.enterContext(tempfile.TemporaryDirectory()))
        with lqadmin.Single("--http=127.0.0.1:0", *ca.node().flags()) as server:
            server.tls = ca.client().context()
            self.check(server, "single", metrics.documented(without=("Raft cluster",)))

    def test_leader_and_follower(self):
        expected = metrics.documented(without=("TLS", "HTTP API"))
        with Cluster(options=["--election-ms=1500"]) as cluster:
            self.check(cluster.wait_for_leader(), "leader", expected)
            del expected["loquet_peer_lag_entries"]
            self.check(cluster.followers()[0], "follower", expected)
