"""Converts the directory of an in-memory server, which releases up to 0.12.0 ran by default."""

import fcntl

from tests.cluster.scenarios import test_durable
from tests.cluster.upgrade import fixture
from tests.support import lqpki

# What write_fixture.py had revoked, by a clock in the year 2100.
REVOCATION = {"subject": "thief", "by": "ops", "reason": "stolen", "at_ms": 4_102_444_800_031, "covers_peers": True}


class Conversion(test_durable.CrashCase):
    def test_a_crash_keeps_the_tokens_and_revocations(self):
        def check():
            self.assertGreaterEqual(int(self.node.status()["table"]["last_token"]), facts["last_token"])
            self.assertEqual(self.node.see("revocations")["revocations"], [REVOCATION])

        facts = fixture.unpack("0.12.0", "standalone", self.cluster.folder)
        with open(self.data / "lock", "rb") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # as the in-memory server does while it runs
            self.assertIn("in use by", self.refusal(self.node))
        ca = lqpki.Authority(self.cluster.folder)
        flags = ca.node().flags()
        self.node.tls = ca.client("ops").context()
        self.node.configure_durable("--quarantine=1h", *flags)
        self.crash_at_each_step(check)
        self.loquet([self.node.start()], "cluster", "end-quarantine", *ca.client("ops").flags())
        self.assertGreater(self.grant(self.to(self.node.wait_ready(), tls=self.node.tls), b"k"), facts["last_token"])
        with self.assertRaisesRegex(OSError, "REVOKED"):
            self.to(self.node, tls=ca.client("thief").context()).ping()
        self.loquet([self.node], "revoke", "other", *ca.client("ops").flags())
        self.assertEqual([each["covers_peers"] for each in self.node.see("revocations")["revocations"]], [True, True])
