"""Tests a first node that is set up again as a cluster of one, although its cluster has grown (decision 0052)."""

import shutil
import time

from tests.cluster.scenarios import test_durable
from tests.cluster.scenarios.test_durable import LEASE_S, initial_cluster
from tests.support.lqwait import wait_until


class Rebuilt(test_durable.DurableCase):
    def test_it_grants_nothing_and_is_replaced_by_the_advice(self):
        token = self.grant(self.to(self.restart()), b"k", lease=LEASE_S)
        nodes = first, second, third = self.start_others()
        first.configure(initial_cluster(*nodes))
        self.restart()
        self.assertIsNone(second.status()["creation"]["existing_cluster"], "the probes alarmed an empty node")
        self.loquet(nodes, "member", "update", "1", first.peer_text)
        self.loquet(nodes, "cluster", "join", "--wait=60")

        first.kill()
        shutil.rmtree(self.data)
        first.configure_durable().start().wait_ready()
        advice = "node 1 at %s:%d is a cluster of its own" % first.admin
        advice += ".* correct the addresses.* empty only its data directory.* member replace 1"
        self.assertRegex(str(self.loquet(nodes, "status", code=77)["notes"]), advice)
        first.stop()
        first.configure(initial_cluster(*nodes)).start()
        self.assertEqual(self.to(first).share(b"k", self.owner(), 0, 1000).op, "F")
        first.logged("not serving: another cluster responds at an initial member's address")
        self.assertRegex(self.loquet(nodes, "cluster", "join", code=78)["message"], advice)
        for words in (("member", "add", "3", third.peer_text), ("cluster", "end-quarantine", "--force")):
            self.assertRegex(self.loquet([first], *words, code=78)["message"],
                             "another cluster responds.* remove that address.* empty only.* replace 1$")
        self.assertEqual([node.wait_ready().status()["replaced_by"] for node in (second, third)], [None, None])

        second.kill()
        third.kill()
        self.restart()
        second.start()
        third.start()
        first.logged("disconnecting the clients, because another cluster responds")

        third.kill()
        second.kill()
        second.start()
        time.sleep(6)  # a response blocks the node for 5 s
        self.assertEqual(self.to(first).share(b"k", self.owner(), 0, 1000).op, "F", "a leaderless cluster keeps its locks")
        third.start().wait_ready()

        first.configure(initial_cluster(first))  # a cluster that only dials it blocks nothing
        self.restart().logged("refused a node")
        self.grant(self.to(first), b"other")

        first.stop()
        shutil.rmtree(self.data)
        wait_until("it responds", first.configure(initial_cluster(*nodes)).start().status)
        self.loquet(nodes, "member", "replace", "1", "--wait=60")
        self.assertReleased(self.to(first.wait_ready()), b"k", token)
