"""Tests `loquet locks`, `show` and `why` against fake servers, including which node they query."""

import os
import subprocess
import time

from tests.clients.cli.fake_locks_api import EVIL, NOW, FakeNodeCase, event, holder, waiter

READERS = (("locks",), ("show", "k"), ("why", "k"), ("top", "--interval", "0.1"))


class Locks(FakeNodeCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.start_fakes("leader")

    def fill(self, n):
        self.node.locks.update({"k%d" % i: ([holder(i + 1)], []) for i in range(n)})

    def test_table(self):
        self.node.locks["nightly"] = ([holder(7)], [waiter(1), waiter(2)])
        self.node.locks["\u9375 b"] = ([holder(2**64 - 1, name=None, held_ms=None, left_ms=0), holder(9)], [])
        self.assertEqual(self.output("locks").splitlines(), [
            "KEY      HELD FOR  LEASE LEFT  WAITERS  HOLDER",
            "nightly    12 min        21 s        2  deploy (10.0.0.3)",
            "'\u9375 b'          ?        over        0  ? and 1 more",
            "2 shown; in total 2 locks and 2 waiters, as of index 4711 on node 1 (leader) at " + self.node.admin,
        ])  # fmt: skip
        answer = self.ask("locks")
        self.assertEqual([lock["holder"]["token"] for lock in answer["locks"]], [7, str(2**64 - 1)])
        self.assertEqual((answer["as_of"]["index"], answer["outdated"], answer["next"]), (4711, False, None))

    def test_query_parameters(self):
        prefix = "a b+&=%#\u00e9*"
        out = self.output("locks", prefix, "--waiting", "--sort=Waiters", "--rows", " 7", "--after", "3")
        self.assertIn("is waited for (the prefix is not a glob pattern)", out)
        wanted = {"prefix": prefix, "waiting": "true", "sort": "waiters", "limit": "7", "after": "3"}
        self.assertEqual(self.node.asked("/v1/locks"), [wanted])
        self.assertEqual(self.ask("locks", "\u00e9" * 512, "--after", " " * 199 + "0")["locks"], [])

    def test_pages(self):
        self.fill(600)
        self.assertIn("use --all, or continue with --after 50\n", self.output("locks"))
        lines = self.output("locks", "--all").splitlines()
        self.assertEqual([line.split()[0] for line in lines], ["KEY", *self.node.locks, "600"])
        self.assertEqual([lock["key"] for lock in self.ask("locks", "--all")["locks"]], list(self.node.locks))

    def test_a_reader_that_leaves_ends_the_listing_quietly(self):
        self.fill(600)
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        self.assertEqual(self.loquet("locks", "--all", stdout=writer), (74, None, ""))
        self.assertEqual(len(self.node.asked("/v1/locks")), 1)

    def test_endless_pagination(self):
        def endless(query):
            number = int(query.get("after", 0)) + 1
            self.node.as_of["time_ms"] = NOW + number
            return 200, {**self.node.page({"limit": 1})[1], "next": str(number), "keys": 3}

        self.node.routes["/v1/locks"] = endless
        for held_ms, pages in ((0, 2), (None, 8)):
            self.node.locks["k"] = ([holder(1, held_ms=held_ms)], [])
            self.assertIn("in the meantime: continue with --after %d\n" % pages, self.output("locks", "--all"))

    def test_pagination_continues_after_a_new_holder_of_an_old_shared_lock(self):
        def later(query):
            self.node.as_of["time_ms"] += 10
            return self.node.page(query)

        self.fill(4)
        self.node.locks["k1"] = ([holder(9, held_ms=0, limit=65535)], [])
        self.node.routes["/v1/locks"] = later
        self.assertEqual([lock["key"] for lock in self.ask("locks", "--all", "--rows", 1)["locks"]], list(self.node.locks))

    def test_interrupted_listing(self):
        self.fill(3)
        self.node.routes["/v1/locks"] = lambda query: None if "after" in query else self.node.page(query)
        self.assertSays(self.loquet("locks", "--all", "--rows", 2), 69, "incomplete", "--after 2")
        answer = self.ask("locks", "--all", "--rows", 2, code=69)
        self.assertEqual((answer["result"], len(answer["locks"]), answer["next"]), ("incomplete", 2, "2"))

    def test_keys_can_be_pasted_into_a_shell(self):
        keys = [EVIL, "it's \\n", "end ", "$HOME*", "no\u00a0break", "\x01" * 1024, "\u00e9" * 512]
        self.node.locks.update({key: ([holder(1)], []) for key in keys})
        words = [line.partition("  12 min")[0] for line in self.output("locks").splitlines()[1:-1]]
        pasted = subprocess.check_output(["bash", "-c", "printf '%s\\n' " + " ".join(words)])
        self.assertEqual(pasted.decode().split("\n")[:-1], keys)

    def test_untrusted_text_is_escaped(self):
        self.node.locks.update(dict.fromkeys(("k", "\0" + EVIL), ([holder(8, name=EVIL)], [waiter(1, name=EVIL)])))
        self.node.events = [event(kind, 7, 1000, name=EVIL, by=EVIL, reason=EVIL) for kind in (EVIL, "forced")]
        self.node.as_of.update(role=EVIL, ready=False, not_ready=EVIL)
        for words in READERS:
            status, out, err = self.loquet(*words)
            self.assertSays((status, out, err), 0, "may be stale")
            self.assertIn("\\x1b[2J", out)
            self.assertText(out + err + self.output("--json", *words))

    def test_show(self):
        self.assertIn("'k' is free", self.output("show", "k"))
        self.node.locks["k"] = ([holder(8)], [waiter(1), waiter(2, limit=65535), waiter(3)])
        self.node.events = [event("forced", 7, 60_000, by="::1 ann@ops", reason="hangs", held_ms=3000)]
        self.assertEqual(self.output("show", "k", "--rows", 2).splitlines()[:-1], [
            "'k' has 1 holder and 3 waiters",
            "",
            "HOLDER             TOKEN  HELD FOR  LEASE  LEFT  RENEWED  NODE",
            "deploy (10.0.0.3)  8        12 min   30 s  21 s  9 s ago     2",
            "",
            "POSITION  WAITER             WAITED  GIVES UP IN  FIRST LEASE  WANTS IT  NODE",
            "       1  backup (10.0.0.4)     5 s         55 s         60 s  alone        3",
            "       2  backup (10.0.0.4)     5 s         55 s         60 s  shared       3",
            "and 1 more: continue with --offset 2, or increase --rows",
            "",
            " AGO  EVENT   TOKEN  CLIENT",
            "60 s  forced  7      deploy (10.0.0.3)",
            "    held for 3 s, by ann@ops (::1), reason: hangs",
            "nothing else happened to this lock in the 10 min that the history covers",
        ])  # fmt: skip
        answer = self.ask("show", "k", "--offset", 2)
        self.assertEqual((answer["queue"], answer["history"]["events"][0]["token"]), ([waiter(3)], 7))
        self.node.routes["/v1/history"] = lambda query: None
        self.assertIn("the history could not be read", self.output("show", "k"))

    def test_show_names_who_renewed_late(self):
        self.node.events = [event("late_renewal", 7, 1000, name=None, by="::1 ann")]
        self.assertRegex(self.output("show", "k"), r"late_renewal .* by ann \(::1\)")

    def test_wrong_input(self):
        for words, said in (
            (("locks", "--sort", "name"), "expected age or waiters"),
            (("locks", "--rows", "251"), "1 to 250"),
            (("locks", "--after", "9" * 201), "the previous page"),
            (("locks", b"\xff"), "invalid prefix"),
            (("locks", "--endpoints", "a:b"), "--endpoints"),
            (("show", "k", "--offset", "20001"), "0 to 20000"),
            (("why", "k", "\uff17"), "FULLWIDTH DIGIT SEVEN"),
            (("top", "--interval", "0"), "minimum is 0.1"),
            (("force-release", "--yes", "k", ""), "invalid token"),
            (("force-release", "--yes", "k", "0"), "invalid token"),
            (("force-release", "k", "--reason", "x" * 201), "200 bytes"),
            (("force-release", "k", "--reason", b"\xff"), "UTF-8"),
        ):
            self.assertSays(self.loquet(*words), 64, said)
        self.assertEqual(self.node.requests, [])


class NodeSelection(FakeNodeCase):
    def test_prefers_leader_then_ready_node_then_highest_index(self):
        def always_chosen(node, is_outdated):
            answers = (self.ask("locks") for _ in range(10))
            return all((answer["admin"], answer["outdated"]) == (node.admin, is_outdated) for answer in answers)

        def assert_preferred(node, is_outdated, what):
            # Retry once: if the machine stalls and the node responds 300 ms late, the CLI rightly picks another node.
            self.assertTrue(always_chosen(node, is_outdated) or always_chosen(node, is_outdated), what + " is not preferred")

        first, second, leader = self.start_fakes("follower", "follower", "leader")
        assert_preferred(leader, False, "the leader")
        leader.cut_off()
        first.cut_off(index=5000)
        assert_preferred(second, False, "the ready node")
        second.cut_off()
        assert_preferred(first, True, "the node with the highest index")

    def test_a_frozen_node_is_not_waited_for(self):
        def is_quick(words):
            began = time.monotonic()
            self.output(*words)
            return time.monotonic() - began < 2.9  # the request timeout is 3 s

        leader, follower = self.start_fakes("leader", "follower")
        follower.locks["k"] = ([holder(7)], [])
        leader.thawed.clear()
        for words in (*READERS, ("force-release", "-y", "k")):
            self.until(lambda: is_quick(words), words[0] + " is quick")

    def test_a_listing_continues_on_another_node(self):
        def last_page(query):
            leader.routes = dict.fromkeys(leader.routes, lambda _: None)
            return leader.page(query)

        leader, follower = self.start_fakes("leader", "follower")
        leader.locks.update(a=([holder(1)], []), b=([holder(2)], []))
        leader.routes["/v1/locks"] = last_page
        answer = self.ask("locks", "--all", "--rows", 1)
        self.assertEqual(([lock["key"] for lock in answer["locks"]], answer["admin"]), (["a", "b"], follower.admin))

    def test_missing_routes(self):
        (node,) = self.start_fakes("leader")
        node.routes.clear()
        for words in (*READERS, ("force-release", "k"), ("force-release", "-y", "--prefix", "k")):
            self.assertSays(self.loquet(*words), 69, node.admin, "does not support this request", "loquet cluster raise")

    def test_malformed_responses(self):
        (node,) = self.start_fakes("leader")
        good = node.lock({"key": "k"})[1]
        for answer, code, said in (
            (None, 69, "closed the connection"),
            ((404, b"<html>"), 69, "without JSON"),
            ((200, {**good, "key": "k\0other"}), 69, "unexpected response"),
            ((200, {**good, "holders": 251, "holding": [holder(1)] * 251}), 69, "unexpected response"),
            ((200, {**good, "holders": 1, "holding": [holder(1, left_ms=-1)]}), 69, "unexpected response"),
            ((503, {"error": "busy", "message": EVIL * 500}), 69, "\\x1b"),
            ((400, {"error": "invalid", "message": "offset is wrong"}), 64, "offset is wrong"),
        ):
            node.routes["/v1/lock"] = lambda query: answer
            self.assertSays(self.loquet("show", "k"), code, node.admin, said)

    def test_the_locks_of_another_server_are_not_shown(self):
        other, ours = self.start_fakes("single", "single")
        self.assertEqual(self.ask("locks", "--endpoints", ours.endpoint)["admin"], ours.admin)
        with open(self.folder + "/conf", "w") as file:
            file.write('admin = "%s";' % other.admin)
        self.environment.update(LOQUET_CONFIG=file.name, LOQUET_ADMIN="", LOQUET_ENDPOINTS=ours.endpoint)
        for words in READERS:
            self.assertSays(self.loquet(*words), 78, other.admin, "is not one of", ours.endpoint)
        self.assertEqual({path for path, _ in other.requests}, {"/v1/ping"})
        self.assertEqual(self.ask("locks", "--admin", other.admin)["admin"], other.admin)

    def test_standalone_servers_are_not_mixed(self):
        _, other = self.start_fakes("single", "single")
        other.events = [event("expired", 7, 1000)]
        self.until(lambda: "ignoring " + other.admin in self.loquet("locks")[2], "it warns")
        self.until(lambda: self.loquet("why", "k")[0] == 70, "the other's history does not count")


class Why(FakeNodeCase):
    """The wording of the explanations is tested in tests/unit/cli/test_cli_loss_reason.c."""

    def test_only_a_slow_follower_knows(self):
        leader, follower = self.start_fakes("leader", "follower")
        follower.events = [event("expired", 7, 60_000)]
        follower.thawed.clear()
        run = self.start("why", "k", " 7\n")
        self.until(lambda: len(leader.asked("/v1/lock")) == 2, "it asks anew")
        follower.thawed.set()
        sentence = ("deploy (10.0.0.3) stopped holding 'k' (token 7) 60 s ago because its lease of 30 s expired. "
                    "Either a minimum hold (--keep-at-least) ended as planned, or the holder died, paused or failed to renew\n")
        self.assertEqual(run.end(), (0, sentence, ""))

    def test_an_old_loss_of_a_hot_key(self):
        (node,) = self.start_fakes("leader")
        node.events = [event("granted", 1000 - i, i) for i in range(300)]
        node.events += [event("late_renewal", 7, 50_000), event("expired", 7, 60_000), event("released", 6, 99_000)]
        answer = self.ask("why", "k")
        self.assertEqual((answer["result"], answer["token"], answer["late_renewal"]["ago_ms"]), ("expired", 7, 50_000))
        self.assertNotIn("next", answer)
        self.assertEqual(self.ask("why", "k", 6)["result"], "released")

    def test_unknown(self):
        _, gone = self.start_fakes("leader", "follower")
        gone.routes["/v1/lock"] = lambda query: None
        answer = self.ask("why", "k", 7, code=70)
        self.assertIn("1 node that may know more did not respond", answer["message"])
        self.assertEqual([node["admin"] for node in answer["left_out"]], [gone.admin])
