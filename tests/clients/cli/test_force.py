"""Tests `loquet force-release` against fake servers."""

import re
import socket

from tests.clients.cli.fake_locks_api import EVIL, FakeNodeCase, holder, waiter
from tests.clients.cli.pty_runner import Console

RELEASE = "/v1/lock/release"


class Force(FakeNodeCase):
    def setUp(self):
        super().setUp()
        (self.node,) = self.start_fakes("leader")
        self.node.locks["k"] = ([holder(7)], [waiter(1, name=EVIL)])

    def asking(self):
        console = Console(self, "force-release", "k")
        console.until_printed("[y/N]")
        return console

    def test_request_includes_operator_and_reason(self):
        answer = self.ask("force-release", "k", "--yes", "--reason", 'it "hangs"')
        self.assertEqual((answer["result"], answer["token"], answer["holder"]["held_ms"]), ("released", 7, 720_000))
        (post,) = self.node.asked(RELEASE)
        self.assertRegex(post.pop("by"), r"^\S+@%s$" % re.escape(socket.gethostname()))
        self.assertEqual(post, {"key": "k", "token": "7", "reason": 'it "hangs"'})

    def test_prompts_for_confirmation(self):
        for keys, code in (("\n", 78), ("no\n", 78), ("yes but\n", 78), ("\x04", 78), (" Yes \n", 0)):
            console = self.asking()
            self.assertRegex(console.text(), r"deploy \(10.0.0.3\) +7 +12 min")
            self.assertIn("next is a\\x1b", console.text())
            console.type(keys)
            self.assertEqual((console.end(), len(self.node.asked(RELEASE))), (code, int(code == 0)), keys)

    def test_a_newer_grant_stays(self):
        console = self.asking()
        self.node.locks["k"] = ([holder(8)], [])
        console.type("y\n")
        self.assertEqual(console.end(), 76)
        console.until_printed("loquet why k 7")
        self.assertEqual([post["token"] for post in self.node.asked(RELEASE)], ["7"])

    def test_cases_that_send_no_release_request(self):
        self.assertSays(self.loquet("force-release", "k"), 64, "--yes", "deploy", "token 7")
        self.assertSays(self.loquet("force-release", "-y", "free"), 76, "is not held")
        self.assertSays(self.loquet("force-release", "-y", "k", 6), 76, "token 6 does not hold")
        self.node.locks["k"][0].append(holder(8888))
        self.assertSays(self.loquet("force-release", "-y", "k"), 64, "2 holders", "8888")
        self.assertEqual(self.node.asked(RELEASE), [])
        self.assertEqual(self.ask("force-release", "-y", "k", 8888)["token"], 8888)

    def test_a_grant_that_the_node_has_yet_to_apply_is_not_called_missing(self):
        status = (200, {"log": {"last_index": self.node.as_of["index"] + 1}})
        self.node.routes["/v1/status"] = lambda query: status
        self.assertSays(self.loquet("force-release", "-y", "new", timeout=30), 69, "has yet to apply")
        self.node.requests.clear()
        runs = [self.start("force-release", "-y", *words) for words in (("new",), ("new", 9), ("free",))]
        self.until(lambda: len(self.node.asked("/v1/status")) == len(runs), "each has missed its grant")
        self.node.locks["new"] = ([holder(9)], [])
        self.assertEqual([run.end()[0] for run in runs[:2]], [0, 0])
        self.node.as_of["index"] += 1
        self.assertEqual(runs[2].end()[0], 76)

    def test_mismatched_server_is_refused_before_the_prompt(self):
        (other,) = self.start_fakes("single")
        console = Console(self, "force-release", "k", "--admin", self.node.admin)
        self.assertEqual(console.end(), 78)
        console.until_printed(other.endpoint)
        other.ports[1].RequestHandlerClass = lambda *unused: None
        self.assertSays(self.loquet("force-release", "-y", "k", "--admin", self.node.admin), 69, "no server responds")
        self.assertEqual({path for path, _ in self.node.requests}, {"/v1/ping"})

    def test_our_server_may_be_the_slowest_endpoint(self):
        self.start_fakes("follower")
        self.environment["LOQUET_ENDPOINTS"] += "," + self.node.endpoint
        self.node.thawed.clear()
        run = self.start("force-release", "-y", "k", "--admin", self.node.admin)
        self.until(lambda: self.node.requests, "it looks for its mark")
        self.node.thawed.set()
        self.assertEqual(run.end()[0], 0)

    def test_outcomes(self):
        for answer, code, said in (
            ((409, {"error": "level", "message": "-"}), 69, "loquet cluster raise"),
            ((403, {"error": "host", "message": "wrong host"}), 78, "wrong host"),
            ((504, {"error": "unknown", "message": "no decision"}), 70, "with the token 7"),
            (None, 70, "it is unknown"),
            ((503, b"a proxy"), 70, "it is unknown"),
            ((200, {"result": "released\0not"}), 70, "it is unknown"),
        ):
            self.node.requests.clear()
            self.node.routes[RELEASE] = lambda query: answer
            self.assertSays(self.loquet("force-release", "-y", "k"), code, said)
            self.assertEqual(len(self.node.asked(RELEASE)), 1)

    def test_retries_on_another_node_after_a_definite_failure(self):
        def unavailable(query):
            leader.cut_off()
            return 503, {"error": "unavailable", "message": "no leader"}

        leader, follower = self.start_fakes("leader", "follower")
        leader.locks.update(self.node.locks)
        leader.routes[RELEASE] = unavailable
        self.output("force-release", "-y", "k")
        self.assertEqual(len(follower.asked(RELEASE)), 1)

    def test_a_node_that_is_not_ready_is_not_trusted(self):
        self.node.cut_off()
        self.assertSays(self.loquet("force-release", "-y", "free", timeout=30), 69, "nothing was released", "not ready")
