"""The step to feature level 4: claims are refused until the raise, and those who wait across it keep their positions."""

import os
import subprocess

from tests.cluster.scenarios.load import second_opinion
from tests.cluster.upgrade.upgradecase import TODAY, V0_3_0, for_releases
from tests.support import lqwire
from tests.support.lqwait import wait_until

MINUTE_MS = 60_000


@for_releases([V0_3_0])
class Claims:
    spread = True

    def attempt(self, node, key, claim, number=1):
        """Sends an attempt that waits, and returns its connection once it has taken effect."""
        c = self.to(node)
        c.send(lqwire.claim_frame(key, self.owner(), claim, number, wait_ms=MINUTE_MS, lease_ms=MINUTE_MS))
        self.settle(c)
        return c

    def check_refused(self, node):
        c, key, claim = self.to(node), self.key(), os.urandom(16)
        c.send(lqwire.claim_frame(key, 1, claim, 1) + lqwire.abandon_frame(key, 2, claim, 1))
        refusals = {lqwire.not_done("Q", lqwire.REASON_LEVEL, 1, key), lqwire.not_done("Z", lqwire.REASON_LEVEL, 2, key)}
        self.assertEqual(set(c.receive_many(2)), refusals)
        self.assertEqual(c.claim(key, 3, claim, limit=2, pool=1), lqwire.not_done("Q", lqwire.REASON_LEVEL, 3, key))
        self.assertEqual(c.check(key, 7, 4), lqwire.not_done("H", lqwire.REASON_LEVEL, 4, key))
        self.assertFree(c, key)

    def test_claims_start_with_the_raise_and_leave_no_trace_before(self):
        """The workers send S until they learn of level 4. The rollback shows that refused claims did not reach the log."""
        load = self.load("worker=6,sharedworker=3,fickle=4,hotclaimant=3,hot=6")
        for version in (TODAY, self.release, TODAY):
            for node in self.nodes():
                self.become(node, version, load)
                if version is TODAY:
                    self.check_refused(node)
        self.raise_level()
        load.wait_flowing()
        self.become(self.cluster.wait_for_leader(), TODAY, load)
        case = self.judged(load)
        self.assertEqual(second_opinion(case), "")
        granted = {each.event["op"] for each in case.history.acquires if each.outcome == "A"}
        self.assertEqual(granted, set("ASVQ"))

    def start_command(self, version, node, key):
        command = [version.loquet, "acquire", "--lease=30", "--wait", "60", key]
        environment = {"LOQUET_ENDPOINTS": "%s:%d" % node.client}
        process = self.enterContext(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def test_waiters_keep_their_order_across_the_raise(self):
        one, two, three = self.nodes()
        key, claim = self.key(), os.urandom(16)
        token = self.grant(self.to(one), key, lease=255)
        for node in self.nodes():
            self.become(node, TODAY)
        early, late, commands = self.to(one), self.to(two), []
        self.queue(early, key)
        for version in (self.release, TODAY):
            commands.append(self.start_command(version, two, key))
            wait_until("the command waits", lambda: two.status()["table"]["waiters"] == 1 + len(commands))

        self.raise_level()
        self.attempt(three, key, claim)
        self.queue(late, key)
        self.become(three, TODAY)  # It replays the entries of both levels, and its waiter leaves a record.
        claimant = self.attempt(three, key, claim, 2)

        self.assertReleased(early, key, token)
        self.assertReleased(early, key, early.receive().token)
        for process in commands:
            self.assertReleased(early, key, int(process.communicate(timeout=lqwire.PATIENCE)[0]))
        for c in (claimant, late):
            self.assertReleased(c, key, c.match(lambda answer: answer.op == "A").token)
