"""Tests a cluster that is restored from a backup while the original cluster is still running an older release. Also
tests clients that cannot tell the two clusters apart."""

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.cluster.upgrade.upgradecase import RELEASES, TODAY, V0_2_0, for_releases
from tests.support.lqwait import wait_until

UNAVAILABLE = 69


@for_releases(RELEASES)
class Restored:
    def test_it_stops_granting_when_a_released_node_answers(self):
        survivor = self.cluster[1]
        # From 0.4.0 on, a node without a leader says so, and does not count as a running cluster.
        others = self.nodes()[1 : 3 if self.release.level >= 4 else 2]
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
        for version in RELEASES:
            self.works(version, new.wait_ready())
        held = V0_2_0.run("acquire", "held", nodes=[new]).stdout.strip()

        for other in others:
            other.start()
        wait_until("it is in quarantine again", lambda: new.status()["quarantine"]["active"])
        self.assertIn(new.status()["quarantine"]["other_instance"]["address"], [other.peer_text for other in others])
        for words in (("acquire", "free"), ("acquire", "--wait=0.5", "free"), ("renew", "held", held)):
            self.assertEqual(V0_2_0.run(*words, nodes=[new]).returncode, UNAVAILABLE, words)
        self.assertNotEqual(RELEASES[0].run("acquire", "free", nodes=[new]).returncode, 0)
        self.assertEqual(TODAY.run("release", "held", held, nodes=[new]).returncode, 0)
