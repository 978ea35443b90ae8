"""Tests who may see the largest users of the limits, and the release of one identity's locks."""

from tests.server.security.securecase import SecureCase
from tests.support import lqwire

RULES = "admin ops *\nlock leaky leaky/*\nlock small small/*\nsee viewer *\nadmin team leaky/*\n"


class Usage(SecureCase):
    def setUp(self):
        super().setUp()
        self.write(rights=RULES)
        self.server = self.single("--max-keys=50", "--lock-quota=20,small=2", "--connection-quota=unlimited,small=4")
        leaky, small = (self.probed(self.server, self.ca.client(name)) for name in ("leaky", "small"))
        self.probed(self.server, self.ca.client("leaky"))
        small.send(lqwire.name_frame(b"leaky"))
        for i in range(10):
            self.grant(leaky, b"leaky/%d" % i, lease=200)
        for i in range(2):
            self.grant(small, b"small/%d" % i, lease=200)

    def as_client(self, name, method, path, body=None):
        return self.ask(self.server, self.ca.client(name), method, path, body)

    def test_identities_need_the_permission_to_see_every_key(self):
        status = self.as_client("viewer", "GET", "/v1/status")[1]
        self.assertEqual(status["limits"]["max_keys"], {"used": 12, "limit": 50})
        self.assertEqual(status["limits"]["lock_quota"], {"used": 2, "limit": 2, "identity": "small"})
        self.assertEqual(status["limits"]["connection_quota"], {"used": 1, "limit": 4, "identity": "small"})
        self.assertEqual(status["largest_users"], {
            "locks": [{"identity": "leaky", "used": 10, "limit": 20}, {"identity": "small", "used": 2, "limit": 2}],
            "connections": [{"identity": "leaky", "used": 2, "limit": None}, {"identity": "small", "used": 1, "limit": 4}],
        })
        status = self.as_client("team", "GET", "/v1/status")[1]
        self.assertEqual((status["largest_users"], status["limits"]["lock_quota"]), (None, {"used": 2, "limit": 2, "identity": None}))
        metrics = self.as_client("team", "GET", "/metrics")[1]
        self.assertNotIn("small", str(status) + metrics)
        samples = self.server.samples()
        names = ("largest_identity_locks", "largest_identity_connections", "lock_quota_used_ratio", "connection_quota_used_ratio")
        self.assertEqual([samples["loquet_" + name] for name in names], [10, 2, 1, 0.25])

    def test_release_by_certificate_name(self):
        preview = self.as_client("ops", "GET", "/v1/grants?holder=leaky")[1]
        self.assertEqual(preview["holders"], [{"identity": "leaky", "grants": 10}])
        path = f"/v1/grants/release?holder=leaky&up_to={preview['up_to']}"
        for name, prefix in (("team", ""), ("team", "&prefix=leaky"), ("leaky", "&prefix=leaky/"), ("viewer", "")):
            self.assertEqual(self.as_client(name, "POST", path + prefix, {})[0], 403, (name, prefix))
        self.assertEqual(self.as_client("team", "POST", path + "&prefix=leaky/9", {})[1]["released"], 1)
        self.server.logged("locks were released by force", by="team", holder="leaky", prefix="leaky/9", released="1")
        self.as_client("ops", "POST", path, {})
        self.assertEqual([lock["holder"]["name"] for lock in self.server.see("locks")["locks"]], ["small leaky"] * 2)
