"""Tests the CLI's lock commands against a restored cluster."""

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support.lqwait import wait_until


class Quarantine(OperatorCase):
    n_nodes = 1

    def ask(self, node, *words, code=0):
        return self.run_cli("--endpoints", "%s:%d" % node.client, *words, code=code)

    def test_only_a_release_succeeds(self):
        old = self.cluster[1]
        token = self.ask(old, "acquire", "--lease=60", "held")["token"]
        saved = self.save(old)
        old.kill()
        new, _ = self.restore(saved, 2)
        self.wait_for_quarantine(new.start())
        wait_until("it takes requests", lambda: new.status()["serving"])
        for wait in ("0", "0.3"):
            self.assertIn("in quarantine", self.ask(new, "acquire", "--lease=30", "--wait", wait, "free", code=69)["message"])
        self.assertEqual(self.ask(new, "release", "held", str(token))["result"], "released")
        self.ask(self.end_quarantine(new, "--force"), "acquire", "--lease=30", "held")
