"""Tests how `loquet status` reports the limits, the quotas and their largest users."""

import json

from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase


def used(amount, limit, **more):
    return {"used": amount, "limit": limit, **more}


class Limits(FakeNodeCase):
    def setUp(self):
        super().setUp()
        self.nodes = self.start_fakes("leader", "follower")

    def report(self, number, largest, **limits):
        status = {"node": number, "name": "", "cluster_id": "000000000000feed", "role": "leader" if number == 1 else "follower",
                  "leader": 1, "term": 3, "ready": True, "not_ready": "", "connections": 0, "peers": [],
                  "members": [{"node": node, "address": "a:1", "role": "voter"} for node in (1, 2)],
                  "log": {"last_index": 7, "commit_index": 7, "applied_index": 7}, "table": {"keys": 0, "waiters": 0},
                  "limits": limits, "largest_users": largest}
        self.nodes[number - 1].routes["/v1/status"] = lambda query: (200, json.dumps(status).encode())

    def test_each_limit_is_shown_where_it_is_fullest(self):
        locks = [used(2990, None, identity="leaky"), used(10, None, identity="billing")]
        self.report(1, {"locks": locks, "connections": [used(1, 9, identity="quiet")]}, max_keys=used(3000, 3000),
                    max_waiters=used(799, 1000), max_state_bytes=used(3 << 20, 2 << 30), max_connections=used(1, 100),
                    lock_quota=None, connection_quota=used(1, 90, identity="quiet"))
        self.report(2, {"locks": locks, "connections": [used(80, 90, identity="web")]}, max_keys=used(2999, 3000),
                    max_connections=used(80, 100), connection_quota=used(80, 90, identity="web"))
        warnings = ["warning: max_keys is 100% full: leaky (2990), billing (10)",
                    "warning: max_connections is 80% full on node 2: web (80)",
                    "warning: web uses 88% of its connection_quota on node 2"]
        _, table, rest = self.output("status").split("\n\n")
        self.assertEqual(table.splitlines(), [
            "LIMIT                 USED       MAX  FULL",
            "max_keys              3000      3000  100%",
            "max_waiters            799      1000   79%",
            "max_state_bytes   3072 KiB  2048 MiB    0%",
            "max_connections         80       100   80%  on node 2",
            "connection_quota        80        90   88%  web on node 2",
            "most locks: leaky (2990), billing (10)",
            "most connections on node 2: web (80)",
        ])
        self.assertEqual([line for line in rest.splitlines() if line.startswith("warning")], warnings)
        result = self.ask("status")
        self.assertEqual((result["result"], result["notes"][-3:]), ("ok", warnings))

    def test_hostile_names_and_withheld_names(self):
        users = [used(4_000_000, None, identity=name) for name in (EVIL * 20, "\u754c" * 60, "n" * 200)]
        self.report(1, None, lock_quota=used(9, 10, identity=None), max_waiters=used(-1, 0), max_state_bytes="x")
        self.report(2, {"locks": users, "connections": users}, max_keys=used(4_000_000, 4_000_000),
                    max_connections=used(5, 1), connection_quota=used(4_000_000, 4_000_000, identity=EVIL * 20))
        text = self.output("status").partition("\n\n")[2]
        self.assertIn("warning: an identity uses 90% of its lock_quota", text)
        self.assertRegex(text, r"warning: max_keys is 100% full: a\\x1b.* \(4000000\)")
        self.assertNotIn("max_waiters", text)
        for line in text.splitlines():
            self.assertTrue(line.isprintable() and len(line) + line.count("\u754c") <= 80, line)
