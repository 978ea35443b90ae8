"""Tests a cluster that is restored from a backup while the original cluster is still running the last release. Also
tests clients that cannot tell the two clusters apart."""

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.cluster.upgrade.upgradecase import RELEASE, TODAY, UpgradeCase
from tests.support.lqwait import wait_until

UNAVAILABLE = 69


class Restored(UpgradeCase):
    def test_it_stops_granting_when_a_released_node_answers(self):
        survivor, *others = self.nodes()
        self.cluster.stop()
        new = self.cluster.add_node(9)
        new.id, new.program = survivor.id, TODAY.loquetd
        status, said = OperatorCase.run_offline(
            self, "--recover", survivor.data_dir, "--to", new.data_dir, "--node-id=1", "--peer=" + new.peer_text
        )
        self.assertEqual(status, 0, said)
        new.configure().start()
        done = TODAY.run("cluster", "end-quarantine", "--admin", "%s:%d" % new.admin, nodes=[new])
        self.assertEqual(done.returncode, 0, done.stderr)
        for version in (RELEASE, TODAY):
            self.works(version, new.wait_ready())
        held = RELEASE.run("acquire", "--lease=60", "held", nodes=[new]).stdout.strip()

        for other in others:
            other.start()
        wait_until("it is in quarantine again", lambda: new.status()["quarantine"]["active"])
        self.assertIn(new.status()["quarantine"]["other_instance"]["address"], [other.peer_text for other in others])
        for words in (("acquire", "--lease=60", "free"), ("acquire", "--lease=60", "--wait=0.5", "free"), ("renew", "held", held)):
            self.assertEqual(RELEASE.run(*words, nodes=[new]).returncode, UNAVAILABLE, words)
        self.assertEqual(TODAY.run("release", "held", held, nodes=[new]).returncode, 0)
