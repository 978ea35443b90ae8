"""Tests --wait forever, and how soon `loquet run` notices a forced release."""

import pathlib

from tests.clients.cli.clicase import CliCase
from tests.clients.cli.test_observers import Lines
from tests.clients.cli.test_run_keys import KeysCase
from tests.clients.cli.test_tls import TlsCase
from tests.support import lqcluster, lqwire
from tests.support.lqadmin import Single
from tests.support.lqscripted import FakeServer

LEASE = "--lease=3m"  # the first renewal is due long after a test has given up


def until_watching(case, count=1):
    """Waits until the servers have that many watches."""
    case.until(lambda: sum(node["status"]["watches"]["active"] for node in case.ask("status")["nodes"]) == count, "it watches")


def assert_stops(case, run, *grant):
    case.held_by()
    case.output("force-release", "-y", *grant)
    case.assertSays(run.end(), 76, "no longer holds it", "The command was terminated")


class Forever(KeysCase):
    def test_retries_through_outages(self):
        self.take("a")
        run = self.start("run", "a", "--wait", " Forever\r", "--value=v", "--verbose", "echo", "elected")
        self.until_queued("a")
        self.server.kill()
        self.assertRegex(run.stderr.readline(), "; retrying$")
        self.addCleanup(Single(listen="%s:%d" % self.server.address).start().kill)
        self.assertEqual(run.end(), (0, "elected\n", ""))

    def test_reports_a_lasting_outage_without_verbose(self):
        self.server.kill()
        run = self.start("run", "a", "--wait=forever", "echo", "elected")
        self.assertRegex(run.stderr.readline(), "cannot queue for 'a': .*refused.*; retrying$")
        self.addCleanup(Single(listen="%s:%d" % self.server.address).start().kill)
        self.assertEqual(run.end(), (0, "elected\n", ""))

    def test_starts_again_after_losing_a_key_during_the_wait(self):
        connection, token = self.take("b")
        run = self.start("run", "a", "--also=b", "--wait=forever", "printenv", "LOQUET_TOKEN")
        self.until_queued("b")
        first = self.ask("force-release", "-y", "a")["token"]
        self.until(lambda: self.held() == "ab", "it has the key again")
        connection.release(b"b", token)
        status, out, _ = run.end()
        self.assertEqual(status, 0)
        self.assertGreater(int(out), first)

    def test_an_invalid_request_ends_it(self):
        self.assertSays(self.loquet("run", "a", "--wait=forever", "--lease=1d", "true"), 64, "max_lease")

    def test_retries_every_answer_with_a_new_owner(self):
        config = pathlib.Path(self.folder, "loquet.conf")
        config.write_text('wait = "forever";\n')
        answers = ["T", "B", "close"]

        def script(peer):
            while (request := peer.request()) is not None:
                if request.op != "Q" or not answers:
                    peer.confirm(request)
                elif (answer := answers.pop(0)) == "close":
                    return
                else:
                    peer.answer(answer, request)

        with FakeServer(script) as server:
            self.assertEqual(self.output("acquire", "k", "--config", config, "--endpoints", server.endpoint), "4711\n")
        acquires = [request for request in server.heard if request.op == "Q"]
        self.assertEqual(len({request.number for request in acquires}), 4)
        self.assertGreater(acquires[-1].wait, 0.95 * 86_400)


class EarlyNotice(KeysCase):
    def check(self, *options):
        run = self.start("run", "k", LEASE, *options, *self.holder())
        until_watching(self)
        assert_stops(self, run, "k")

    def test_exclusive(self):
        self.check()

    def test_keep_at_least(self):
        self.check("--keep-at-least=10m")

    def test_no_renew(self):
        run = self.start("run", "k", LEASE, "--no-renew", *self.holder())
        until_watching(self)
        self.assertLess(self.ask("who", "k")["held_by"][0]["left_ms"], 179_300, "the lease was not extended")
        assert_stops(self, run, "k")

    def test_only_the_released_holder_of_a_semaphore_stops(self):
        other = self.start("run", "k", LEASE, "--limit=2", "sh", "-c", "echo; exec sleep 60")
        other.stdout.readline()
        run = self.start("run", "k", LEASE, "--limit=2", *self.holder())
        until_watching(self, 2)
        assert_stops(self, run, "k", self.ask("show", "k")["holding"][1]["token"])
        other.terminate()
        self.assertEqual(other.end()[0], 143)

    def test_on_lost_signal(self):
        run = self.start("run", "k", LEASE, "--on-lost=signal", *self.holder("notes"))
        until_watching(self)
        self.held_by()
        self.force("k")
        self.until(lambda: "TERM" in self.noted(), "it gets TERM")
        self.assertIn("The command was sent TERM", run.stderr.readline())
        until_watching(self, 0)

    def test_a_release_before_the_watch_starts(self):
        assert_stops(self, self.start("run", "k", LEASE, *self.holder()), "k")


class RefusedCheck(CliCase):
    serverless = True

    def test_no_renew_checks_again_after_a_failover(self):
        def script(peer):
            while (request := peer.request()) is not None:
                if request.op == "Q":
                    peer.grant(request)
                elif request.op == "O":
                    peer.event(request)
                elif request.op == "X" and server.ops().count("X") == 1:
                    peer.refuse(request, lqwire.REASON_NO_LEADER)
                elif request.op != "U":
                    peer.answer("N", request)

        with FakeServer(script, sees_watches=True) as server:
            outcome = self.loquet("run", "k", "--endpoints", server.endpoint, LEASE, "--no-renew", "sleep", 60)
            self.assertSays(outcome, 76, "no longer holds it")
            self.assertLess(max(request.lease for request in server.heard if request.op == "X"), 179)


class WithTls(TlsCase):
    def test_early_notice_and_permissions(self):
        self.protect()
        worker = self.ca.client("worker").flags()
        self.assertDenied(worker, "lacks the right", (("watch", "k"), ("leader", "k"), ("run", "--wait=forever", "k", "true")))
        self.assertSays(self.loquet("run", *worker, "jobs/a", "--also=k", "true"), 79, "'k' was not acquired")
        run = self.start("run", *worker, "jobs/a", LEASE, "--name=n", *self.holder())
        self.environment.update(self.boss.environment())
        until_watching(self)
        line = Lines(self.start("watch", "jobs/a").stdout).next()
        self.assertEqual(line, "held holders=1 name=n address=worker remote_address=127.0.0.1")
        assert_stops(self, run, "jobs/a")


class Failover(CliCase):
    serverless = True

    def test_an_election_outlives_the_raft_leader(self):
        cluster = self.enterContext(lqcluster.Cluster())
        old = cluster.wait_for_leader()
        self.environment.update(LOQUET_ENDPOINTS=",".join("%s:%d" % node.address for node in cluster.running()),
                                LOQUET_ADMIN=",".join("%s:%d" % node.admin for node in cluster.followers()))
        out = Lines(self.start("watch", "k", "--json").stdout)
        self.assertEqual(out.json()["result"], "free")
        first = self.start("run", "k", LEASE, "--wait=forever", "--value=first", *self.holder())
        states = [out.json()]
        self.start("run", "k", LEASE, "--wait=forever", "--value=second", "sleep", 60)

        def both_watch():
            return sum(node.status()["watches"]["active"] for node in cluster.running()) == 2

        self.until(both_watch, "the observer and the holder watch")
        old.kill()
        cluster.wait_for_leader(other_than=old)
        self.until(both_watch, "they watch again")
        assert_stops(self, first, "k")
        while states[-1].get("holder", {}).get("value") != "second":
            states.append(out.json())
        self.assertEqual(states[0]["holder"]["value"], "first")
        revisions = [state["revision"] for state in states]
        self.assertEqual((revisions, any(state["reset"] for state in states)), (sorted(set(revisions)), False))
        self.assertEqual(self.output("leader", "k"), "second\n")
