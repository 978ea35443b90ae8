"""Who holds a lock: what a refusal tells, and `loquet who`."""

import time

from tests.clients.cli.clicase import CliCase
from tests.support import frames
from tests.support.lqscripted import FakeServer

MINUTE, HOUR = 60000, 3600000
UNKNOWN = 2**64 - 1  # in place of the time for which the lock is held


def held(**answer):
    """A script: somebody holds whatever is asked for; Y is answered so."""

    def script(peer):
        while (request := peer.request()) is not None:
            if request.op == "Y":
                peer.tell(request, **answer)
            else:
                peer.answer("T", request)

    return script


class Refused(CliCase):
    serverless = True

    def refused(self, script, *words):
        """What an acquire says on standard error."""
        with FakeServer(script) as server:
            status, out, err = self.loquet("acquire", "nightly", *words, "--endpoints", server.endpoint)
        self.assertEqual((status, out), (75, ""), err)
        return err

    def test_who_and_since_when(self):
        deploy = b"10.0.0.3:41000 web-3/4711 deploy"
        for answer, said in (
            ({"name": deploy, "held": 12 * MINUTE + 30000, "waiters": 2}, "web-3/4711 deploy for 12 min, 2 others wait"),
            ({"name": deploy, "held": 2 * HOUR + 5 * MINUTE, "waiters": 1}, "web-3/4711 deploy for 2 h 5 min, 1 other waits"),
            ({"name": deploy, "held": 400}, "web-3/4711 deploy for 0.4 s"),
            ({"name": deploy, "held": UNKNOWN}, "web-3/4711 deploy"),
            ({"name": b"10.0.0.3:41000", "held": 45000}, "10.0.0.3:41000 for 45 s"),
            ({"held": 45000, "waiters": 2}, "another for 45 s, 2 others wait"),
            (
                {"name": deploy, "held": HOUR, "holders": 3, "limit": 3, "waiters": 1},
                "web-3/4711 deploy for 1 h and by 2 others, 1 more waits",
            ),
            (
                {"name": deploy, "held": HOUR, "holders": 2, "limit": 65535, "waiters": 7},
                "web-3/4711 deploy for 1 h and by 1 other, 7 more wait",
            ),
        ):  # fmt: skip
            with self.subTest(said):
                self.assertEqual(self.refused(held(**answer)), "loquet: 'nightly' is held by %s\n" % said)

    def test_after_a_wait(self):
        said = self.refused(held(name=b"h me", held=HOUR), "--wait", "0.2")
        self.assertEqual(said, "loquet: 'nightly' did not become free within 0.2 s: it is held by me for 1 h\n")

    def test_names_do_not_reach_the_terminal(self):
        said = self.refused(held(name="h \u202eevil\x1b[31m é".encode()))
        self.assertIn("\\u202eevil\\x1b[31m é", said)

    def test_more_with_verbose(self):
        name = b"10.0.0.3:41000 web-3/4711 deploy"
        first, second = self.refused(held(name=name, left=25000, holders=2, limit=3), "--verbose").splitlines()
        self.assertIn("is held by web-3/4711 deploy", first)
        for said in ("10.0.0.3:41000", "web-3/4711 deploy", "25 s", "holders: 2 of at most 3"):
            self.assertIn(said, second)

    def test_quiet(self):
        """For cron, which mails whatever is printed. Other trouble is told all the same."""
        script = held(name=b"h me")
        self.assertEqual(self.refused(script, "--quiet"), "")
        self.assertEqual(self.refused(script, "--quiet", "--wait", "0.2"), "")
        with FakeServer(script) as server:
            self.assertEqual(self.loquet("run", "--quiet", "k", "--endpoints", server.endpoint, "true"), (75, "", ""))
            self.assertEqual(self.ask("acquire", "--quiet", "k", "--endpoints", server.endpoint, code=75)["holders"], 1)
        self.assertSays(self.loquet("run", "--quiet", "k", "--endpoints", "127.0.0.1:1", "true"), 69, "127.0.0.1:1")

    def test_json(self):
        script = held(name=b"10.0.0.3:41000 web-3/4711 deploy", held=12 * MINUTE, left=25000, waiters=2)
        for words in (("acquire", "k"), ("run", "k", "true")):
            with FakeServer(script) as server:
                answer = self.ask(words[0], "--endpoints", server.endpoint, *words[1:], code=75)
            self.assertIn("12 min", answer["message"])
            self.assertEqual((answer["result"], answer["holders"], answer["limit"], answer["waiters"]), ("timeout", 1, 1, 2))
            self.assertEqual(
                answer["holder"],
                {"name": "web-3/4711 deploy", "address": "10.0.0.3:41000", "held_ms": 12 * MINUTE, "held_for": "12 min",
                 "left_ms": 25000},
            )  # fmt: skip

    def test_servers_that_do_not_tell(self):
        """A server that refuses, one that keeps silent, and one where it just became free."""

        def silent(peer):
            peer.answer("T", peer.request())
            peer.idle()

        def refuses(peer):
            peer.answer("T", peer.request())
            peer.refuse(peer.request(), frames.NO_RIGHT)
            peer.idle()

        def leaves(peer):
            peer.answer("T", peer.request())
            peer.request()

        today = "loquet: 'nightly' is held by another client. Use --wait TIME to wait for it\n"
        for script in (refuses, silent, leaves, held(holders=0)):
            with self.subTest(script.__name__):
                began = time.monotonic()
                self.assertEqual(self.refused(script), today)
                self.assertLess(time.monotonic() - began, 1.25)


class Who(CliCase):
    serverless = True

    def who(self, script, code=0, ask=False):
        with FakeServer(script) as server:
            if ask:
                return self.ask("who", "k", "--endpoints", server.endpoint, code=code)
            outcome = self.loquet("who", "k", "--endpoints", server.endpoint)
        self.assertEqual(outcome[0], code, outcome)
        return outcome[1] + outcome[2]

    @staticmethod
    def three(peer):
        """Three hold it: one with a name, one without, and one of whom nothing is known."""
        while (request := peer.request()) is not None:
            index = request.number
            name = (b"10.0.0.3:1 web-3/4711 deploy", b"10.0.0.4:1", b"")[index]
            time_held = (2 * HOUR, 45000, UNKNOWN)[index]
            peer.tell(request, name, time_held, 25000, holders=3, limit=5, waiters=2)

    def test_table(self):
        self.assertEqual(
            self.who(self.three),
            "HOLDER             ADDRESS     HELD FOR  LEASE LEFT\n"
            "web-3/4711 deploy  10.0.0.3:1       2 h        25 s\n"
            "?                  10.0.0.4:1      45 s        25 s\n"
            "?                  ?                  ?        25 s\n"
            "2 wait\n",
        )

    def test_json(self):
        answer = self.who(self.three, ask=True)
        self.assertEqual((answer["result"], answer["key"], answer["holders"]), ("held", "k", 3))
        self.assertEqual((answer["limit"], answer["waiters"]), (5, 2))
        self.assertEqual(
            answer["held_by"],
            [
                {"name": "web-3/4711 deploy", "address": "10.0.0.3:1", "held_ms": 2 * HOUR, "held_for": "2 h", "left_ms": 25000},
                {"address": "10.0.0.4:1", "held_ms": 45000, "held_for": "45 s", "left_ms": 25000},
                {"left_ms": 25000},
            ],
        )  # fmt: skip

    def test_many(self):
        said = self.who(held(name=b"h me", holders=65535, limit=65535))
        self.assertEqual(said.count("me "), 20)
        self.assertTrue(said.endswith("and 65515 more\n"), said)

    def test_nobody(self):
        self.assertEqual(self.who(held(holders=0), 76), "loquet: 'k' is not held\n")
        self.assertEqual(self.who(held(holders=0), 76, ask=True)["result"], "free")
