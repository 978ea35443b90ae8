"""The driver and the fenced store against a real server of one process, and the judge's verdict on what they saw; and that
verdict when something between them lies."""

import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from tests.support import lqserver
from tests.support.judge import judge
from tests.support.judge.case import Limits
from tests.support.judge.history import Recorder, load
from tests.support.judge.reserver import Reserver
from tests.support.lqadmin import Single
from tests.support.lqproxy import Proxy
from tests.support.lqseed import SEED
from tests.support.lqwait import wait_until

HERE = os.path.dirname(os.path.abspath(__file__))
SECONDS = 3
LIMITS = Limits(exact=False)  # one process: a release after the lease may get R


class DriverTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="lqjudge-"))
        self.server = self.enterContext(Single())

    def spawn(self, *command):
        process = subprocess.Popen(
            [sys.executable, "-B", *command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.addCleanup(self._end, process)
        return process

    @staticmethod
    def _end(process):
        if process.poll() is None:
            process.kill()
        process.wait()
        process.stdin.close()
        process.stdout.close()

    def path(self, name):
        return os.path.join(self.folder, name)

    def drive(self, *addresses, name="", seconds=SECONDS, more=()):
        """Starts a driver; its history is in the file driver-NAME."""
        command = [os.path.join(HERE, "driver.py"), "--out", self.path("driver-" + name), "--seconds", str(seconds)]
        command += ["--seed", str(SEED), "--name", name, *more]
        for number, address in enumerate(addresses, 1):
            command += ["--node", "%d=%s:%d" % (number, *address)]
        return self.spawn(*command)

    def finish(self, driver):
        """Waits for a driver's end; returns the numbers of requests and answers."""
        line = driver.stdout.readline()
        self.assertEqual(driver.wait(timeout=60), 0)
        return [int(number) for number in re.match(r"seed \d+: (\d+) requests, (\d+) answers", line).groups()]

    def judged(self, *names):
        return judge.judge(load([self.path(name) for name in names]), LIMITS)

    def test_a_good_server_passes(self):
        store = self.spawn(os.path.join(HERE, "store.py"), self.path("store"))
        port = store.stdout.readline().strip()
        drivers = [
            self.drive(self.server.address, self.server.address, name=name, more=("--store", port)) for name in "pq"
        ]
        for driver in drivers:
            asked, answered = self.finish(driver)
            self.assertGreater(asked, 1000)
            self.assertGreater(answered, 1000)
        store.stdin.close()
        self.assertEqual(store.wait(timeout=20), 0)
        self.server.stop()
        case = self.judged("driver-p", "driver-q", "store")
        self.assertEqual(case.violations, [])
        rules = {"tokens", "one holder", "certain leases", "store", "R and K", "fifo", "T", "late", "connections"}
        self.assertLessEqual(rules, set(case.checked))

    def test_several_holders(self):
        """Readers and writers, semaphores, times in milliseconds, and questions."""
        store = self.spawn(os.path.join(HERE, "store.py"), self.path("store"))
        port = store.stdout.readline().strip()
        self.finish(self.drive(self.server.address, seconds=SECONDS, more=("--store", port, "--mix", "reader=16,slots=12,hot=4")))
        store.stdin.close()
        self.assertEqual(store.wait(timeout=20), 0)
        self.server.stop()
        case = judge.judge(load([self.path("driver-"), self.path("store")]), LIMITS)
        self.assertEqual(case.violations, [])
        self.assertGreater(max(look.answer["holders"] for look in case.history.looks), 1)
        self.assertLessEqual({"W", "levels", "fifo", "T", "late", "store"}, set(case.checked))

    def test_claims(self):
        """Clients give up attempts without any fault. A single grant that outlived its claim would block its key."""
        mix = "worker=4,sharedworker=4,fickle=12,hotclaimant=6,hot=4,observer=2,pooler=8,grower=8,resource=2"
        with open(self.path("operator"), "w", encoding="ascii") as file:
            reserver = Reserver(lambda: [self.server], Recorder(file).event, SEED)
            driver = self.drive(self.server.address, more=("--mix", mix))
            reserver.start()
            time.sleep(SECONDS)
            reserver.finish()
        self.finish(driver)
        self.server.stop()
        case = self.judged("driver-", "operator")
        self.assertEqual(case.violations, [])
        self.assertLessEqual({"superseded", "kept position", "key progress", "slots", "checks", "reservations"}, set(+case.checked))
        self.assertTrue(any(each.outcome == "Z" for each in case.history.abandons))
        self.assertTrue(any(each.outcome == "A" and each.attempt > 1 for each in case.history.acquires))

    def test_elections_over_both_protocols(self):
        server = self.enterContext(lqserver.Server("--http", "127.0.0.1:0"))
        http = server.wait_for_log(lambda pairs: pairs.get("msg") == "serving the HTTP lock API", 20)["address"]
        mix = "candidate=6,observer=3,httpcandidate=6,httpobserver=3,httphot=2"
        self.finish(self.drive(server.address, seconds=SECONDS, more=("--http", "1=" + http, "--mix", mix)))
        server.stop()
        case = self.judged("driver-")
        self.assertEqual(case.violations, [])
        rules = {"observed leader", "first event", "revisions", "equal revisions", "grant order", "convergence"}
        self.assertLessEqual(rules, set(+case.checked))
        seen = {(watch.conn.client.split("-")[0], event["name"].split()[-1].split("-")[0])
                for watch in case.history.watches for event in watch.events if "candidate" in event["name"]}
        self.assertEqual(len(seen), 4, "each kind of observer sees each kind of candidate")

    def test_rude_clients_and_those_that_sleep(self):
        """Crowds, clients that do not read, cut connections; and sleepers, whose late writes a store must refuse."""
        store = self.spawn(os.path.join(HERE, "store.py"), self.path("store"))
        port = store.stdout.readline().strip()
        mix = "crowd=3,stall=2,cut=8,sleeper=4,hot=4"
        self.finish(self.drive(self.server.address, seconds=2 * SECONDS, more=("--store", port, "--mix", mix)))
        store.stdin.close()
        self.assertEqual(store.wait(timeout=20), 0)
        self.server.stop()
        case = judge.judge(load([self.path("driver-"), self.path("store")]), LIMITS._replace(late_ms=5000))
        self.assertEqual(case.violations, [])
        ways = {(conn.close_event["why"], conn.shut is not None) for conn in case.history.connections.values()}
        self.assertLessEqual({("own", False), ("eof", True)}, ways)
        self.assertTrue(any("lost" in event for event in case.history.stores))
        self.assertGreaterEqual(sum(a.key.endswith("crowd") for a in case.history.acquires), 100)

    def test_the_command_gives_the_verdict(self):
        self.finish(self.drive(self.server.address, seconds=0.5))
        command = [sys.executable, "-B", os.path.join(HERE, "judge.py"), "--lazy", self.path("driver-")]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (0, "verdict: good"), done.stdout)
        with open(self.path("driver-"), "a", encoding="ascii") as file:
            file.write('{"t":99999999999999999,"e":"open","conn":"x","client":"x","node":1}\n')
            file.write('{"t":99999999999999999,"e":"recv","conn":"x","op":"A","key":"k","owner":1,"token":1}\n')
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 1)
        self.assertIn("verdict: BAD: answers (1)", done.stdout)
        with open(self.path("driver-"), "a", encoding="ascii") as file:
            file.write("what?\n")
        self.assertEqual(subprocess.run(command, capture_output=True, timeout=60).returncode, 2)

    def test_a_server_that_dies_is_seen(self):
        """Without a fault in the history that excuses it, and without its locks afterwards."""
        driver = self.drive(self.server.address, seconds=30)
        self.assertTrue(self.server.running())
        wait_for_growth(self.path("driver-"))
        self.server.send_signal(signal.SIGKILL)
        self.server.wait()
        driver.stdin.close()
        self.finish(driver)
        self.assertIn("connections", {violation.rule for violation in self.judged("driver-").violations})

    def test_two_servers_that_believe_to_be_one_are_seen(self):
        other = lqserver.Server()
        other.start()
        self.addCleanup(other.kill)
        self.finish(self.drive(self.server.address, other.address, seconds=1.5))
        rules = {violation.rule for violation in self.judged("driver-").violations}
        self.assertLessEqual({"one holder", "certain leases"}, rules)

    def test_a_liar_in_between_is_seen(self):
        """It turns every fiftieth R into N."""
        liar = self.enterContext(Liar(self.server.address))
        self.finish(self.drive(liar.address, seconds=1.5))
        self.assertGreater(liar.lies, 0)
        self.assertIn("N", {violation.rule for violation in self.judged("driver-").violations})


def wait_for_growth(path):
    """Until a history is written to."""
    wait_until("the driver writes", lambda: os.path.exists(path) and os.path.getsize(path) > 100_000)


class Liar(Proxy):
    """A relay that changes what the server says."""

    passes_half_close = True
    lies = _seen = 0

    def change(self, client, direction, data):
        """Only where a piece begins with an R: that is the beginning of a frame, as pieces are small."""
        if direction == "down" and data[:1] == b"R":
            self._seen += 1
            if self._seen % 50 == 0:
                self.lies += 1
                return b"N" + data[1:]
        return data
