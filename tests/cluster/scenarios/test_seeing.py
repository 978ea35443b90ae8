"""Seeing locks and freeing one in a cluster: nodes agree with each other, and with what their clients were told."""

import collections
import concurrent.futures

from tests.cluster.scenarios.load import Load, verdict
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until

GRANTS = ("granted", "handed_on")
ENDS = ("released", "expired", "forced")


class SeeCase(ClusterCase):
    def caught_up(self):
        index = max(node.see("locks")["as_of"]["index"] for node in self.cluster.running())
        for node in self.cluster.running():
            wait_until("it has caught up", lambda: node.see("locks")["as_of"]["index"] >= index)

    def force(self, node, key, token, **fields):
        """Asks again while nothing was done, as in an election."""

        def decided():
            answer = node.force(key, token, **fields)
            return answer[0] != 503 and answer

        return wait_until("it is decided", decided)


class Force(SeeCase):
    def test_through_a_follower_and_after_a_restart(self):
        first, second = self.cluster.followers()
        token, waiter = self.grant(self.to(first), b"k", lease=200), self.to(second)
        owner = self.queue(waiter, b"k", lease=200)
        self.assertEqual(self.force(first, "k", token, by="me", reason="it hangs"), (200, "released"))
        self.assertEqual(first.see("lock", key="k", token=token)["holding"], [])
        self.assertGrantedTo(waiter, b"k", owner, above=token)
        for node in self.cluster.running():
            node.logged("a lock was released by force", token=str(token), by="127.0.0.1 me", reason="it hangs")
            self.assertEqual(self.force(node, "k", token), (409, "not_held"))
        first.stop()
        first.start().wait_ready()
        history = first.see("history", key="k", lost="true")
        (event,), (gap,) = history["events"], history["gaps"]
        self.assertEqual((event["reason"], event["node"], gap["reason"]), ("it hangs", first.id, "start"))
        self.assertLessEqual(event["index"], gap["index"])
        self.assertEqual(first.samples()["loquet_forced_releases_total"], 0, "it is no news")
        self.assertFalse([line for line in first.lines if "by force" in line])


class LostLocks(SeeCase):
    def test_each_node_counts_a_loss_once_across_a_failover_and_a_restart(self):
        leader, (first, second) = self.cluster.wait_for_leader(), self.cluster.followers()
        tokens = {key: self.grant(self.to(first), key, lease=1) for key in (b"a", b"b")}
        for key in tokens:
            waiter = self.to(first)
            self.assertEqual(waiter.share(key, self.owner(), 30_000, 200_000).op, "A")
        leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        for node in (first, second):
            self.assertNotHeld(self.to(node.wait_ready()), b"a", tokens[b"a"])
        leader.start().wait_ready()
        self.caught_up()
        second.stop()
        second.start().wait_ready()
        for key, token in tokens.items():
            self.assertNotHeld(self.to(second), key, token)
        self.caught_up()
        self.assertEqual([node.samples()["loquet_lost_locks_total"] for node in (leader, first, second)], [2, 2, 1])


class NoMajority(SeeCase):
    options = ("--election-ms=2000",)  # so long a leader does not know that it is alone

    def test_unknown_and_then_not_done(self):
        leader, others = self.cluster.wait_for_leader(), self.cluster.followers()
        first, second = (self.grant(self.to(leader), key, lease=200) for key in (b"a", b"b"))
        bulk = "/v1/grants/release?prefix=a&up_to=%d" % second
        for node in others:
            node.freeze()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pending = pool.submit(leader.ask, "POST", bulk, {}, timeout=30)
            self.assertEqual(leader.force("a", first), (504, "unknown"))
            status, body = pending.result()
        self.assertEqual((status, body["result"], body["released"], body["unknown"], body["next"]), (200, "stopped", 0, 1, "0-0"))
        self.assertEqual(leader.ask("POST", bulk, {}, timeout=30)[0], 503)
        self.assertEqual(leader.force("b", second), (503, "unavailable"))
        self.assertFalse(leader.see("locks")["as_of"]["ready"])
        for node in others:
            node.thaw()
        self.cluster.wait_ready()
        self.assertEqual(self.force(leader, "b", second), (200, "released"))


class Snapshot(SeeCase):
    options = ("--snapshot-entries=16", "--trailing-entries=0")

    def test_it_brings_the_queue_and_leaves_a_gap(self):
        c, late = self.to(self.cluster.wait_for_leader()), self.cluster.followers()[0]
        late.stop()
        token = self.grant(c, b"k", lease=200)
        self.queue(c, b"k", wait=222)
        index = self.cluster.wait_for_leader().see("locks")["as_of"]["index"]

        def is_forgotten():
            self.settle(c)
            return all(node.see("status")["log"]["first_index"] > index for node in self.cluster.running())

        wait_until("the logs begin later", is_forgotten)
        late.start().wait_ready()
        (waiter,) = late.see("lock", key="k")["queue"]
        self.assertEqual(waiter["waited_ms"] + waiter["wait_left_ms"], 222000)
        self.assertEqual(self.force(late, "k", token), (200, "released"))
        self.caught_up()
        history = late.see("history", key="k")
        self.assertEqual(history["gaps"][0]["reason"], "snapshot")
        self.assertEqual(history["reach_ms"], history["gaps"][0]["ago_ms"])
        self.assertNotIn("granted", [event["event"] for event in history["events"]])


class Members(SeeCase):
    def test_a_term_has_one_leader(self):
        for node in self.cluster.followers():
            self.cluster.transfer(node)
        reigns = [reign for node in self.cluster.running() for reign in node.see("activity")["leaders"]]
        led = {(reign["term"], reign["leader"]) for reign in reigns if reign["leader"]}
        self.assertEqual(len(dict(led)), len(led), led)
        self.assertEqual({leader for _, leader in led}, {1, 2, 3})

    def test_the_log_tells_which_and_who(self):
        member = self.cluster.followers()[0].id
        self.change("POST", f"/v1/members/{member}/demote")
        for node in self.cluster.running():
            node.logged("a member has another role", member=str(member), role="standby")
        asked = f'was asked for" method=POST path=/v1/members/{member}/demote body="" client=127.0.0.1'
        self.assertTrue(any(asked in line for node in self.cluster.running() for line in node.lines))


class UnderLoad(SeeCase):
    options = ("--history-bytes=64M",)
    seconds = 240

    def look_on(self, load, pages):
        for _ in range(5):
            load.wait_flowing(1 << 13)
            for node in self.cluster.running():
                pages.append(node.see("locks", limit=250))

    def run_load(self, pages):
        mix = "hot=6,churn=4,cancel=2,reader=3,slots=3"
        load = Load(self.cluster.folder, self.cluster.running(), mix, self.random.getrandbits(32), rate=200)
        try:
            self.look_on(load, pages)
            leader = self.cluster.wait_for_leader()
            fault = load.fault("kill", leader)
            leader.kill()
            self.look_on(load, pages)
            leader.start().wait_ready()
            load.healed(fault)
            self.look_on(load, pages)
            load.end()
        finally:
            load.kill()
        case = load.judge(late_ms=5000)
        self.assertFalse(case.violations, verdict(case))
        return case

    def span_of(self, key, token, last):
        """The indexes of its grant and end, up to `last`, on which all nodes have to agree."""
        stories = [
            [{**e, "ago_ms": 0, "at_ms": 0} for e in node.see("history", key=key, token=token)["events"]
             if e["index"] <= last and e["event"] in GRANTS + ENDS]
            for node in self.cluster.running()
        ]  # fmt: skip
        self.assertEqual(stories, stories[:1] * 3)
        *end, grant = stories[0]
        self.assertIn(grant["event"], GRANTS)
        return range(grant["index"], end[0]["index"] if end else last + 1)

    def test_listings_histories_and_clients_agree(self):
        pages = []
        case = self.run_load(pages)
        self.caught_up()
        last = min(node.see("locks")["as_of"]["index"] for node in self.cluster.running())
        told = [(name, hold.token) for name, key in case.keys.items() for hold in key.holds]
        listed = {(lock["key"], int(lock["holder"]["token"])) for page in pages for lock in page["locks"]}
        self.assertGreater(len(listed), 10)
        chosen = listed.union(self.random.sample(told, min(len(told), 300)))
        spans = {grant: self.span_of(*grant, last) for grant in chosen}
        for page in pages:
            held = collections.defaultdict(list)
            for (key, token), span in spans.items():
                if page["as_of"]["index"] in span:
                    held[key].append(token)
            shown = {lock["key"]: int(lock["holder"]["token"]) for lock in page["locks"]}
            self.assertEqual(shown, {key: min(tokens) for key, tokens in held.items()}, page["as_of"])
            self.assertEqual(len(shown), page["keys"])
            self.assertEqual(sum(lock["waiters"] for lock in page["locks"]), page["waiters"])
        samples = [node.samples() for node in self.cluster.running()]
        for name in ("leader_changes_total", "commit_seconds_count", "journal_write_seconds_count"):
            self.assertGreater(max(each["loquet_" + name] for each in samples), 0, name)
