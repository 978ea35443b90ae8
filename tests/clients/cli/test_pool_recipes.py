"""Runs the recipes of docs/jobs/pools.md, and the example files that it links to."""

import contextlib
import os
import pathlib
import pwd
import re
import signal
import time

from tests.clients.cli.clicase import ScriptCase, members
from tests.support.lqmanual import ROOT, block, recipes, span

PAGE = "docs/jobs/pools.md"
(ONE_GPU,) = recipes(PAGE, "GPUs on several machines")
TWO_GPUS = ONE_GPU.replace("--pool", span(PAGE, "GPUs on several machines", "--count") + " --pool")
WHO = span(PAGE, "GPUs on several machines", "loquet who")
(STAGING,) = recipes(PAGE, "Use a pool in CI")
DEVICE = (ROOT / "deploy/examples/test-on-device.sh").read_text()
WORKERS = (ROOT / "deploy/examples/start-workers.sh").read_text()
GROW = "printf '\\n%s\\n' emulator-5558 >>devices.txt\n"
(DRAIN,) = recipes(PAGE, "Drain a pool for maintenance")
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
        self.file("disk0").mkdir()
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

    def step(self, recipe):
        """Unlike `bash -c`, a script never replaces its shell with the last command."""
        def kill_group():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)

        self.script("step", recipe)
        shell = self.start("-e", "step", executable="bash", cwd=self.folder, start_new_session=True)
        self.addCleanup(kill_group)
        return shell

    def cancel(self, recipe, key, kill, number, n=1):
        """Cancels a recipe of `n` jobs while they wait, and while they work."""
        for name in ("train", "test-on", "update-drivers", "worker", "deploy", "make-index"):
            self.script(name, "trap 'echo stopping >>running' INT TERM; echo up >>running; %s; exit 1" % UNTIL_DONE)
        self.file("running").write_text("")
        self.file("done").unlink(missing_ok=True)
        if "--wait" in recipe:
            client, token = self.take(key)
            shell = self.step(recipe)
            self.until(lambda: client.look(key.encode()).waiters == n, "it waits")
            kill(shell.pid, number)
            self.assertNotEqual(shell.end()[0], 0)
            client.release(key.encode(), token)
            self.assertEqual((self.is_held(key), self.running(0)), (False, []))
        shell = self.step(recipe)
        self.running(n)
        kill(shell.pid, number)
        self.until(lambda: self.file("running").read_text().count("stopping") >= n, "the work is told to stop")
        self.assertEqual(self.ask("who", key)["holders"], n)
        self.file("done").touch()
        self.assertNotEqual(shell.end()[0], 0)
        self.assertEqual((self.is_held(key), self.file("running").read_text().count("up")), (False, n))

    def test_canceling_a_typed_command(self):
        for recipe, key in ((ONE_GPU, "gpus/a"), (TWO_GPUS, "gpus/a"), (DRAIN, "gpus/a"),
                            (*recipes(PAGE, "Protect an item from a paused holder"), "disks")):
            self.cancel(recipe, key, os.killpg, signal.SIGINT)
            self.cancel("exec " + recipe, key, os.kill, signal.SIGINT)

    def test_canceling_a_ci_step(self):
        """GitHub Actions signals the shell, and GitLab its process group."""
        for recipe, key in ((DEVICE, "devices/a"), (STAGING, "staging")):
            self.cancel(recipe, key, os.kill, signal.SIGINT)
            self.cancel(recipe, key, os.killpg, signal.SIGTERM)

    def test_canceling_the_workers(self):
        recipe = WORKERS.replace("sleep 2", ":")
        self.cancel(recipe, "worker-ids", os.killpg, signal.SIGINT, n=4)
        self.cancel(recipe, "worker-ids", os.kill, signal.SIGTERM, n=4)

    def test_the_simplest_pool(self):
        (train,) = recipes(PAGE, "Give each job its own GPU")
        show_item = "loquet run --pool 0,1,2,3 gpus -- printenv LOQUET_ITEM"
        self.script("train", 'echo "$LOQUET_ITEM" >>running; ' + UNTIL_DONE)
        jobs = [self.shell(train)]
        self.running(1)
        self.assertEqual(self.shell(show_item).end(), (0, "1\n", ""))
        jobs += [self.shell(train) for _ in range(4)]
        self.assertEqual(self.running(4), list("0123"))
        self.assertEqual(self.shell(show_item).end()[0], 75)
        self.finish(jobs)

    def test_gpus_on_two_machines(self):
        jobs = [self.shell("export TEST_HOST=%s; %s" % (host, ONE_GPU)) for host in "aab"]
        self.assertEqual(self.running(3), ["a 0", "a 1", "b 0"])
        jobs += [self.shell(TWO_GPUS) for _ in range(2)]
        self.assertIn("a 2,3", self.running(4))
        self.until(lambda: re.search(r" 2, 3\n1 waits\n$", self.shell(WHO).end()[1]), "who shows the items and the waiter")
        self.assertEqual({one["name"] for one in self.ask("who", "gpus/a")["held_by"]}, {pwd.getpwuid(os.getuid()).pw_name})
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
        reserve, unreserve = recipes(PAGE, "Take a broken device out of use")
        self.environment["TEST_HOST"] = "lab1"
        self.script("train", 'echo "$CUDA_VISIBLE_DEVICES"')
        self.assertEqual(self.shell(ONE_GPU).end(), (0, "0\n", ""))
        self.assertEqual(self.shell(reserve).end()[:2], (0, block(PAGE, "Take a broken device out of use", "reserved").text))
        self.assertEqual(self.shell(ONE_GPU).end(), (0, "1\n", ""))
        self.assertIn("fan failed", self.shell("loquet locks").end()[1])
        self.assertEqual(self.shell(unreserve).end()[:2], (0, "unreserved item '0' of 'gpus/lab1'\n"))
        self.assertEqual(self.shell(ONE_GPU).end(), (0, "0\n", ""))

    def test_a_broken_device_in_a_file(self):
        self.assertEqual(self.shell("loquet reserve devices/a --item emulator-5554 --pool-file devices.txt --reason broken").end()[0], 0)
        self.assertEqual(self.shell(DEVICE).end(), (0, "phone B,usb\n", ""))
        self.assertEqual(self.shell("loquet unreserve devices/a --item emulator-5554").end()[0], 0)
        self.assertEqual(self.shell(DEVICE).end(), (0, "emulator-5554\n", ""))

    def test_a_freeze(self):
        freeze, thaw = recipes(PAGE, "Freeze deployments")
        self.script("deploy", "echo deployed")
        self.assertEqual(self.shell(freeze).end()[:2], (0, "reserved 'deploy/production'\n"))
        self.assertSays(self.loquet("run", "deploy/production", "true"), 75, "is reserved by", "until the audit ends")
        deployment = self.shell(recipes("docs/jobs/ci.md", "One step of a CI pipeline")[0])
        self.assertIn("until the audit ends", next(line for line in deployment.stderr if "reserved" in line))
        self.assertEqual(self.shell(thaw).end()[0], 0)
        self.assertEqual(deployment.end()[:2], (0, "deployed\n"))

    def test_a_list_grows_while_it_is_used(self):
        self.output("acquire", "--count", 2, "--pool-file", self.file("devices.txt"), "devices/a")
        self.assertEqual(self.shell(GROW + DEVICE).end(), (0, "emulator-5558\n", ""))

    def test_a_replaced_device(self):
        grant = self.output("acquire", "--pool-file", self.file("devices.txt"), "devices/a")
        self.file("devices.txt").write_text("new\nphone B,usb\n")
        job = self.shell(DEVICE)
        self.assertIn("slot 0 is 'new'", job.stderr.readline())
        self.output("release", "devices/a", grant)
        self.assertEqual(job.end(), (0, "new\n", ""))

    def test_replacing_a_reserved_device(self):
        unreserve, reserve = recipes(PAGE, "Remove or replace an item in the middle")
        for item in ("phone-a", "phone-b"):
            self.ask("reserve", "devices/a", "--item", item, "--pool", "phone-b,phone-a,phone-c", "--reason", "broken")
        self.file("devices.txt").write_text("phone-b\nnew\nphone-c\n")
        self.assertEqual(self.shell("loquet who devices/a").end()[1].count("is reserved"), 2)
        self.assertEqual(self.shell(unreserve).end()[0], 0)
        job, client = self.shell(DEVICE), self.connect()
        self.until(lambda: client.look(b"devices/a").waiters == 1, "it waits")
        self.assertEqual(self.shell(reserve).end()[0], 0)
        self.assertEqual(job.end()[:2], (0, "new\n"))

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
        began, workers = time.monotonic(), self.shell(WORKERS)
        self.until(lambda: self.file("running").read_text(), "a worker has started")
        self.assertGreaterEqual(time.monotonic() - began, 2)
        self.assertEqual(self.running(4), ["--id %d" % n for n in range(4)])
        self.finish([workers])

    def test_a_killed_worker_fails_the_script(self):
        self.script("worker", "if mkdir first; then kill -KILL $$; fi; echo done")
        self.assertEqual(self.step(WORKERS.replace("sleep 2", ":")).end()[:2], (1, "done\n" * 3))

    def test_several_steps(self):
        self.script("deploy", 'echo "$1"; exit 3')
        self.assertEqual(self.shell(STAGING).end(), (3, "staging-a\n", ""))
        self.assertFalse(self.is_held("staging"))

    def test_fencing(self):
        self.script("make-index", 'echo "$1"')
        stale, other = (self.ask("acquire", "--pool", "disk0,disk1", "disks")["token"] for _ in range(2))
        self.output("release", "disks", stale)
        self.assertEqual(self.shell(*recipes(PAGE, "Protect an item from a paused holder")).end(), (0, "", ""))
        self.assertEqual(self.file("disk0/index").read_text(), "disk0\n")
        for item, token, code in (("disk0", stale, 76), ("disk1", other, 0)):
            self.assertEqual(self.loquet("fence", "--state", item + ".fence", token, "true", cwd=self.folder)[0], code)
