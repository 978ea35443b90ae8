"""Signals in each phase of `loquet run`: waiting, just granted, running, ending; and those to other processes of it."""

import os
import signal
import subprocess
import threading
import time
import unittest

from tests.clients.cli.clicase import KILL, PATIENCE, SLACK, TERM, CliCase, boottime, children, members, name_of, program
from tests.support.lqports import free_endpoint
from tests.support.lqprocess import state_of
from tests.support.lqscripted import FakeServer

ENDING = ("TERM", "INT", "HUP", "QUIT", "USR1", "USR2")
ODD = ("ALRM", "VTALRM", "PROF", "POLL", "PWR", "XCPU", str(signal.SIGRTMIN + 3))  # end a process that does not handle them


def number(name):
    return int(name) if name.isdigit() else getattr(signal, "SIG" + name)


class Waiting(CliCase):
    def test_every_signal_ends_it_and_leaves_the_queue(self):
        connection, token = self.take("k")
        marker = os.path.join(self.folder, "marker")
        for words in (("run", "k", "--wait", 60, "--", "touch", marker), ("acquire", "k", "--wait", 60)):
            for name in ENDING + ODD if words[0] == "run" else ("TERM", "INT"):
                with self.subTest(words[0], signal=name):
                    run = self.start(*words)
                    self.until_waiting(run)
                    run.send_signal(number(name))
                    began = time.monotonic()
                    self.assertSays(run.end(), 128 + number(name), "signal " + name, "'k'")
                    self.assertLess(time.monotonic() - began, SLACK)
        connection.release(b"k", token)
        self.assertFalse(self.is_held("k"))
        self.assertFalse(os.path.exists(marker))

    def test_the_wait_is_cancelled_with_c(self):
        def script(peer):
            acquire = peer.request()
            peer.answer("T", acquire.but(op=peer.request().op))
            peer.idle()

        with FakeServer(script) as server:
            run = self.start("run", "k", "--wait", 60, "--endpoints", server.endpoint, "true")
            self.until(lambda: server.heard, "it has asked")
            run.terminate()
            self.assertEqual(run.end()[0], 143)
        self.assertEqual(server.ops(), "QC")

    def test_grant_that_crosses_the_signal_is_given_back(self):
        def script(peer):
            request = peer.request()
            if request.op == "Q":
                peer.request()
                peer.grant(request)
            else:
                peer.answer("R", request)
            peer.idle()

        marker = os.path.join(self.folder, "marker")
        with FakeServer(script) as server:
            run = self.start("run", "k", "--wait", 60, "--endpoints", server.endpoint, "touch", marker)
            self.until(lambda: server.heard, "it has asked")
            run.terminate()
            self.assertEqual(run.end()[0], 143)
        self.assertEqual(server.ops(), "QCR")
        self.assertFalse(os.path.exists(marker))

    def test_server_that_does_not_listen_cannot_hold_it_up(self):
        with FakeServer(lambda peer: peer.idle()) as server:
            for again in (1, 2):  # nor does a second signal
                run = self.start("run", "k", "--wait", 60, "--endpoints", server.endpoint, "true")
                self.until(lambda n=again: server.ops().count("Q") == n, "it has asked")
                began = time.monotonic()
                run.send_signal(TERM)
                if again == 2:
                    self.until(lambda: server.ops().count("C") == 2, "it cancels")
                    run.send_signal(TERM)
                self.assertEqual(run.end()[0], 143)
                self.assertLess(time.monotonic() - began, 1.25 + SLACK)

    def test_more_signals_do_not_skip_the_release(self):
        """The server grants after C, when impatient people have signalled again and again."""
        for words in (("run", "k", "--wait", 60), ("acquire", "k", "--wait", 60)):
            with self.subTest(words[0]):
                signalled = threading.Event()

                def script(peer, signalled=signalled):
                    request = peer.request()
                    if request.op == "Q":
                        peer.request()
                        signalled.wait(PATIENCE)
                        peer.grant(request)
                    else:
                        peer.answer("R", request)
                    peer.idle()

                with FakeServer(script) as server:
                    run = self.start(*words, "--endpoints", server.endpoint, *(["true"] if words[0] == "run" else []))
                    self.until(lambda server=server: server.heard, "it has asked")
                    run.terminate()
                    self.until(lambda server=server: server.ops() == "QC", "it cancels")
                    for name in ENDING + ODD + ("PIPE", "XFSZ"):
                        run.send_signal(number(name))
                    signalled.set()
                    self.assertEqual(run.end()[0], 143)
                self.assertEqual(server.ops(), "QCR")

    def test_grant_that_is_long_on_its_way_is_given_back(self):
        """As over a satellite, or from a cluster whose commits are slow."""

        def script(peer):
            request = peer.request()
            if request.op == "Q":
                peer.request()
                time.sleep(0.8)
                peer.grant(request)
            else:
                peer.answer("R", request)
            peer.idle()

        with FakeServer(script) as server:
            run = self.start("run", "k", "--wait", 60, "--endpoints", server.endpoint, "true")
            self.until(lambda: server.heard, "it has asked")
            run.terminate()
            self.assertEqual(run.end()[0], 143)
        self.assertEqual(server.ops(), "QCR")

    def test_no_server_to_wait_for(self):
        endpoint = free_endpoint()
        run = self.start("run", "k", "--verbose", "--wait", 60, "--endpoints", endpoint, "true")
        self.assertIn("retrying", run.stderr.readline())
        run.send_signal(signal.SIGINT)
        self.assertEqual(run.end()[0], 130)

    def test_ignored_signals_stay_ignored(self):
        connection, token = self.take("k")
        run = self.start("run", "k", "--wait", 60, "--", "sh", "-c", "kill -HUP $$; exit 7",
                         preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))  # fmt: skip
        self.until_waiting(run)
        run.send_signal(signal.SIGHUP)
        time.sleep(0.1)
        self.assertIsNone(run.poll())
        connection.release(b"k", token)
        self.assertEqual(run.end(), (7, "", ""))

    def test_signals_beside_the_grant(self):
        """Up to three of them around the release of the former holder, again and again: either the command never starts
        or it gets a signal, and the lock is free afterwards."""
        names = ENDING + ODD
        for i in range(18):
            first, *others = (names[(i + j * 5) % len(names)] for j in range(1 + i % 3))
            connection, token = self.take("k")
            run = self.start("run", "k", "--wait", 60, "--", "sleep", "60")
            self.until_waiting(run)
            if i % 2:
                run.send_signal(number(first))
            connection.release(b"k", token)
            time.sleep(i % 6 * 0.0004)
            for name in others if i % 2 else [first, *others]:
                run.send_signal(number(name))
            with self.subTest(first=first, others=others):
                self.assertIn(run.end()[0], [128 + number(name) for name in (first, *others)])
                self.assertFalse(self.is_held("k"))
            connection.close()


class Stuck(CliCase):
    """Nobody reads the output of loquet, or a server does not confirm the release: signals end these waits, too."""

    def full_pipe(self):
        """The writing end of a full pipe."""
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        os.set_blocking(writer, False)
        with self.assertRaises(BlockingIOError):
            while True:
                os.write(writer, bytes(4096))
        os.set_blocking(writer, True)
        return writer

    def test_token_that_nobody_takes(self):
        run = self.start("acquire", "k", "--wait", 5, stdout=self.full_pipe())
        self.until(lambda: self.is_held("k"), "it has the lock")
        self.assertIsNone(run.poll())
        run.terminate()
        self.assertEqual(run.wait(PATIENCE), 143)
        self.assertFalse(self.is_held("k"))

    def test_last_words_that_nobody_takes(self):
        run = self.start("--json", "run", "k", "--", *self.holder(), stderr=self.full_pipe())
        (pid,) = self.held_by()
        os.kill(pid, KILL)
        self.until(lambda: not children(run.pid), "all is over but for the report")
        run.terminate()
        self.assertEqual(run.wait(PATIENCE), 137)

    def test_release_that_nobody_confirms(self):
        run = self.start("run", "k", "--", *self.holder())
        (pid,) = self.held_by()
        self.server.freeze()
        os.kill(pid, KILL)
        self.until(lambda: state_of(pid) is None, "the command is gone")
        run.terminate()
        self.assertLess(self.until(lambda: run.poll() is not None, "it has ended"), 0.5 + SLACK)
        self.assertSays(run.end(), 137, "not confirmed")
        self.server.thaw()


class FirstProcess(CliCase):
    """In a container, where signals have no effect by default."""

    @unittest.skipIf(subprocess.run(["unshare", "-rpf", "true"], capture_output=True).returncode, "no namespaces here")
    def test_signals_end_it(self):
        _, token = self.take("k")
        self.server.freeze()
        for words in (("ping",), ("release", "k", token), ("run", "k", "true")):
            with self.subTest(words[0]):
                run = self.start("-rpf", program(), *words, executable="unshare")
                self.until(lambda run=run: [name_of(pid) for pid in children(run.pid)] == ["loquet"], "it runs")
                (first,) = children(run.pid)
                self.until(lambda first=first: self.is_connected(first), "it has asked")
                os.kill(first, TERM)
                self.assertLess(self.until(lambda run=run: run.poll() is not None, "it ends"), 1.25 + SLACK)
                self.assertEqual(run.returncode, 143)
        self.server.thaw()


class Running(CliCase):
    def test_signals_are_passed_on_to_the_group(self):
        run = self.start("run", "k", "--", *self.holder("notes", count=2))
        self.held_by(2)
        for name in ENDING + ("CONT",):
            before = len(self.noted())
            run.send_signal(number(name))
            self.until(lambda n=before: len(self.noted()) == n + 2, name + " has come to both")
            self.assertEqual(self.noted()[before:], [name, name])
        self.assertIsNone(run.poll())
        self.assertTrue(self.is_held("k"))

    def test_stop_and_continue(self):
        run = self.start("run", "--lease", 1, "k", "--", *self.holder(count=2))
        pids = self.held_by(2)
        run.send_signal(signal.SIGTSTP)
        self.until(lambda: all(state_of(pid) == "T" for pid in pids), "both are stopped")
        time.sleep(1.5)
        self.assertTrue(self.is_held("k"), "the lock of a stopped command stays held")
        run.send_signal(signal.SIGCONT)
        self.until(lambda: all(state_of(pid) != "T" for pid in pids), "both go on")
        run.terminate()
        self.assertEqual(run.end(), (143, "", ""))

    def test_command_that_lives_on_keeps_the_lock(self):
        run = self.start("run", "k", "--", *self.holder("stubborn"))
        self.held_by()
        run.terminate()
        time.sleep(0.3)
        self.assertIsNone(run.poll())
        self.assertTrue(self.is_held("k"))

    def test_stopped_loquet_goes_on_renewing(self):
        run = self.start("run", "--lease", 1, "k", "--", *self.holder())
        (pid,) = self.held_by()
        run.send_signal(signal.SIGSTOP)
        time.sleep(2)
        self.assertTrue(self.is_held("k"))
        os.kill(pid, TERM)
        self.until(lambda: not self.is_held("k"), "it is released")
        run.send_signal(signal.SIGCONT)
        self.assertEqual(run.end(), (143, "", ""))


class Killed(CliCase):
    """kill -9 of the processes that hold the lock."""

    def run_group(self, *words, count=3):
        run = self.start("run", "--lease", 20, "k", "--", *self.holder(*words, count=count))
        pids = self.held_by(count)
        group = os.getpgid(pids[0])
        self.assertEqual(members(group), pids)
        self.assertNotEqual(group, os.getpgid(run.pid))
        return run, group

    def test_loquet(self):
        run, group = self.run_group("stubborn")
        run.kill()
        took = self.until(lambda: not members(group), "the group is gone")
        self.assertLess(took, 0.5 + SLACK)
        self.until(lambda: not self.is_held("k"), "the keeper has released it")

    def test_loquet_and_all_of_its_group(self):
        run = self.start("run", "--lease", 20, "k", "--", *self.holder("stubborn", count=2), start_new_session=True)
        group = os.getpgid(self.held_by(2)[0])
        os.killpg(run.pid, KILL)
        self.until(lambda: not members(group), "the group is gone")
        self.until(lambda: not self.is_held("k"), "the keeper has released it")

    def test_keeper(self):
        run, group = self.run_group("stubborn")
        os.kill(run.keeper(), KILL)
        self.assertLess(self.until(lambda: not members(group), "the group is gone"), SLACK)
        self.assertSays(run.end(), 76, "supervisor process")
        self.assertFalse(self.is_held("k"))

    def test_both_at_once(self):
        """No process of loquet is left to end the group, but the kernel kills its leader."""
        run, group = self.run_group("stubborn", count=1)
        run.send_signal(signal.SIGSTOP)  # so that it has no time to act for the keeper
        for pid in (run.keeper(), run.pid):
            os.kill(pid, KILL)
        self.until(lambda: not members(group), "the leader is gone")

    def test_run_under_another_run(self):
        """Killed from outside, or by the loss of the outer lock: the inner command never outlives either."""
        inner = ["--", self.start("version").args[0], "run", "inner", "--", *self.holder("stubborn", count=2)]
        run = self.start("run", "--lease", 1, "outer", *inner)
        group = os.getpgid(self.held_by(2)[0])
        self.server.freeze()
        frozen = boottime()
        self.assertEqual(run.end()[0], 76)
        self.until(lambda: not members(group), "the inner group is gone")
        self.assertLess(max(self.beats().values()), frozen + 1.0)
        self.server.thaw()

    def test_loquet_while_the_server_is_frozen(self):
        run, group = self.run_group("stubborn")
        self.server.freeze()
        run.kill()
        self.until(lambda: not members(group), "the group is gone")
        self.server.thaw()
