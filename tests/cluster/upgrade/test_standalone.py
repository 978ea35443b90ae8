"""Converts the directory of a standalone server, which releases up to 0.12.0 ran by default."""

import unittest

from tests.cluster.scenarios import test_durable
from tests.cluster.upgrade.upgradecase import RELEASE
from tests.server.integration.test_data_directory import FAKETIME
from tests.support import lqadmin, lqpki, lqprograms, lqwire


class Conversion(test_durable.CrashCase):
    @unittest.skipIf(FAKETIME is None, "there is no libfaketime (package libfaketime)")
    def test_a_crash_keeps_the_tokens_and_revocations(self):
        def check():
            self.assertGreaterEqual(int(self.node.status()["table"]["last_token"]), token)
            self.assertEqual(self.node.see("revocations")["revocations"], revocations)

        ca = lqpki.Authority(self.cluster.folder)
        flags = ca.node().flags()
        a_day_ahead = ("env", f"LD_PRELOAD={FAKETIME}", "FAKETIME=+1d", "FAKETIME_DONT_FAKE_MONOTONIC=1")
        old = lqadmin.Single("--data-dir", self.data, *flags, prefix=a_day_ahead)
        old.program = lqprograms.require(RELEASE.loquetd, "tests/parts.sh released")
        self.addCleanup(old.kill)
        old.tls = self.node.tls = ca.client("ops").context()
        with lqwire.Connection(old.start().address, tls=old.tls) as c:
            token = self.grant(c, b"k")
        self.loquet([old], "revoke", "thief", *ca.client("ops").flags())
        revocations = old.see("revocations")["revocations"]
        self.assertIn("in use by", self.refusal(self.node))
        old.kill()
        self.node.configure_durable("--quarantine=1h", *flags)
        self.crash_at_each_step(check)
        self.loquet([self.node.start()], "cluster", "end-quarantine", *ca.client("ops").flags())
        self.assertGreater(self.grant(self.to(self.node.wait_ready(), tls=old.tls), b"k"), token)
        with self.assertRaisesRegex(OSError, "REVOKED"):
            self.to(self.node, tls=ca.client("thief").context()).ping()
        self.loquet([self.node], "revoke", "other", *ca.client("ops").flags())
        self.assertEqual([each["covers_peers"] for each in self.node.see("revocations")["revocations"]], [True, True])
