"""Tests `loquet force-release` by prefix and by holder, and `loquet locks --holder`."""

import json
import signal
import threading

from tests.clients.cli.clicase import CliCase
from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase, holder
from tests.clients.cli.pty_runner import Console
from tests.clients.cli.test_inspection import InspectionCase, lqcluster
from tests.support import lqadmin, lqwire

PREVIEW, RELEASE = "/v1/grants", "/v1/grants/release"
LEASE_MS = 600_000


def fill(case: CliCase, address: tuple, name: str, keys: list, limit: int = 1) -> lqwire.Connection:
    """Acquires `keys` under the self-reported `name`."""
    connection = lqwire.Connection(address)
    case.addCleanup(connection.close)
    connection.probe()
    connection.send(lqwire.name_frame(name.encode()))
    for first in range(0, len(keys), 500):
        batch = keys[first:first + 500]
        connection.send(b"".join(lqwire.share_frame(key.encode(), 1, 8000, LEASE_MS, limit) for key in batch))
        case.assertEqual({answer.op for answer in connection.receive_many(len(batch))}, {"A"})
    return connection


class Standalone(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(lqadmin.Single())
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % self.server.address, LOQUET_ADMIN="%s:%d" % self.server.admin)

    def fill(self, name, *keys, limit=1):
        return fill(self, self.server.address, name, list(keys), limit)

    def held(self, *options):
        return [(lock["key"], lock["holder"]["name"]) for lock in self.ask("locks", "--all", *options)["locks"]]

    def test_preview_release_and_repeat(self):
        self.fill("billing", "billing/a", "leaky")
        self.fill("leaky", *(f"leaky/{i}" for i in range(3000)))
        preview = self.ask("force-release", "--prefix", "leaky/", "--dry-run", "-y")
        self.assertEqual((preview["result"], preview["grants"], preview["keys"], preview["released"]), ("preview", 3000, 3000, 0))
        self.assertEqual(preview["holders"], [{"identity": "127.0.0.1", "grants": 3000}])
        self.assertEqual([lock["key"] for lock in preview["sample"]], [f"leaky/{i}" for i in range(10)])
        self.assertRegex(self.output("force-release", "--prefix=leaky/", "--dry-run"),
                         r"(?s)would release 3000 grants.*3000  127.0.0.1.*leaky/9 .*2990 more keys.*--up-to " + preview["up_to"])
        self.assertSays(self.loquet("force-release", "--prefix", "leaky/"), 64, "--yes", "3000 grants")
        self.fill("leaky", "leaky/later")
        done = self.ask("force-release", "--prefix", "leaky/", "--up-to", preview["up_to"], "-y", "--reason", "it leaks")
        self.assertEqual((done["result"], done["released"], done["exact"]), ("released", 3000, True))
        self.assertEqual([key for key, _ in self.held()], ["billing/a", "leaky", "leaky/later"])
        self.assertEqual(self.ask("force-release", "--prefix", "leaky/", "--up-to", preview["up_to"], "-y", code=76)["result"], "free")
        line = self.server.logged("locks were released by force", prefix="leaky/", up_to=preview["up_to"], reason="it leaks")
        self.assertRegex(line["by"], r"^127.0.0.1 \S+@")
        self.server.logged("lines were left out", about="a lock was released by force")
        self.assertEqual(self.ask("why", "leaky/2999")["result"], "forced")
        self.assertEqual(self.output("force-release", "--all-keys", "-y"), "released 3 grants by force\n")

    def test_successors_and_waiters_are_kept(self):
        leaky = self.fill("leaky", "k/ended", "k/queued", "k/replaced")
        leaky.send(lqwire.share_frame(b"k/queued", 2, 60_000, LEASE_MS))
        self.until(lambda: self.ask("locks", "--waiting", "--holder", "127.0.0.1")["locks"], "it waits")
        console = Console(self, "force-release", "--holder", "127.0.0.1 leaky")
        console.until_printed("[y/N]")
        self.assertIn("These keys have 1 waiter", console.text())
        for key in ("k/ended", "k/replaced"):
            self.output("force-release", "-y", key)
        self.fill("leaky", "k/replaced", "k/new")
        console.type("y\n")
        self.assertEqual(console.end(), 0)
        console.until_printed("the other 2 of the preview had already ended")
        self.assertEqual(leaky.receive().op, "A")
        self.assertEqual([key for key, _ in self.held()], ["k/replaced", "k/new", "k/queued"])

    def test_only_the_matching_holders_of_a_shared_key(self):
        self.fill("reader", "a/shared", limit=9999)
        self.fill("leaky", *["a/shared"] * 1500, "a/own", "b/own", limit=9999)
        self.fill("leaky 2", "a/shared", limit=9999)
        leaky = "127.0.0.1 leaky"
        self.assertEqual(self.held("--holder", leaky, "--rows", 1), [(key, leaky) for key in ("a/shared", "a/own", "b/own")])
        self.assertEqual(self.held("b/", "--holder", "127.0.0.1"), [("b/own", leaky)])
        for other in ("leaky", "127.0.0.", "127.0.0.12"):
            self.assertSays(self.loquet("force-release", "-y", "--holder", other), 76, "exact address")
            self.assertIn("exact address", self.output("locks", "--holder", other))
        done = self.ask("force-release", "-y", "--holder", leaky, "--prefix", "a/")
        self.assertEqual((done["grants"], done["keys"], done["released"]), (1501, 2, 1501))
        self.assertEqual([one["name"] for one in self.server.see("lock", key="a/shared")["holding"]], ["127.0.0.1 reader", leaky + " 2"])
        self.assertEqual(self.held("--holder", leaky), [("b/own", leaky)])

    def test_mistakes_release_nothing(self):
        self.fill("leaky", "leaky/1")
        for words, code, said in (
            (("leaky/*",), 76, "--prefix"), (("--prefix", "leaky/*"), 76, "not a glob"), (("--prefix", ""), 64, "--all-keys"),
            (("--holder", ""), 64, "--holder"), (("--prefix", "", "--holder", "127.0.0.1"), 64, "empty prefix"),
            (("leaky/1", "--prefix", "l"), 64, "cannot be combined"), (("--all-keys", "--holder", "x"), 64, "cannot be combined"),
            (("leaky/1", "--up-to", 5), 64, "--up-to needs"), ((), 64, "too few"), (("--all-keys", "--up-to", 0), 64, "never 0"),
            (("--all-keys", "--up-to", 2**64 - 1), 69, "has not been issued"),
        ):
            self.assertSays(self.loquet("force-release", "-y", *words), code, said)
        self.assertSays(self.loquet("locks", "--holder", "x", "--sort", "waiters"), 64, "cannot be combined")
        self.assertIn("would release a grant", self.output("force-release", "leaky/1", "--dry-run", "-y"))
        console = Console(self, "force-release", "--all-keys")
        console.until_printed("[y/N]")
        console.type("\n")
        self.assertEqual(console.end(), 78)
        up_to = "up_to=" + self.server.see("grants")["up_to"]
        for query, status in (("prefix=l", 400), (up_to, 400), (up_to + "&prefix=", 400), (up_to + "&prefix=l&holder=", 400),
                              (up_to + "&holder=127.0.0.1&prefix=", 400), (up_to + "&prefix=l&after=7", 400),
                              (up_to + "&prefix=l&all=true", 400), (up_to + "&prefix=l&table_id=1", 409)):
            self.assertEqual(self.server.ask("POST", f"{RELEASE}?{query}", {}, timeout=20)[0], status, query)
        self.assertEqual(len(self.held()), 1)


class ThreeNodes(InspectionCase):
    def test_the_leader_fails_after_the_preview(self):
        with lqcluster.Cluster() as cluster:
            nodes = cluster.running()
            self.environment["LOQUET_ENDPOINTS"] = ",".join("%s:%d" % node.client for node in nodes)
            self.environment["LOQUET_ADMIN"] = ",".join("%s:%d" % node.admin for node in nodes)
            self.output("cluster", "raise")
            leader = cluster.wait_for_leader()
            fill(self, leader.client, "leaky", ["kept"] + [f"leaky/{i}" for i in range(2000)])
            console = Console(self, "force-release", "--prefix", "leaky/")
            console.until_printed("[y/N]")
            leader.kill()
            second = cluster.wait_for_leader(other_than=leader)
            self.acquire("leaky/later")
            console.type("y\n")
            self.assertEqual(console.end(), 0, console.text())
            self.until(lambda: [lock["key"] for lock in second.see("locks")["locks"]] == ["kept", "leaky/later"], "they are gone")


def released(count, after=None, unknown=0, message=""):
    result = "stopped" if message else "more" if after else "released"
    return 200, {"result": result, "released": count, "not_held": 0, "unknown": unknown, "next": after, "message": message}


class Failures(FakeNodeCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.start_fakes("leader")
        self.node.routes[PREVIEW] = self.preview

    def preview(self, query):
        """Returns two pages of five grants each."""
        is_first = "after" not in query
        row = {"key": EVIL, "holders": 1, "limit": 1, "waiters": 0, "holder": holder(7)}
        holders = [{"identity": "a" if is_first else EVIL, "grants": 3}, {"identity": "b", "grants": 2}]
        return 200, {"as_of": self.node.as_of, "table_id": "t", "up_to": query.get("up_to", "99"), "grants": 5, "keys": 5,
                     "waiters": 0, "holders": holders, "locks": [row], "next": "5-0" if is_first else None}

    def respond(self, *responses):
        """Sets the responses to the release requests. The last one repeats."""
        remaining = list(responses)
        self.node.requests.clear()
        self.node.routes[RELEASE] = lambda query: remaining.pop(0) if len(remaining) > 1 else remaining[0]

    def release(self, code):
        return self.ask("force-release", "--prefix", "k", "-y", code=code, timeout=60)

    def test_pages_are_summed_and_escaped(self):
        text = self.output("force-release", "--prefix", "k", "--dry-run")
        self.assertRegex(text, r"(?s)10 grants of 10 keys.* 4  b\n +3  a\n +3  a\\x1b")
        self.assertNotIn("\x1b", text)
        self.assertEqual(self.node.asked(PREVIEW)[-1], {"prefix": "k", "after": "5-0", "up_to": "99", "table_id": "t"})

    def test_lost_responses_are_retried_with_the_same_bound(self):
        self.respond(released(2, "3-0"), None, released(1, "4-0", 2, "no leader"), released(3))
        done = self.release(0)
        self.assertEqual((done["result"], done["released"], done["exact"]), ("released", 6, False))
        self.assertEqual([(post.get("after"), post["up_to"], post["table_id"]) for post in self.node.asked(RELEASE)],
                         [(after, "99", "t") for after in (None, "3-0", "3-0", "4-0")])

    def test_partial_outcomes(self):
        denied, level = (403, {"error": "right", "message": "no right"}), (409, {"error": "level", "message": "-"})
        for responses, code, result, count, said in (
            ((level,), 69, "unsupported", 0, "nothing was released"),
            ((denied,), 79, "denied", 0, "nothing was released"),
            ((released(4, "5-0"), denied), 79, "incomplete", 4, "4 of 10 grants"),
            ((None, denied), 70, "unknown", 0, "it is unknown"),
        ):
            self.respond(*responses)
            done = self.release(code)
            self.assertEqual((done["result"], done["released"]), (result, count))
            self.assertIn(said, done["message"])

    def test_gives_up_without_progress(self):
        self.respond(released(4, "5-0"), released(0, "5-0", 6, "no leader"))
        done = self.release(70)
        self.assertEqual((done["result"], done["released"], done["exact"]), ("unknown", 4, False))
        self.assertIn("--up-to 99", done["message"])

    def test_a_signal_lets_the_request_finish_and_a_second_abandons_it(self):
        for signals, count in (((signal.SIGHUP,), 4), ((signal.SIGHUP, signal.SIGTERM), 0)):
            may_respond = threading.Event()
            self.addCleanup(may_respond.set)
            self.node.requests.clear()
            self.node.routes[RELEASE] = lambda query: may_respond.wait(60) and released(4, "5-0")
            run = self.start("force-release", "--json", "--prefix", "k", "-y",
                             preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
            self.until(lambda: self.node.asked(RELEASE), "the release has started")
            for number in signals:
                run.send_signal(number)
            if count > 0:
                may_respond.set()
            status, out, _ = run.end()
            done = json.loads(out)
            self.assertEqual((status, done["result"], done["released"], done["exact"]), (129, "interrupted", count, count > 0))
            self.assertEqual(len(self.node.asked(RELEASE)), 1)
