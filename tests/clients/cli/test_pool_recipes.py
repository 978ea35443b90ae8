"""Runs the recipes of docs/pools.md."""

import os
import pathlib
import re
import signal
import time

from tests.clients.cli.clicase import ScriptCase, members
from tests.support.lqprograms import ROOT


def recipes(title, page="docs/pools.md"):
    section = (ROOT / page).read_text().partition("\n## %s\n" % title)[2].partition("\n## ")[0]
    return re.findall(r"^```sh\n(.*?)^```", section, re.M | re.S)


ONE_GPU, TWO_GPUS, WHO = recipes("GPUs on several machines")
(DEVICE,) = recipes("Test devices beside a shared daemon")
GROW, DRAIN = recipes("Change the list")
UNTIL_DONE = "until [ -e done ]; do sleep 0.05; done"


class Recipes(ScriptCase):
    def setUp(self):
        super().setUp()
        self.environment.update(PATH=self.folder + ":" + self.environment["PATH"], LOQUET_ADMIN=self.server.admin_text())
        self.script("hostname", 'echo "${TEST_HOST:-a}"')
        self.script("adb", "")
        self.script("train", 'echo "$(hostname) $CUDA_VISIBLE_DEVICES" >>running; ' + UNTIL_DONE)
        self.script("test-on", 'echo "$1"')
        self.file("running").touch()
        self.file("devices.txt").write_bytes(b"# lab 2\r\nemulator-5554\r\nphone B,usb")
        self.addCleanup(self.file("done").touch)

    def file(self, name):
        return pathlib.Path(self.folder, name)

    def running(self, n):
        self.until(lambda: self.file("running").read_text().count("\n") == n, "%d jobs have started" % n)
        return sorted(self.file("running").read_text().splitlines())

    def finish(self, jobs):
        self.file("done").touch()
        self.assertEqual([job.end()[0] for job in jobs], [0] * len(jobs))

    def test_gpus_on_two_machines(self):
        jobs = [self.shell("export TEST_HOST=%s; %s" % (host, ONE_GPU)) for host in "aab"]
        self.assertEqual(self.running(3), ["a 0", "a 1", "b 0"])
        jobs += [self.shell(TWO_GPUS) for _ in range(2)]
        self.assertIn("a 2,3", self.running(4))
        self.until(lambda: re.search(r" 2, 3\n1 waits\n$", self.shell(WHO).end()[1]), "who shows the items and the waiter")
        self.finish(jobs)

    def test_a_gpu_job_survives_eight_minutes_without_a_server(self):
        job = self.shell(ONE_GPU)
        self.running(1)
        (holder,) = self.ask("show", "gpus/a")["holding"]
        renewal_ms, termination_ms = 60_000, 11_000  # loquet help run, "Lock loss"
        self.assertGreater(holder["lease_ms"] - renewal_ms - termination_ms, 8 * 60_000)
        self.finish([job])

    def test_a_daemon_outlives_the_job_that_started_it(self):
        self.script("test-on", 'setsid sleep 60 >/dev/null 2>&1 & echo "$! $1"')
        status, out, err = self.shell(DEVICE).end()
        daemon, item = out.split()
        self.addCleanup(os.kill, int(daemon), signal.SIGKILL)
        self.assertEqual((status, item, err), (0, "emulator-5554", ""))
        self.until(lambda: members(int(daemon)) == [int(daemon)], "the daemon runs")

    def test_a_broken_device(self):
        reserve, unreserve = recipes("Take a broken device out of use")
        self.script("train", 'echo "$CUDA_VISIBLE_DEVICES"')
        self.assertEqual(self.shell(reserve).end()[0], 0)
        self.assertEqual(self.shell(ONE_GPU).end(), (0, "1\n", ""))
        self.assertIn("fan failed", self.shell("loquet locks").end()[1])
        self.assertEqual(self.shell(unreserve).end()[0], 0)
        self.assertEqual(self.shell(ONE_GPU).end(), (0, "0\n", ""))

    def test_a_broken_device_in_a_file(self):
        self.assertEqual(self.shell("loquet reserve devices/a --item emulator-5554 --pool-file devices.txt --reason broken").end()[0], 0)
        self.assertEqual(self.shell(DEVICE).end(), (0, "phone B,usb\n", ""))
        self.assertEqual(self.shell("loquet unreserve devices/a --item emulator-5554").end()[0], 0)
        self.assertEqual(self.shell(DEVICE).end(), (0, "emulator-5554\n", ""))

    def test_a_freeze(self):
        freeze, thaw = recipes("Freeze deployments")
        self.script("deploy", "echo deployed")
        self.assertEqual(self.shell(freeze).end()[0], 0)
        self.assertSays(self.loquet("run", "deploy/production", "true"), 75, "is reserved by", "until the audit ends")
        deployment = self.shell(recipes("Several steps of a CI pipeline", "docs/jobs.md")[0])
        self.assertIn("until the audit ends", next(line for line in deployment.stderr if "reserved" in line))
        self.assertEqual(self.shell(thaw).end()[0], 0)
        self.assertEqual(deployment.end()[:2], (0, "deployed\n"))

    def test_a_list_grows_while_it_is_used(self):
        self.output("acquire", "--count", 2, "--pool-file", self.file("devices.txt"), "devices/a")
        self.assertEqual(self.shell(GROW + DEVICE).end(), (0, "emulator-5558\n", ""))

    def test_draining(self):
        self.script("update-drivers", "echo updated >>running")
        jobs, client = [self.shell(ONE_GPU)], self.connect()
        self.running(1)
        for n, recipe in enumerate((DRAIN, ONE_GPU), 1):
            jobs.append(self.shell(recipe))
            self.until(lambda n=n: client.look(b"gpus/a").waiters == n, "it waits")
        self.finish(jobs)
        self.assertEqual(self.file("running").read_text(), "a 0\nupdated\na 0\n")

    def test_worker_ids(self):
        self.script("worker", 'echo "$@" >>running; ' + UNTIL_DONE)
        began, workers = time.monotonic(), self.shell(*recipes("Assign worker IDs"))
        self.until(lambda: self.file("running").read_text(), "a worker has started")
        self.assertGreaterEqual(time.monotonic() - began, 2)
        self.assertEqual(self.running(4), ["--id %d" % n for n in range(4)])
        self.finish([workers])

    def test_several_steps(self):
        self.script("deploy", 'echo "$1"; exit 3')
        self.assertEqual(self.shell(*recipes("Keep an item across several steps")).end(), (3, "staging-a\nreleased staging\n", ""))

    def test_fencing(self):
        self.script("write-to", 'echo "$1"')
        stale, other = (self.ask("acquire", "--pool", "disk0,disk1", "disks")["token"] for _ in range(2))
        self.output("release", "disks", stale)
        self.assertEqual(self.shell(*recipes("Protect an item from a paused holder")).end(), (0, "disk0\n", ""))
        for item, token, code in (("disk0", stale, 76), ("disk1", other, 0)):
            self.assertEqual(self.loquet("fence", "--state", item + ".fence", token, "true", cwd=self.folder)[0], code)
