"""What a command leaves behind in sessions of its own; and locks that are not renewed, or whose loss spares the command."""

import json
import os
import socket
import subprocess
import time

from tests.clients.cli.clicase import KILL, CliCase, Run, boottime, children, name_of
from tests.support import lqprograms, lqsandbox
from tests.support.lqprocess import cpu_ticks, state_of
from tests.support.lqscripted import FakeServer, well_behaved

# Makes the keeper's non-blocking messages fail: the front never hears that the command was started, as when the keeper is
# killed right after its fork.
MUTE_KEEPER = lqsandbox.without("sendto:3=%d" % (socket.MSG_NOSIGNAL | socket.MSG_DONTWAIT), "EAGAIN")


class Away(CliCase):
    """Three processes: one is the command, two left its group, its session and their parents."""

    def start_away(self, *words, lease=1):
        run = self.start("run", "--lease", lease, "k", "--", *self.holder("away", "stubborn", *words, count=3))
        return run, self.held_by(2 if "leave" in words else 3)

    def assertGone(self, pids, moment):
        """None of the processes was alive after that."""
        late = {pid: when - moment for pid, when in self.beats().items() if when >= moment}
        self.assertEqual(late, {})
        self.until(lambda: not any(os.path.exists("/proc/%d" % pid) for pid in pids), "all are reaped")

    def test_they_are_ended_before_the_release(self):
        run, pids = self.start_away("leave", lease=2)
        self.assertSays(run.end(timeout=30), 5, "sent TERM to", "killed", *("PID %d" % pid for pid in pids))
        self.assertGone(pids, boottime())
        self.assertFalse(self.is_held("k"))

    def test_they_are_gone_before_the_lease_can_end(self):
        run, pids = self.start_away()
        self.server.freeze()
        frozen = boottime()
        self.assertSays(run.end(timeout=20), 76, "'k' was lost", "The command was terminated")
        self.assertGone(pids, frozen + 1.0)
        self.server.thaw()

    def test_loquet_is_killed(self):
        run, pids = self.start_away(lease=5)
        run.kill()
        self.until(lambda: not self.is_held("k"), "the keeper has released it")
        self.assertGone(pids, boottime())

    def test_the_keeper_is_killed(self):
        run, pids = self.start_away(lease=5)
        os.kill(run.keeper(), KILL)
        self.assertSays(run.end(), 76, "supervisor process (lq-keeper) was killed")
        self.assertGone(pids, boottime())
        self.assertFalse(self.is_held("k"))

    def test_the_keeper_is_killed_before_it_tells_of_the_command(self):
        run = self.start(
            "run", "--lease", 5, "k", "--", *self.holder("away", "stubborn", count=3), prefix=MUTE_KEEPER
        )
        pids = self.held_by(3)
        os.kill(run.keeper(), KILL)
        self.assertSays(run.end(), 76, "supervisor process (lq-keeper) was killed")
        self.assertGone(pids, boottime())
        self.assertFalse(self.is_held("k"))

    def test_the_witness_is_killed(self):
        run = self.start("run", "k", "--", *self.holder())
        (command,) = self.held_by()
        keeper = run.keeper()
        self.until(lambda: "lq-witness" in map(name_of, children(keeper)), "the witness has started")
        (witness,) = set(children(keeper)) - {command}
        os.kill(witness, KILL)
        self.until(lambda: state_of(witness) in ("Z", None), "the witness has exited")
        self.until(lambda: state_of(keeper) == "S", "the keeper sleeps, instead of polling a closed descriptor")
        self.assertTrue(self.is_held("k"))
        os.kill(command, KILL)
        run.end()
        self.assertFalse(self.is_held("k"))

    def test_a_process_whose_main_thread_has_ended(self):
        """The process looks like a zombie, but is none."""
        run, pids = self.start_away("leave", "headless", lease=2)
        self.assertSays(run.end(timeout=30), 5, "sent TERM to", "killed", *("PID %d" % pid for pid in pids))
        self.assertGone(pids, boottime())

    def test_children_that_loquet_had_before(self):
        """A script became loquet by exec: its earlier child processes do not belong to the command."""
        command = "sleep 60 >/dev/null 2>&1 & echo $!; exec $LOQUET run k -- sleep 60"
        environment = {**self.environment, "LOQUET": lqprograms.find("LOQUET")}
        run = Run(["sh", "-c", command], env=environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(self.clean_up, run)
        before = int(run.stdout.readline())
        self.addCleanup(os.kill, before, KILL)
        self.until(lambda: run.keeper() is not None and children(run.keeper()), "the command runs")
        os.kill(run.keeper(), KILL)
        self.assertSays(run.end(), 76, "supervisor process (lq-keeper) was killed")
        self.assertNotEqual(state_of(before), "Z")

    def test_they_may_end_by_themselves(self):
        began = time.monotonic()
        command = "setsid sh -c 'sleep 0.4; echo done' & exit 6"
        self.assertEqual(self.loquet("run", "k", "--", "sh", "-c", command), (6, "done\n", ""))
        self.assertGreaterEqual(time.monotonic() - began, 0.4)

    def test_nobody_else_is_hit(self):
        """A process beside loquet, in a session of its own as well."""
        bystander = self.start("run", "other", "--", *self.holder("stubborn"))
        (pid,) = self.held_by()
        run = self.start("run", "k", "--", "sh", "-c", "setsid sleep 60 & exit 3")
        self.assertSays(run.end(timeout=20), 3, "sent TERM to sleep")
        self.assertLess(boottime() - self.beats()[pid], 1)
        self.assertIsNone(bystander.poll())


class NotRenewed(CliCase):
    def test_done_within_its_lease(self):
        with FakeServer(well_behaved) as server:
            command = ("run", "--no-renew", "--lease", 2, "k", "--endpoints", server.endpoint, "--", "sleep", "1")
            self.assertEqual(self.loquet(*command), (0, "", ""))
        self.assertEqual(server.ops(), "QR")

    def test_ended_before_its_end(self):
        run = self.start("run", "--no-renew", "--lease", 3, "k", "--", *self.holder("stubborn"))
        self.held_by()
        granted = boottime()  # or a little before
        self.assertSays(run.end(), 76, "'k' was lost", "--no-renew", "The command was terminated")
        self.assertLess(max(self.beats().values()), granted + 3)


class Spared(CliCase):
    def lose(self, on_lost, *words):
        run = self.start("run", "--on-lost", on_lost, "--lease", 1, "k", "--", *self.holder(*words))
        (pid,) = self.held_by()
        self.server.kill()
        return run, pid

    def ends_late(self, run, pid):
        """It lives on for longer than the lease, until somebody ends it."""
        time.sleep(1.5)
        self.assertIsNone(run.poll())
        os.kill(pid, KILL)
        return run.end(timeout=20)

    def test_warn(self):
        run, pid = self.lose("warn", "notes")
        outcome = self.ends_late(run, pid)
        self.assertSays(outcome, 76, "'k' was lost", "keeps running")
        self.assertEqual(outcome[2].count("\n"), 1, outcome[2])
        self.assertEqual(self.noted(), [])

    def test_signal(self):
        run, pid = self.lose("signal", "notes")
        outcome = self.ends_late(run, pid)
        self.assertSays(outcome, 76, "'k' was lost", "was sent TERM")
        self.assertEqual(self.noted().count("TERM"), 1)

    def test_a_server_that_comes_back_too_late(self):
        """The server's late answer to a renewal changes nothing any more: one TERM, one line, and the keeper has
        nothing to do."""
        run = self.start("run", "--on-lost", "signal", "--lease", 3, "k", "--", *self.holder("notes"))
        (pid,) = self.held_by()
        keeper = run.keeper()
        self.server.freeze()
        self.until(lambda: "TERM" in self.noted(), "the lock is lost")
        self.server.thaw()
        began = cpu_ticks(keeper)
        time.sleep(1.5)
        self.assertLess(cpu_ticks(keeper) - began, 50, "of 10 ms")
        os.kill(pid, KILL)
        outcome = run.end(timeout=20)
        self.assertSays(outcome, 76, "'k' was lost", "was sent TERM")
        self.assertEqual((outcome[2].count("\n"), self.noted().count("TERM")), (1, 1))

    def test_refused_renewal(self):
        """The server says so, long before the end of the lease."""
        run = self.start("run", "--on-lost", "warn", "--lease", 3, "k", "--", "sh", "-c", "echo $LOQUET_TOKEN; sleep 2")
        self.connect().release(b"k", int(run.stdout.readline()))
        self.assertSays(run.end(), 76, "'k' was lost", "keeps running")

    def test_json(self):
        run = self.start("--json", "run", "--on-lost", "warn", "--lease", 1, "k", "--", *self.holder())
        (pid,) = self.held_by()
        self.server.kill()
        status, _, err = self.ends_late(run, pid)
        answer = json.loads(err)
        self.assertEqual((status, answer["result"]), (76, "lost"))
        self.assertIn("kept running", answer["message"])

    def test_wrong_word(self):
        self.assertSays(self.loquet("run", "--on-lost", "ignore", "k", "true"), 64, "kill, signal or warn")
