"""Which processes of `loquet run` get a signal and how often, and the options that change this."""

import json
import os
import shlex
import signal
import subprocess
import time

from tests.clients.cli.clicase import KILL, SLACK, TERM, CliCase, boottime, children, program
from tests.clients.cli.systemd_host import SERVICE
from tests.support.lqports import free_endpoint
from tests.support.lqprocess import state_of


def descendants(pid):
    return [found for child in children(pid) for found in (child, *descendants(child))]


class ServiceCase(CliCase):
    def serve(self, *options, drain=0.3, wrapper="exec %s", **more):
        command = wrapper % shlex.join([str(SERVICE), str(drain), os.path.join(self.folder, "notes")])
        run = self.start("run", *options, "k", "--", "sh", "-c", command, **more)
        self.until(self.noted, "the service is up")
        return run


class Once(ServiceCase):
    def stop_all(self, order):
        run = self.serve()
        for pid in order([run.pid, *descendants(run.pid)]):
            os.kill(pid, TERM)
        self.assertEqual((run.end(), self.noted()), ((0, "", ""), ["up", "TERM", "drained"]))

    def test_signal_to_all_processes(self):
        self.stop_all(list)

    def test_signal_to_all_processes_in_reverse(self):
        self.stop_all(reversed)

    def test_signal_to_loquet_and_its_child(self):
        run = self.serve()
        for pid in (run.pid, run.keeper()):
            os.kill(pid, TERM)
        self.assertEqual((run.end(), self.noted()), ((0, "", ""), ["up", "TERM", "drained"]))

    def test_signal_to_all_processes_of_the_executable(self):
        run = self.serve()
        ours = [pid for pid in (run.pid, *descendants(run.pid)) if os.path.samefile("/proc/%d/exe" % pid, program())]
        subprocess.run(["kill", *map(str, ours)], check=True)
        self.assertEqual((run.end(), self.noted()), ((0, "", ""), ["up", "TERM", "drained"]))

    def test_second_signal_is_forwarded(self):
        run = self.serve(drain=1.5)
        run.terminate()
        self.until(lambda: "TERM" in self.noted(), "the first has arrived")
        run.terminate()
        self.assertEqual((run.end()[0], self.noted()), (0, ["up", "TERM", "TERM", "drained"]))

    def test_service_behind_a_start_script(self):
        run = self.serve(drain=1.5, wrapper="%s; true")
        run.terminate()
        self.assertEqual((run.end(), self.noted()), ((143, "", ""), ["up", "TERM", "drained"]))

    def test_service_in_its_own_session(self):
        """The forwarded TERM misses it, so it gets that of the leftovers."""
        run = self.serve(wrapper="setsid %s; true")
        run.terminate()
        self.assertSays(run.end(), 143, "sent TERM to service.py (PID ")
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])


class Grace(ServiceCase):
    def test_longer_than_the_default_and_the_lease(self):
        run = self.serve("--grace", "1 min", "--lease", 2, drain=6.5, wrapper="%s; true")
        run.terminate()
        self.assertEqual((run.end(20), self.noted()), ((143, "", ""), ["up", "TERM", "drained"]))

    def test_shorter(self):
        run = self.serve("--grace=200ms", drain=3, wrapper="%s; true")
        run.terminate()
        self.assertSays(run.end(), 143, "killed service.py (PID ", "0.2 s", "--grace")
        self.assertEqual(self.noted(), ["up", "TERM"])


class Forwarding(ServiceCase):
    def reload(self, *options):
        run = self.serve(*options, env={**self.environment, "SERVICE_JOB": "1"})
        run.send_signal(signal.SIGHUP)
        self.until(lambda: "HUP" in self.noted(), "it has reloaded")
        return run

    def test_to_the_group_names_what_it_kills(self):
        run = self.reload()
        self.assertRegex(run.stderr.readline(), r"signal HUP .* killed sleep \(PID \d+\)\. .*--forward-to command")
        run.terminate()
        self.assertEqual((run.end()[0], self.noted()), (0, ["up", "HUP", "TERM", "job-killed", "drained"]))

    def test_to_the_command(self):
        run = self.reload("--forward-to", " Command ")
        run.terminate()
        self.assertEqual((run.end(), self.noted()), ((0, "", ""), ["up", "HUP", "TERM", "drained"]))

    def test_job_control_still_reaches_the_group(self):
        run = self.start("run", "--forward-to=command", "k", "--", *self.holder(count=2))
        pids = self.held_by(2)
        run.send_signal(signal.SIGTSTP)
        self.until(lambda: all(state_of(pid) == "T" for pid in pids), "both are stopped")


class Daemons(ServiceCase):
    def test_their_names_are_text(self):
        name = os.path.join(self.folder, "a\x1b[2J\n) b")
        os.symlink("/bin/sleep", name)
        command = ("k", "--", "sh", "-c", 'for i in 1 2 3 4 5 6 7; do setsid "$0" 60 & done; exit 3', name)
        outcome = self.loquet("run", "--quiet", *command)
        self.assertSays(outcome, 3, r"sent TERM to a\x1b[2J", "and 2 more")
        self.assertEqual(outcome[2].count("\n"), 1)
        (signaled,) = json.loads(self.loquet("run", "--json", *command)[2])["signaled"]
        self.assertEqual((signaled["signal"], signaled["count"]), ("TERM", 7))
        self.assertEqual([process["name"] for process in signaled["processes"]], [os.path.basename(name)] * 5)

    def test_left_alone(self):
        for words in (("leave",), ("leave", "away")):
            run = self.start("run", "--leave-daemons", "k", "--", *self.holder(*words, count=2), stdout=None, stderr=None)
            self.assertEqual(run.end()[0], 5)
            self.assertFalse(self.is_held("k"))
        self.held_by(2)
        later = boottime() + 1.2
        self.until(lambda: min(self.beats().values()) > later, "both outlive the time for TERM")

    def test_a_stopped_service_is_no_daemon(self):
        run = self.serve("--leave-daemons", drain=0.5, wrapper="trap exit TERM; %s & wait")
        run.terminate()
        self.until(lambda: not self.is_held("k"), "it is released")
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])

    def test_a_start_script_exits_before_loquet_has_forwarded_the_stop(self):
        """The service drains for longer than leftovers have until their TERM."""
        run = self.serve("--leave-daemons", drain=1.5, wrapper="trap 'exit 0' TERM; %s & wait")
        run.send_signal(signal.SIGSTOP)
        for pid in (run.pid, *descendants(run.pid)):
            os.kill(pid, TERM)
        self.until(lambda: not self.is_held("k"), "it is released")
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])

    def test_a_signal_to_the_helpers_from_a_stranger_spares_no_leftover(self):
        run = self.serve(wrapper="trap 'exit 0' TERM; %s & wait")
        subprocess.run(["kill", *map(str, (run.keeper(), *children(run.keeper())))], check=True)
        self.assertSays(run.end(), 0, "sent TERM to service.py (PID ")
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])


class LostLock(CliCase):
    """No option lets a process outlive the lease."""

    OPTIONS = ("--forward-to=command", "--grace=1h", "--leave-daemons")

    def lose(self, run):
        self.server.freeze()
        frozen = boottime()
        self.assertSays(run.end(), 76, "'k' was lost")
        time.sleep(0.05)
        self.assertLess(max(self.beats().values()), frozen + 2)
        self.assertFalse([pid for pid in self.beats() if state_of(pid)])

    def test_while_the_command_runs(self):
        run = self.start("run", *self.OPTIONS, "--lease", 2, "k", "--", *self.holder("away", "stubborn", count=3))
        self.held_by(3)
        self.lose(run)

    def test_when_the_command_exits_on_term(self):
        daemon = shlex.join(self.holder("stubborn"))
        run = self.start("run", *self.OPTIONS, "--lease", 2, "k", "-c", f"trap 'exit 0' TERM; setsid {daemon} & wait")
        self.held_by()
        self.lose(run)

    def start_grace_period(self, lease):
        run = self.start("run", "--grace=1h", "--lease", lease, "k", "--", *self.holder("leave", "notes", count=2))
        self.until(lambda: "TERM" in self.noted(), "the grace period has begun")
        return run

    def test_during_the_grace_period(self):
        self.lose(self.start_grace_period(2))

    def test_loquet_is_killed_during_the_grace_period(self):
        self.start_grace_period(30).send_signal(KILL)
        self.assertLess(self.until(lambda: not self.is_held("k"), "it is released"), 0.5 + SLACK)
        self.assertFalse([pid for pid in self.beats() if state_of(pid)])


class Options(CliCase):
    def test_conflict_exit_code_is_only_for_a_held_lock(self):
        self.assertEqual(self.loquet("run", "-E", 0, "k", "-c", "exit 3")[0], 3)
        self.take("k")
        self.assertEqual(self.loquet("run", "--quiet", "-E", " 0 ", "k", "echo", "ran"), (0, "", ""))
        self.assertEqual(self.ask("run", "-E=9", "k", "true", code=9)["exit"], 9)
        self.server.kill()
        self.assertSays(self.loquet("run", "-E0", "k", "true"), 69)

    def test_the_spellings_of_flock(self):
        self.output("acquire", "-sn", "k")
        for options, code in (("-x", 75), ("-e", 75), ("--exclusive", 75), ("-sx", 75), ("-xs", 0), ("-nso", 0), ("-xnE9", 9),
                              ("-nE 9", 9), ("-w 60 -xn", 75), ("-w 60 -nx", 75), ("-w 60 --nb", 75), ("-w 60 --nonblock", 75)):
            self.assertEqual(self.loquet("run", *options.split(), "k", "-c", "true")[0], code, options)
        for options in ("-xw.1", "-xw 0.1", "--timeout 0.1", "--timeout=0.1"):
            self.assertIn("did not become free", self.ask("run", *options.split(), "k", "true", code=75)["message"])
        for line, said in (("run -u", "loquet release"), ("run -Fn", "renew the lease"), ("run --no-fork", "renew the lease"),
                           ("run -xq", "'-xq': see the list"), ("run -shared", "'--shared'?"), ("run -x --limit 2", "one holder"),
                           ("member --nonblock", "not supported"), ("acquire -on", "'-o': not supported")):
            self.assertSays(self.loquet(*line.split(), "k", "true"), 64, said)

    def test_later_options_belong_to_the_command(self):
        self.assertEqual(self.output("run", "k", "echo", "-c", "-E", 1), "-c -E 1\n")
        self.assertEqual(json.loads(self.loquet("run", "-c", "exit 2", "-E", 0, "k", "--json")[2])["status"], 2)

    def test_mistakes_name_their_cause(self):
        for words, cause in (
            (("k", "-c", "echo", "hello"), "put it in quotes"),
            (("-c", "true"), "the key is missing"),
            (("k", "-c", " "), "expected a shell command"),
            (("k", "-c", "--quiet"), "requires a value"),
            (("k", "-c", "a", "-c", "b"), "only one"),
            (("-E", 256, "k", "true"), "0 to 255"),
            (("-E", "k", "true"), "0 to 255"),
            (("--grace", "soon", "k", "true"), "a duration"),
            (("--grace", "forever", "k", "true"), "one day"),
            (("--forward-to", "all", "k", "true"), "group or command"),
        ):
            with self.subTest(words):
                self.assertSays(self.loquet("run", *words), 64, cause)
        self.assertSays(self.loquet("acquire", "-E", 0, "k"), 64, "not supported")
        self.assertSays(self.loquet("member", "remove", 1, "-n", "--admin", free_endpoint()), 64, "not supported")
