"""Tests `loquet reserve` and `unreserve`, and how other commands show reservations and the names of items."""

from tests.clients.cli.clicase import CliCase, ScriptCase
from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase
from tests.clients.cli.pty_runner import Console
from tests.support import lqwire
from tests.support.lqcluster import Cluster

POOL = ("--pool", "gpu0,gpu1,gpu2")
BY = r"is reserved by \S+@\S+ \(127.0.0.1\): "


class OneServer(CliCase):
    def setUp(self):
        super().setUp()
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()

    def reserve(self, key, *options, reason="fan failed"):
        outcome = self.loquet("reserve", key, "--reason", reason, *options)
        self.assertSays(outcome, 0, "in-memory server loses this reservation")
        return outcome[1]

    def test_a_key(self):
        token = self.ask("acquire", "--name", "deploy", "k")["token"]
        self.assertEqual(self.reserve("k"), "reserved 'k'\ndeploy (127.0.0.1) still holds it, with token %d, and may renew it\n" % token)
        self.assertIn("was already reserved", self.reserve("k"))
        self.reserve("k", reason="freeze")
        self.assertRegex(self.loquet("acquire", "k")[2], "^loquet: 'k' " + BY + "freeze")
        self.assertRegex(self.output("force-release", "--yes", "k"), "\nReservations stay .*\n'k' " + BY)
        self.assertSays(self.loquet("force-release", "--yes", "k"), 76, "loquet unreserve", "freeze")
        self.assertSays(self.loquet("force-release", "--yes", "--all-keys"), 76, "1 reservation will stay")
        self.assertSays(self.loquet("run", "--wait", 0.1, "k", "true"), 75, "did not become free", "it is reserved by", "freeze")
        self.assertEqual(self.loquet("run", "--quiet", "-E", 0, "k", "echo", "ran"), (0, "", ""))
        answer = self.ask("acquire", "k", code=75)
        self.assertEqual((answer["holders"], "holder" in answer, answer["reserved"]), (0, False, 1))
        self.assertEqual([answer["reservations"][0][name] for name in ("item", "slot", "reason")], [None, None, "freeze"])
        for command in ("who", "show", "locks", "why"):
            self.assertRegex(self.output(command, "k"), "(?m)^'k' " + BY + "freeze")
            self.assertEqual(self.ask(command, "k")["reservations"][0]["reason"], "freeze")
        self.assertEqual([self.ask(command, "k")["result"] for command in ("who", "show")], ["reserved"] * 2)
        self.assertEqual([self.output("unreserve", "k") for _ in range(2)], ["unreserved 'k'\n", "'k' was not reserved\n"])
        self.assertRegex(self.output("show", "k"), r"(?s)'k' is free.* unreserved .* reserved .*reason: freeze")

    def test_a_queue_without_a_holder(self):
        self.reserve("k")
        self.output("acquire", "other")
        waiting = self.start("run", "--verbose", "--wait", 60, "k", "true")
        self.assertRegex(next(line for line in waiting.stderr if "position" in line), "for 'k', position 1; it " + BY + "fan failed\n")
        self.assertRegex(self.output("locks", "--waiting"), r"\nk +- +- +1  nobody: reserved\n")
        self.assertIn("nobody: reserved", self.output("top", "--interval", 0.1))
        answer = self.ask("locks", "--all", "--rows", 1)
        self.assertEqual([[row["key"] for row in answer[name]] for name in ("locks", "unheld")], [["other"], ["k"]])
        self.output("unreserve", "k")
        self.assertEqual(waiting.end()[0], 0)

    def test_a_listing_names_idle_pools(self):
        self.output("run", *POOL, "gpus/lab1", "true")
        self.reserve("gpus/lab1", "--item", "gpu0")
        self.assertIn("\nidle pool gpus/lab1: 3 items, 1 reserved\n", self.output("locks", "gpus"))
        for key in ("a", "b"):
            self.output("acquire", key)
        self.assertEqual(self.ask("locks", "--all", "--rows", 1)["idle_pools"],
                         {"total": 1, "pools": [{"key": "gpus/lab1", "size": 3, "reserved": 1}]})
        for words in (["other"], ["--waiting"]):
            self.assertNotIn("idle", self.output("locks", *words))

    def test_an_item(self):
        self.output("acquire", *POOL, "--name", "train", "gpus")
        self.assertRegex(self.reserve("gpus", "--item", "gpu0"), r"^reserved item 'gpu0' of 'gpus'\ntrain .* holds slot 0 \(gpu0\)")
        self.assertEqual(self.reserve("gpus", "--item", "gpu1"), "reserved item 'gpu1' of 'gpus'\n")
        self.assertRegex(self.loquet("acquire", *POOL, "--count", 2, "gpus")[2], "is held by train .*; item 'gpu1' " + BY + "fan failed")
        self.assertNotIn("reserv", self.loquet("acquire", "gpus")[2])
        self.output("force-release", "--yes", "gpus")
        self.assertSays(self.loquet("acquire", *POOL, "--count", 2, "gpus"), 75, "'gpus' has too few free items: item 'gpu0' is")
        self.assertRegex(self.output("unreserve", "gpus"), "was not reserved\n2 reservations of this key remain:\nitem 'gpu0' of 'gpus' ")
        self.assertIs(self.ask("unreserve", "gpus", "--item", "gpu1")["changed"], True)
        self.assertEqual(self.ask("acquire", *POOL, "--count", 2, "gpus")["items"], ["gpu1", "gpu2"])

    def test_more_reservations_than_a_message_or_page_has(self):
        for slot in range(260):
            self.server.ask("POST", "/v1/lock/reserve?key=ids", {"item": str(slot), "pool": 260, "reason": "gone"})
        self.assertSays(self.loquet("acquire", "--pool", 260, "ids"), 75, "slot 2 is reserved", "it has 260 reservations")
        self.assertIn("\n240 reservations not shown", self.output("who", "ids"))
        self.assertIn("\n10 reservations not shown", self.output("show", "ids"))
        self.assertEqual([one["slot"] for one in self.ask("locks")["reservations"]], list(range(260)))
        self.assertEqual(self.ask("reserve", "ids", "--item", 259, "--reason", "other")["replaced"]["slot"], 259)

    def test_a_full_store_of_lists_is_reported(self):
        items, client = [b"%0255d" % n for n in range(64)], self.connect()
        for n in range(1, 501):
            client.send(lqwire.pool_frame(b"%d" % n, n, n.to_bytes(16, "big"), items, 1))
            self.assertEqual(client.receive().op, "J")
        self.reserve("k")
        for line in ("reservations +1 +1000 ", "pool_lists +496 +16384 ", "warning: pool_list_bytes is 99% full\n"):
            self.assertRegex(self.output("status"), line)
        samples = self.server.samples()
        self.assertEqual((samples["loquet_pool_lists"], samples["loquet_reservations_limit"]), (496, 1000))
        self.assertGreater(samples["loquet_pool_list_bytes"] / samples["loquet_pool_list_limit_bytes"], 0.99)
        self.assertSays(self.loquet("acquire", "--pool", b",".join(items[:2]), 500), 78, "store of lists is full")
        self.assertSays(self.loquet("reserve", "--item", items[0], "--reason", "why", 500), 78, "store of lists is full")

    def test_a_refusal_names_no_item_beyond_the_pool(self):
        self.server.ask("POST", "/v1/lock/reserve?key=k", {"item": "c,d", "pool": ["a", "b", "c,d"], "reason": "gone"})
        self.output("acquire", "--pool", "a,b", "k")
        self.assertNotIn("reserved", self.loquet("acquire", "--pool", "a,b", "--count", 2, "k")[2])
        self.assertIn("3 items: a, b, 'c,d'", self.output("show", "k"))

    def test_refusals(self):
        reserve = ("reserve", "gpus", "--reason", "why")
        self.assertSays(self.loquet(*reserve, "--item", "gpu1"), 78, "--pool or --pool-file")
        self.output("acquire", *POOL, "gpus")
        for options, result in ((("--item", "gpu7"), "no_item"), (("--item", "a", "--pool", "a,b"), "pool_mismatch")):
            self.assertEqual(self.ask(*reserve, *options, code=78)["result"], result)
        for words, said in ((("reserve", "gpus"), "--reason"), (("reserve", "gpus", "--reason", " "), "--reason"),
                            ((*reserve, "--item", "a", "--item", "b"), "only one item"),
                            ((*reserve, *POOL), "Name the item"), ((*reserve, "--item", ""), "empty"),
                            ((*reserve, "--item", "--json"), "requires a value"), (("unreserve", "gpus", "--item", ""), "empty")):
            self.assertSays(self.loquet(*words), 64, said)
        self.assertEqual(self.ask("show", "gpus")["reservations"], [])

    def test_items_have_names(self):
        first, second = (self.output("acquire", *POOL, "--name", name, "--count", n, "gpus") for name, n in (("a", 1), ("b", 2)))
        self.start("acquire", *POOL, "--count", 3, "--wait", 60, "gpus")
        self.until(lambda: "3 of pool of 3" in self.output("show", "gpus"), "it waits")
        self.assertRegex(self.output("who", "gpus"), r"ITEM\na .* gpu0\nb .* gpu1, gpu2\n")
        self.assertEqual([(one["slots"], one["items"]) for one in self.ask("who", "gpus")["held_by"]][1], ([1, 2], ["gpu1", "gpu2"]))
        self.assertRegex(self.output("show", "gpus"), r"(?s)3 items: gpu0, gpu1, gpu2\n.*\n 1,2  gpu1, gpu2 .*slots 1,2 \(gpu1, gpu2\)")
        self.assertIn("in slot 0 (gpu0) and 1 more", self.output("locks"))
        self.assertIn("still holds slot 0 (gpu0) of 'gpus'", self.output("why", "gpus", first))
        self.output("release", "--name", "b", "gpus", second)
        self.assertIn("released slots 1,2 (gpu1, gpu2) of 'gpus'", self.output("why", "gpus", second))

    def test_the_next_holder_is_that_of_the_same_item(self):
        grants = [self.output("acquire", *POOL, "gpus") for _ in range(2)]
        for grant in grants:
            self.output("release", "gpus", grant)
        for name in ("zero", "one"):
            self.output("acquire", *POOL, "--name", name, "gpus")
        self.assertIn("; one (127.0.0.1) acquired it next", self.output("why", "gpus", grants[1]))

    def test_names_and_reasons_stay_text(self):
        pool = ("--pool", "a\u202eb,c\u202ed")
        self.output("acquire", *pool, "k")
        shown = [self.reserve("k", "--item", "c\u202ed", reason=EVIL), self.loquet("acquire", *pool, "k")[2]]
        for text in shown + [self.output(command, "k") for command in ("who", "show", "locks", "why", "unreserve")]:
            self.assertIn("c\\u202ed", text)
            self.assertTrue(text.replace("\n", "").isprintable(), text)


class Mistakes(ScriptCase):
    RESERVE = ("reserve", "gpus", "--item", 1, "--reason", "fan failed")
    JOB = ("run", "--pool", "0,1,2", "gpus", "true")

    def setUp(self):
        super().setUp()
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()
        self.output(*self.JOB)

    def follow(self, outcome, *words):
        """Runs the command with which a warning ends."""
        self.assertSays(outcome, 0, *words)
        self.assertTrue(outcome[2].replace("\n", "").isprintable(), outcome)
        self.assertEqual(self.loquet("-c", outcome[2].splitlines()[-1], executable="bash")[0], 0)

    def test_a_pool_that_stops_the_jobs(self):
        for pool in (3, "1,0,2", "0,1,3", ",".join(map(str, range(257)))):
            outcome = self.loquet(*self.RESERVE, "--pool", pool)
            self.assertEqual(self.loquet(*self.JOB)[0], 78)
            self.follow(outcome, "another pool: 0, 1, 2.", "will fail")
            self.output(*self.JOB)

    def test_a_pool_that_agrees(self):
        for pool in ("0,1,2", "0,1", "0,1,2,3"):
            self.output("--json", *self.RESERVE, "--pool", pool)
            self.output(*self.JOB)
            self.output("unreserve", "gpus", "--item", 1)

    def test_a_terminal_asks_first(self):
        for answer, code, job_code in (("n\n", 78, 0), ("y\n", 0, 78), (None, 0, 78)):
            console = Console(self, *self.RESERVE, "--pool", 3, *([] if answer else ["--yes"]))
            if answer:
                console.until_printed("[y/N]")
                console.type(answer)
            self.assertEqual((console.end(), console.text().count("will fail"), self.loquet(*self.JOB)[0]), (code, 1, job_code))
            self.output("unreserve", "gpus", "--item", 1)
            self.output(*self.JOB)

    def test_a_second_reservation(self):
        reason = "it's $(the) \\ audit"
        for key, fields, options in (("-k", {}, ()), ("gpus", {}, ()), ("gpus", {"item": "1"}, ("--item", 1))):
            self.server.reserve(key, by="Ada", reason=reason, **fields)
            reserve = ("reserve", "--reason", "incident", *options, "--", key)
            self.follow(self.loquet(*reserve), "replaces the reservation by Ada (127.0.0.1): it's")
            self.assertEqual(self.ask(*reserve)["replaced"]["reason"], reason)
            self.assertIsNone(self.ask(*reserve)["replaced"])

    def test_a_pattern(self):
        for key in ("deploy/*", "deploy/", "host[12]"):
            self.assertIn("not a pattern", self.ask("reserve", key, "--reason", "audit", code=64)["message"])
        self.assertEqual(self.ask("locks")["reservations"], [])
        self.assertEqual(self.ask("reserve", "--yes", "host[12]", "--reason", "audit")["reserved"], 1)
        self.follow(self.loquet("reserve", "--yes", "host[12]", "--reason", "other"), "replaces the reservation")
        self.assertEqual(self.ask("unreserve", "host[12]")["reserved"], 0)


class Quarantine(CliCase):
    options = ("--durable", "--quarantine", "1h")

    def test_a_key_can_be_reserved_before_anything_is_granted(self):
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()
        self.assertEqual(self.ask("reserve", "k", "--reason", "why")["reserved"], 1)
        self.assertEqual(self.ask("unreserve", "k")["reserved"], 0)


class Failures(FakeNodeCase):
    def test_each_has_its_exit_code(self):
        (node,) = self.start_fakes("leader")
        for response, code, result in (((404, {"error": "not_found", "message": "no such path"}), 69, "unsupported"),
                                       ((409, {"error": "level", "message": "level 4"}), 69, "unsupported"),
                                       ((409, {"error": "too_many", "message": "full"}), 78, "too_many"),
                                       ((504, {"error": "unknown", "message": "late"}), 70, "unknown"),
                                       ((200, {"result": "released"}), 70, "unknown"), (None, 70, "unknown")):
            node.requests.clear()
            node.routes["/v1/lock/reserve"] = lambda _, response=response: response
            self.assertEqual(self.ask("reserve", "k", "--reason", "why", code=code)["result"], result)
            self.assertEqual(len(node.asked("/v1/lock/reserve")), 1)

    def test_it_waits_for_an_election(self):
        (node,) = self.start_fakes("follower")
        done = {"result": "reserved", "changed": True, "standalone": False, "holders": 0, "holding": [], "reservations": []}
        responses = iter([(503, {"error": "unavailable", "message": "no leader"}), (200, done)])
        node.routes["/v1/lock/reserve"] = lambda _: next(responses)
        self.assertEqual(self.output("reserve", "k", "--reason", "why"), "reserved 'k'\n")


class Replicated(CliCase):
    serverless = True

    def test_a_reservation_outlasts_its_leader(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.kill)
        cluster.start()
        leader, (entry, _) = cluster.wait_for_leader(), cluster.followers()
        self.environment.update(LOQUET_ENDPOINTS="%s:%d" % entry.client, LOQUET_ADMIN="%s:%d" % entry.admin)
        self.output("reserve", "gpus", "--item", "gpu0", *POOL, "--reason", "fan failed")
        self.assertEqual(self.ask("snapshot", "save", self.folder + "/backup")["locks"], 0)
        leader.kill()
        cluster.wait_for_leader()
        self.assertEqual(self.ask("acquire", "--wait", 8, *POOL, "gpus")["item"], "gpu1")
