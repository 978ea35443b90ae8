"""Tests `loquet top` with and without a terminal."""

import json
import signal

from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase, holder, waiter
from tests.clients.cli.pty_runner import Console
from tests.support.lqprocess import state_of


class Top(FakeNodeCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.start_fakes("leader")
        self.node.locks["nightly"] = ([holder(7)], [waiter(1)])

    def watch(self, interval="0.1"):
        console = Console(self, "top", "--interval", interval)
        console.until_shown("q quits")
        return console

    def test_without_a_terminal(self):
        out = self.output("top", "--interval", "100ms")
        self.assertText(out)
        for words in ("800 acquires", "400 expiries", "200 renewals", "p50 <= 1 ms, p99 <= 2.5 ms"):
            self.assertEqual(out.count(words), 1, out)
        self.assertRegex(out, r"HOTTEST KEYS +ACQUIRES/S\nnightly +12\n")
        self.assertRegex(out, r"LONGEST QUEUES.*\nnightly +1 +12 min +21 s  deploy")
        dumb = Console(self, "top", "--interval", "0.1", term="dumb")
        self.assertEqual(dumb.end(), 0)
        self.assertNotIn("\x1b", dumb.text())

    def test_json_has_no_rates_across_a_restart(self):
        def restarting(query):
            self.node.seconds %= 2
            return self.node.activity(query)

        self.node.routes["/v1/activity"] = restarting
        one, two = map(json.loads, self.output("top", "--json", "--interval", "0.1", "--count", 2).splitlines())
        self.assertEqual((one["per_second"]["grants"], two["per_second"]), (700, None))
        self.assertEqual(one["longest_held"][0]["holder"]["token"], 7)

    def test_a_server_that_does_not_count_lost_locks(self):
        self.assertNotIn("lost", self.output("top", "--interval", "0.1"))
        self.assertIsNone(self.ask("top", "--interval", "0.1")["per_second"]["lost_locks"])

    def test_it_fits_the_window(self):
        members = [{"node": node, "address": EVIL, "role": "voter"} for node in (1, 2)]
        status = {"node": 1, "leader": 1, "term": 1, "members": members, "peers": [{"node": 2, "up": False}]}
        self.node.routes["/v1/status"] = lambda query: (200, status)
        self.node.locks.update({EVIL * 9 + "/%d" % i: ([holder(8, name=EVIL * 9)], [waiter(1)]) for i in range(30)})
        console = self.watch("1h")
        for rows, columns in ((40, 130), (16, 50), (1, 1), (24, 80)):
            console.resize(rows, columns)
            self.until(lambda: len(console.screen()) == rows, "it is drawn anew")
            lines = console.screen()
            self.assertText("".join(lines))
            self.assertEqual(max(map(len, lines)), columns)
            self.assertEqual(sum(line.startswith("WARNING: node 2") for line in lines), rows > 1)
            self.assertEqual(sum(line.startswith(("HOTTEST", "LONGEST")) for line in lines), 3 if rows > 1 else 0)

    def test_the_terminal_is_restored(self):
        for number in (signal.SIGTERM, signal.SIGUSR1):
            console = self.watch()
            console.run.send_signal(number)
            self.assertEqual(console.end(), 128 + number)
            self.until(console.is_restored, "the terminal is as before")

    def test_suspend_and_resume(self):
        console = self.watch()
        console.run.send_signal(signal.SIGTSTP)
        self.until(lambda: console.is_restored() and state_of(console.run.pid) == "T", "it has stopped")
        console.run.send_signal(signal.SIGCONT)
        self.until(lambda: not console.is_restored(), "it goes on")
        console.type("q")
        self.assertEqual(console.end(), 0)
        self.until(console.is_restored, "the terminal is as before")

    def test_continues_when_nodes_fail(self):
        leader, follower = self.start_fakes("leader", "follower")
        console = self.watch()
        console.until_shown("node 1 (leader)")
        leader.routes["/v1/activity"] = lambda query: None
        console.until_shown("node 2 (follower)")
        follower.cut_off()
        console.until_shown("may be stale")
        follower.routes["/v1/activity"] = lambda query: None
        console.until_shown("NO SERVER RESPONDS")
        leader.routes["/v1/activity"] = leader.activity
        console.until_shown("node 1 (leader)")
        leader.thawed.clear()
        console.type("q")
        self.assertEqual(console.end(), 0)
