"""`loquet run` through an outage of the only server, which keeps its locks."""

import os
import socket
import time

from tests.clients.cli.clicase import KILL, TERM, CliCase, boottime
from tests.support.lqadmin import Single
from tests.support.lqports import free_endpoint
from tests.support.lqprocess import state_of
from tests.support.lqscripted import FakeServer


class Reboot(CliCase):
    serverless = True

    def setUp(self):
        super().setUp()
        self.endpoint = self.environment["LOQUET_ENDPOINTS"] = free_endpoint()
        self.boot()

    def boot(self):
        self.server = self.enterContext(Single("--durable", "--data-dir", self.folder + "/data", listen=self.endpoint))
        self.environment["LOQUET_ADMIN"] = self.server.admin_text()
        self.output("run", "--wait=10", "ready", "true")

    def holding(self, key):
        return self.server.see("lock", key=key)["holding"]

    def until_renewed(self, key):
        since = self.holding(key)[0]["held_ms"]
        self.until(lambda: any(each["renewed_ago_ms"] is not None and each["held_ms"] - each["renewed_ago_ms"] > since
                               for each in self.holding(key)), key + " is renewed")

    def end_in_outage(self, *options, **kwargs):
        """Returns a run whose command has ended while the server is down."""
        run = self.start("run", *options, "k", *self.holder(), cwd=self.folder, **kwargs)
        (pid,) = self.held_by()
        self.server.kill()
        os.kill(pid, KILL)
        self.until(lambda: state_of(pid) is None, "the command is gone")
        return run

    def test_a_release_is_finished_after_the_exit(self):
        run = self.end_in_outage("--lease=10m", "--also=other")
        self.assertSays(run.end(), 137, "is not confirmed", "background process")
        self.boot()
        self.until(lambda: not self.keepers(), "it has finished")
        self.assertEqual(self.holding("k") + self.holding("other"), [])
        self.assertRegex(self.output("why", "k"), "released 'k' .* after holding it .*; node 1 restarted")

    def test_the_background_process_keeps_nothing_and_ends_on_term(self):
        with open(self.folder + "/inherited", "w") as file:
            run = self.end_in_outage("--lease=10m", pass_fds=[file.fileno()])
            run.terminate()
            run.end()
            (keeper,) = self.keepers()
            for fd in (0, 1, 2):
                self.assertEqual(os.readlink(f"/proc/{keeper}/fd/{fd}"), "/dev/null")
            self.assertFalse(os.path.isfile(f"/proc/{keeper}/fd/{file.fileno()}"))
        self.assertEqual((os.getsid(keeper), os.readlink(f"/proc/{keeper}/cwd")), (keeper, "/"))
        os.kill(keeper, TERM)
        self.until(lambda: not self.keepers(), "it has ended")

    def test_the_background_release_respects_the_minimum_hold(self):
        began = boottime()
        run = self.end_in_outage("--lease=10m", "--keep-at-least=3")
        run.terminate()
        run.end()
        self.boot()
        self.until(lambda: not self.holding("k"), "it is released")
        self.assertGreater(boottime() - began, 2.97)

    def test_a_short_lease_leaves_no_process(self):
        run = self.end_in_outage("--lease=1m")
        run.terminate()
        self.assertNotIn("background", run.end()[2])
        self.assertEqual(self.keepers(), [])

    def test_term_for_all_processes_leaves_none(self):
        run = self.end_in_outage("--lease=10m")
        os.kill(run.keeper(), TERM)
        run.terminate()
        self.assertNotIn("background", run.end()[2])
        self.assertEqual(self.keepers(), [])

    def test_a_command_that_continues_keeps_what_the_server_kept(self):
        run = self.start("run", "--on-lost=signal", "--lease=4", "--also=other", "k", *self.holder("notes"))
        (pid,) = self.held_by()
        self.server.kill()
        self.assertIn("was lost", run.stderr.readline())
        self.boot()
        self.until_renewed("k")
        self.server.force("k", self.holding("k")[0]["token"])
        for _ in range(2):
            self.until_renewed("other")
        os.kill(pid, KILL)
        self.assertEqual((run.end(), self.noted().count("TERM"), self.holding("other")), ((76, "", ""), 1, []))

    def test_why_names_the_restart(self):
        self.take("k", lease=2)
        self.server.kill()
        self.boot()
        self.output("run", "--wait=10", "k", "true")
        self.assertIn("its lease of 2 s expired; node 1 restarted during that lease", self.output("why", "k"))

    def test_an_age_that_lacks_the_downtime_is_a_lower_bound(self):
        self.take("held")
        self.take("k")
        self.server.force("k", self.holding("k")[0]["token"])
        self.assertNotIn("at least", self.output("why", "k") + self.output("show", "k") + self.output("locks"))
        self.server.kill()
        self.boot()
        self.assertRegex(self.output("why", "k"), r"\) at least [\d.]+ m?s ago because")
        self.assertRegex(self.output("show", "k"), r"at least [\d.]+ m?s +forced")
        self.assertRegex(self.output("locks"), r"held +at least ")


class Scripted(CliCase):
    serverless = True

    def serve(self):
        """Starts a server that belongs to `self.instance`, and is down while that is None."""
        self.instance, self.reached, self.heard = 1, set(), []

        def script(peer):
            if (instance := self.instance) is not None:
                peer.instance = instance
                self.reached.add(instance)
                self.peer = peer
                while (request := peer.request()) is not None and instance == self.instance:
                    self.heard.append((instance, request.op))
                    if request.op == "Q":
                        peer.grant(request)
                    else:
                        peer.confirm(request)

        self.environment["LOQUET_ENDPOINTS"] = self.enterContext(FakeServer(script)).endpoint

    def test_a_lost_lock_is_renewed_only_by_the_instance_that_granted_it(self):
        self.serve()
        run = self.start("run", "--on-lost=warn", "--lease=1", "k", *self.holder())
        self.held_by()
        self.instance = None
        self.assertIn("was lost", run.stderr.readline())
        self.instance, self.heard = 2, []
        self.until(lambda: 2 in self.reached, "it has connected")
        time.sleep(1.2)  # more than a lease, after which the core gives up
        self.assertEqual(self.heard, [])
        self.instance = 1
        self.peer.sock.shutdown(socket.SHUT_RDWR)
        self.until(lambda: (1, "X") in self.heard, "it renews")

    def test_a_slow_release_is_confirmed_even_after_the_lease(self):
        def script(peer):
            peer.grant(peer.request())
            while (request := peer.request()).op != "R":
                peer.confirm(request)
            time.sleep(1.5)
            peer.answer("R", request)

        with FakeServer(script) as server:
            self.output("run", "--lease=1", "--endpoints", server.endpoint, "k", "true")
