"""The step to feature level 5: pools of release 0.4.0 keep working beside lists that grow, counts and reservations."""

import json
import subprocess

from tests.cluster.scenarios.load import second_opinion
from tests.cluster.upgrade.upgradecase import TODAY, V0_4_0, for_releases
from tests.server.http.httpcase import HTTP, Clients
from tests.support import lqwire
from tests.support.lqwait import wait_until

TWO, FOUR = "--pool=a,b", "--pool=a,b,c,d"


@for_releases([V0_4_0])
class Pools(Clients):
    spread = True

    def prepare(self, node):
        super().prepare(node)
        node.extra.append(HTTP)

    def start(self, version, *options, key="gpus"):
        command = [version.loquet, "acquire", "--json", "--lease=4m", *options, key]
        environment = {"LOQUET_ENDPOINTS": "%s:%d" % self.nodes()[0].client}
        process = self.enterContext(subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        return json.loads(process.communicate(timeout=lqwire.PATIENCE)[0])

    def acquire(self, version, *options, key="gpus"):
        return self.finish(self.start(version, "--wait=0", *options, key=key))

    def queue_up(self, version, *options):
        before = self.nodes()[0].status()["table"]["waiters"]
        process = self.start(version, "--wait=60", *options)
        self.await_waiters(before + 1, self.nodes()[0])
        return process

    def succeeds(self, version, *arguments):
        done = self.command(version, *arguments) if "reserve" in arguments[0] else version.run(*arguments, nodes=self.nodes())
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def check_level_4(self):
        self.assertEqual(self.acquire(TODAY, TWO, "--count=1")["result"], "timeout")
        self.assertEqual(self.acquire(TODAY, FOUR)["result"], "pool_mismatch")
        self.assertEqual(self.acquire(TODAY, TWO, "--count=2", key="other")["result"], "unsupported")
        self.assertEqual(json.loads(self.command(TODAY, "reserve", "--json", "gpus", "--reason=r").stdout)["result"], "unsupported")
        self.assertEqual(json.loads(self.succeeds(TODAY, "who", "--json", "gpus"))["holders"], 2)

    def test_old_and_new_jobs_share_a_pool_before_and_after_the_raise(self):
        old, new = self.acquire(self.release, TWO), self.acquire(TODAY, TWO)
        self.assertEqual((old["item"], new["items"]), ("a", ["b"]))
        self.check_level_4()
        for node in self.nodes():
            self.become(node, TODAY)
        self.check_level_4()
        c = self.http(self.nodes()[1])
        self.assertEqual(c.acquire("http", pool=["a", "b"], count=2).error, (501, "unsupported"))
        grant = c.acquire("http", pool=["a", "b"], count=1).body
        self.assertEqual((grant["item"], "items" in grant), ("a", False))  # A node of 0.4.0 would refuse that field in a renewal.
        waiters = [self.queue_up(version, TWO) for version in (self.release, TODAY)]

        self.raise_level()
        self.become(self.nodes()[2], TODAY)  # It replays the entries of both levels.
        self.assertEqual(self.acquire(TODAY, FOUR, "--count=2")["items"], ["c", "d"])
        self.assertEqual(self.acquire(self.release, "--pool=b,a")["result"], "pool_mismatch")
        holding = self.http(self.nodes()[2]).get("holders", "gpus").body["holding"]
        self.assertEqual([each["items"] for each in holding], [["a"], ["b"], ["c", "d"]])
        self.succeeds(TODAY, "reserve", "gpus", "--item=a", "--reason=broken")
        for version, lock in ((self.release, old), (TODAY, new)):
            self.succeeds(version, "release", "gpus", str(lock["token"]))
        self.assertEqual(self.finish(waiters[0])["item"], "b")
        self.assertEqual(self.acquire(self.release, FOUR)["result"], "timeout")
        self.succeeds(TODAY, "unreserve", "gpus", "--item=a")
        self.assertEqual(self.finish(waiters[1])["item"], "a")

        self.succeeds(TODAY, "reserve", "deploy", "--reason=freeze")
        refusal = self.acquire(self.release, key="deploy")
        self.assertEqual(refusal["result"], "timeout")
        self.assertIn("reserved the key: freeze", refusal["holder"]["name"])
        self.assertIn("reserved the key: freeze", self.succeeds(self.release, "who", "deploy"))

    def test_pools_under_load_across_the_raise(self):
        """The rollback shows that nothing of level 5 reached the log before."""
        load = self.load("grower=8,pooler=4,resource=3")
        for version in (TODAY, self.release, TODAY):
            for node in self.nodes():
                self.become(node, version, load)
        self.raise_level()
        wait_until("a grant has several slots", lambda: any(
            len(row["holder"]["slots"] or ()) > 1 for row in self.nodes()[0].see("locks")["locks"]))
        self.become(self.cluster.wait_for_leader(), TODAY, load)
        self.assertEqual(second_opinion(self.judged(load)), "")
