"""Runs the recipes for cron, systemd, Kubernetes and CI, and cancels them and those of the other guides as their platforms do."""

import itertools
import os
import pathlib
import re
import shlex
import signal
import subprocess
import time
import unittest

import yaml

from tests.clients.cli.clicase import KILL, TERM, ScriptCase, children, due_now, name_of, program, zone_at
from tests.clients.cli.systemd_host import SERVICE, SystemdCase
from tests.deploy.site.shown_output import normalize
from tests.support import lqmanual, lqruns

PAGE, CI, RUN, POOLS = "docs/jobs/scheduled.md", "docs/jobs/ci.md", "docs/jobs/run.md", "docs/jobs/pools.md"
KUBERNETES, FENCING = "docs/install/kubernetes.md", "docs/programs/protect-data.md"
*CRON_SETTINGS, CRON_LINE = lqmanual.block(PAGE, "cron").text.splitlines()
NO_OVERLAP = lqmanual.block(RUN, "Run a command under a lock").text
ONE_STEP = lqmanual.block(CI, "One step of a CI pipeline").text
WORKFLOW = yaml.safe_load(lqmanual.block(CI, "Several steps of a CI pipeline").text)
ACQUIRE, MIGRATE, DEPLOY, VERIFY, RELEASE = (step["run"] for step in WORKFLOW["jobs"]["deploy"]["steps"] if "run" in step)
CRON_JOB = lqmanual.block(KUBERNETES, "Lock a CronJob", "apiVersion").text
SEMAPHORE, READ_WRITE = lqmanual.recipes(RUN, "Allow several jobs at once")
MANIFESTS = lqmanual.ROOT / "deploy/kubernetes"
INT = signal.SIGINT
# A job that survives INT and TERM, and stops once the file `stop` exists.
SLOW_TO_STOP = """trap 'echo signal >>notes' INT TERM; echo up >>notes
i=0; until [ -e stop ] || [ $((i += 1)) = 600 ]; do sleep 0.05; done"""
needs_namespaces = unittest.skipIf(subprocess.run(["unshare", "-rpf", "true"], capture_output=True).returncode, "no namespaces here")


class Scripts(ScriptCase):
    hosts = itertools.count()

    def setUp(self):
        super().setUp()
        self.environment["TZ"] = zone_at(2, 0)

    def shell(self, text):
        return super().shell(text.replace("/srv/app", self.folder))

    def cron(self, changes=None, installed_in="/usr/local/bin", line=CRON_LINE):
        """Starts the crontab's command on a new host, in cron's environment, with loquet installed in one directory."""
        environment = {"PATH": "/usr/bin:/bin", "SHELL": "/bin/sh", **dict(each.split("=", 1) for each in CRON_SETTINGS)}
        environment["PATH"] = environment["PATH"].replace(installed_in, f"{os.path.dirname(program())}:{installed_in}")
        environment["LOQUET_NAME"] = f"host-{next(self.hosts)}"
        environment.update((name, value) for name, value in self.environment.items() if name.startswith(("LOQUET_", "TZ")))
        command = line.split(None, 5)[5].split("%")[0]
        for old, new in {**(changes or {}), "/srv/app": self.folder}.items():  # last: its random name may contain "1m"
            self.assertIn(old, command)
            command = command.replace(old, new)
        return self.start("-c", command, executable="/bin/sh", cwd="/", env=environment)

    def step(self, text):
        """Starts a step as GitHub Actions does. Unlike `bash -c`, this never replaces the shell with its last command."""
        self.script("step", text)
        return self.start("-e", "step", executable="bash", cwd=self.folder, start_new_session=True)

    def cancel_waiting(self, key, start, cancel):
        connection, token = self.take(key)
        run = start()
        self.until(lambda: self.ask("who", key)["waiters"] == 1, "it waits")
        cancel(run)
        self.assertNotEqual(run.end()[0], 0)
        connection.release(key.encode(), token)
        self.assertEqual((self.is_held(key), self.noted()), (False, []))

    def cancel_working(self, key, start, cancel):
        run = start()
        self.until(self.noted, "it works")
        cancel(run)
        self.until(lambda: "signal" in self.noted(), "the work is told to stop")
        self.assertTrue(self.is_held(key))
        pathlib.Path(self.folder, "stop").touch()
        run.end()
        for name in ("stop", "notes"):
            pathlib.Path(self.folder, name).unlink()

    def cancel_both(self, key, job, start, cancel):
        self.script(job, f"cd {self.folder}\n{SLOW_TO_STOP}")
        self.cancel_waiting(key, start, cancel)
        self.cancel_working(key, start, cancel)

    def test_ctrl_c_in_a_job_that_must_not_overlap(self):
        self.cancel_both("nightly", "backup.sh", lambda: self.step(NO_OVERLAP), lambda run: os.killpg(run.pid, INT))
        self.assertFalse(self.is_held("nightly"))

    def test_killing_a_cron_job(self):
        """Some shells replace themselves with the line's command, and others stay as its parent."""
        self.cancel_both("nightly", "nightly", self.cron,
                         lambda run: os.kill(run.pid if name_of(run.pid) == "loquet" else children(run.pid)[0], TERM))

    def test_canceling_one_ci_step(self):
        """GitHub Actions signals the shell, in the end with KILL. GitLab signals its process group."""
        for cancel in (lambda run: run.send_signal(INT), lambda run: run.send_signal(KILL), lambda run: os.killpg(run.pid, TERM)):
            self.cancel_both("deploy/production", "deploy", lambda: self.step(ONE_STEP), cancel)
            self.assertFalse(self.is_held("deploy/production"))

    def test_canceling_several_ci_steps(self):
        self.script("deploy", SLOW_TO_STOP)
        self.cancel_waiting("deploy/production", lambda: self.step(ACQUIRE), lambda run: run.send_signal(INT))
        self.assertEqual(self.step(ACQUIRE).end()[0], 0)
        self.cancel_working("deploy/production", lambda: self.step(DEPLOY), lambda run: run.send_signal(INT))

    def test_stopping_a_candidate(self):
        words = "run --wait forever --lease 10s --value web-3:8080 scheduler -- ./scheduler".split()
        self.cancel_both("scheduler", "scheduler", lambda: self.start(*words, cwd=self.folder), lambda run: run.terminate())
        self.assertFalse(self.is_held("scheduler"))

    def test_ctrl_c_in_a_fenced_write(self):
        self.environment["PATH"] = self.folder + ":" + self.environment["PATH"]
        self.script("write.sql", "")
        for job, text in (("make-report", lqmanual.block(FENCING, "Files and commands").text),
                          ("psql", lqmanual.block(FENCING, "PostgreSQL", "loquet").text),
                          ("sqlite3", (lqmanual.ROOT / "deploy/examples/sqlite/write.sh").read_text())):
            self.script(job, SLOW_TO_STOP)
            self.cancel_working("report", lambda line=text: self.step(line), lambda run: os.killpg(run.pid, INT))
            self.assertFalse(self.is_held("report") or pathlib.Path(self.folder, "report.txt").exists())

    def test_a_job_that_must_not_overlap(self):
        self.script("backup.sh", 'test "$LOQUET_TOKEN" -gt 0 && echo "$LOQUET_KEY"; exit 3')
        self.assertEqual(self.shell(NO_OVERLAP).end(), (3, "nightly\n", ""))
        self.assertFalse(self.is_held("nightly"))

    def test_several_jobs_at_once(self):
        self.script("export.sh", "echo up >>notes; until [ -e done ]; do sleep 0.05; done")
        jobs, client = [self.shell(SEMAPHORE) for _ in range(4)], self.connect()
        self.until(lambda: len(self.noted()) == 3 and client.look(b"exports").waiters == 1, "three jobs run, and one waits")
        self.shell("touch done").end()
        self.assertEqual(([job.end()[0] for job in jobs], len(self.noted())), ([0] * 4, 4))

    def test_several_readers_or_one_writer(self):
        for name in ("read.sh", "write.sh"):
            self.script(name, "loquet run --shared catalog true; echo $?")
        self.assertEqual(self.shell(READ_WRITE).end()[1], "0\n75\n")

    def test_several_locks(self):
        self.assertRegex(self.shell(lqmanual.block(RUN, "Hold several locks").text).end()[1], r"^orders: \d+, warehouse: \d+\n$")

    def test_a_lease_that_outlasts_a_reboot(self):
        self.script("backup.sh", "loquet who nightly")
        self.assertRegex(self.shell(lqmanual.block(RUN, "When the only server reboots").text).end()[1], " (9|10) min")

    def test_a_scripts_program_cleans_up_after_a_loss(self):
        self.script("backup.sh", f"echo $LOQUET_TOKEN >token; {SERVICE} 0.7 notes; true")
        run = self.shell("loquet run --on-lost signal nightly -- ./backup.sh")
        self.until(self.noted, "the job runs")
        self.assertEqual(self.shell("loquet release nightly $(cat token)").end()[0], 0)
        self.assertSays(run.end(), 76, lqmanual.span(RUN, "Lock loss", "loquet:"))
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])

    def test_a_program_that_stops_its_own_children(self):
        """tests/clients/jobs runs the real restic."""
        self.script("restic", f"SERVICE_JOB=1 exec {SERVICE} 0.2 notes")
        run = self.shell("PATH=.:$PATH exec " + lqmanual.block(RUN, "Signals").text)
        self.until(self.noted, "the job runs")
        run.terminate()
        self.assertEqual((run.end(), self.noted()), ((0, "", ""), ["up", "TERM", "drained"]))

    def test_cron(self):
        self.script("nightly", "echo ran")
        hosts = [self.cron(installed_in=folder) for folder in ("/usr/local/bin", "/usr/local/bin", "/usr/bin")]
        self.assertEqual(sorted(host.end(20) for host in hosts), [(0, "", ""), (0, "", ""), (0, "ran\n", "")])
        self.assertEqual(self.shell(lqmanual.span(PAGE, "Get alerts", "loquet forget")).end(), (0, "", ""))
        self.assertEqual(self.cron().end(), (0, "ran\n", ""))

    def test_a_repeated_job_knows_its_day(self):
        launched = time.time() - 3 * 86400
        host = self.enterContext(lqruns.Host(self.server.address))
        host.launched_ms = int(1000 * launched)
        host.run("nightly", 1)
        self.environment["TZ"] = "UTC"
        self.script("report", 'echo "$@"')
        job = pathlib.Path(self.folder, "nightly")
        job.write_text(lqmanual.block(PAGE, "Tell the job which run it is").text.replace("/srv/app", self.folder))
        job.chmod(0o755)
        redo = lqmanual.block(PAGE, "Run the job again").text.replace("/srv/app", self.folder)
        status, out, err = self.shell(redo.replace("--redo ", "")).end()
        self.assertEqual((status != 0, out, "LOQUET_RUN_LAUNCHED" in err), (True, "", True))
        self.assertEqual(self.shell(redo).end(), (0, time.strftime("--day %F\n", time.gmtime(launched)), ""))

    def test_an_applications_job_is_repeated_with_its_due_time(self):
        host = self.enterContext(lqruns.Host(self.server.address))
        host.launched_ms = (int(time.time()) - 86400) * 1000
        host.run("nightly", 1)
        self.script("reports.py", "import loquet\ndef send_report():\n"
                                  "    run = loquet.current_run(); print(run.launched.timestamp(), run.attempt)")
        self.environment.update(PYTHONPATH=f"{lqmanual.ROOT}/client/python/src", PYTHONDONTWRITEBYTECODE="1")
        redo = lqmanual.block("docs/programs/libraries.md", "Repeat a run by hand").text
        self.assertEqual(self.shell(redo).end(), (0, f"{host.launched_ms / 1000} 2\n", ""))

    def test_the_other_pages_lead_with_the_same_line(self):
        self.assertEqual(lqmanual.block("README.md", "Loquet", "0 2").text.strip(), CRON_LINE)
        command = shlex.join(self.container()["command"]).removeprefix("/opt/loquet/bin/")
        self.assertEqual(lqmanual.block(KUBERNETES, "Lock a CronJob", "loquet").text.strip(), command)

    def test_see_what_ran(self):
        """test_runs.py has the rows of earlier days."""
        self.script("nightly", "true")
        self.environment.update(LOQUET_NAME="", LOQUET_ADMIN="%s:%d" % self.server.admin)
        self.assertEqual(self.cron().end()[0], 0)
        command, _, heads, latest, *_, next_run, _ = lqmanual.block(PAGE, "See what ran").text.splitlines()
        shown = "\n".join((heads, latest, next_run)).replace("web-1", os.uname().nodename)
        self.assertIn(normalize(shown), normalize(self.shell(command.removeprefix("$ ")).end()[1]))
        self.assertRegex(self.shell(lqmanual.span(PAGE, "See what ran", "loquet runs")).end()[1], "nightly +succeeded")

    def test_a_failure_inside_a_pipe_fails_the_run(self):
        head = lqmanual.block(PAGE, "Tell the job which run it is").text.partition("day=")[0]
        self.assertIn(lqmanual.span(PAGE, "cron", "set -e"), head)
        job = pathlib.Path(self.folder, "nightly")
        job.write_text(head + "false | gzip >/dev/null")
        job.chmod(0o755)
        self.assertEqual(self.cron().end()[0], 1)
        self.assertSays(self.cron().end(), 70, "is unfinished")

    def test_cron_reports_a_hung_job_and_frees_the_key(self):
        self.script("nightly", "trap '' TERM; sleep 60")
        status, _, err = self.cron({"1m": "0.1s", "6h": "0.3s"}).end()
        self.assertNotEqual(status, 0)
        self.assertIn("sending signal TERM", err)
        self.assertSays(self.cron().end(), 70, "is unfinished")

    def test_hosts_at_adjacent_steps_of_the_conversion_run_the_job_once(self):
        """docs/CHANGELOG-earlier.md converts a line with a minimum hold in two steps."""
        old = CRON_LINE.replace("--once-per 1d --at 02:00", "--quiet -E 0 --wait 0.2s --keep-at-least 10m")
        halfway = old.replace(" run ", " run --once-per 1d --at 02:00 ")
        self.script("nightly", "echo ran")
        for number, lines in enumerate(((old, halfway), (halfway, old), (halfway, CRON_LINE), (CRON_LINE, halfway))):
            outcomes = [self.cron({" nightly ": f" job{number} "}, line=line).end() for line in lines]
            self.assertEqual(outcomes, [(0, "ran\n", ""), (0, "", "")], lines)

    def test_one_ci_step(self):
        self.script("deploy", "sleep 60 >/dev/null 2>&1 & echo $!")
        status, out, err = self.shell(ONE_STEP).end()
        self.assertEqual((status, err), (0, ""))
        os.kill(int(out), TERM)

    def test_several_ci_steps(self):
        self.assertEqual(self.shell(RELEASE).end(), (0, "", ""), "the pipeline failed before it had the lock")
        connection, token = self.take("deploy/production")
        step = self.shell(ACQUIRE)
        self.assertIn("position 1, held by", step.stderr.readline())
        connection.release(b"deploy/production", token)
        self.assertEqual(step.end()[0], 0)
        steps = {"migrate": MIGRATE, "deploy": DEPLOY, "verify": VERIFY}
        for name, text in steps.items():
            self.script(name, f"echo {name} >>notes")
            self.assertEqual(self.step(text).end()[0], 0)
        self.assertTrue(self.is_held("deploy/production"))
        self.assertEqual([self.step(text).end()[0] for text in (RELEASE, *steps.values())], [0, 76, 76, 76])
        self.assertEqual(self.noted(), list(steps))

    def test_several_ci_steps_with_a_pool(self):
        option = lqmanual.span(POOLS, "Use a pool in CI", "--pool")
        self.script("deploy", lqmanual.span(POOLS, "Use a pool in CI", "cut") + " >notes")
        steps = (ACQUIRE.replace("acquire", f"acquire {option}"), DEPLOY, RELEASE)
        self.assertEqual(([self.step(text).end()[0] for text in steps], self.noted()), ([0, 0, 0], ["staging-1"]))

    def container(self):
        manifest = yaml.safe_load(CRON_JOB)
        return manifest["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]

    def pod(self, options=""):
        """Starts the CronJob's command as PID 1. tests/deploy/containers runs the whole CronJob."""
        command = due_now(shlex.join(self.container()["command"])).replace("/opt/loquet/bin/", "").replace(" run ", f" run {options} ")
        words = shlex.split(command.replace("/srv/app", self.folder))
        return self.start("-rpf", "--mount-proc", "--kill-child", *words, executable="unshare")

    def test_cron_job_gives_loquet_its_schedule(self):
        spec, command = yaml.safe_load(CRON_JOB)["spec"], self.container()["command"]
        minute, hour = map(int, spec["schedule"].split()[:2])
        self.assertEqual(command[command.index("--at") + 1], f"{hour:02}:{minute:02} {spec['timeZone'].removeprefix('Etc/')}")

    def test_cron_job_avoids_the_hours_that_daylight_saving_skips(self):
        self.assertIn(int(yaml.safe_load(CRON_JOB)["spec"]["schedule"].split()[1]), range(4, 22))

    def test_the_options_for_each_schedule_are_valid(self):
        for number, (_, options) in enumerate(lqmanual.rows(PAGE, "Describe the schedule")):
            self.assertEqual(self.shell(f"loquet run {options.strip('`')} job{number} -- echo ran").end()[:2], (0, "ran\n"))

    def test_anacron_may_start_the_job_at_any_hour(self):
        self.environment["TZ"] = zone_at(23, 0)
        line = f"loquet run {lqmanual.span(PAGE, 'Describe the schedule', '--once-per 1d --at 00:00')} --quiet nightly -- echo ran"
        self.assertEqual([self.shell(line).end() for _ in range(2)], [(0, "ran\n", ""), (0, "", "")])

    def test_a_monthly_cron_job_gives_loquet_its_day(self):
        schedule, at = (lqmanual.span(KUBERNETES, "Lock a CronJob", start).strip('"') for start in ('"30 4 1', '"1st'))
        self.environment["LOQUET_ADMIN"] = "%s:%d" % self.server.admin
        self.assertEqual(self.loquet("run", "--once-per", "1d", "--at", at, "monthly", "--", "true")[0], 0)
        run = self.ask("show", "monthly")["run"]
        for field in ("launched_ms", "next_ms"):
            self.assertEqual(time.strftime("%-M %-H %-d * *", time.gmtime(run[field] / 1000)), schedule)

    def test_cron_job_names_the_keys_of_the_charts_secrets(self):
        for variable in self.container()["env"][1:]:
            name, path = variable["name"], variable["value"]
            self.assertIn(f"{name}, value: {path}", (MANIFESTS / "base/admin.yaml").read_text())
            issued = re.search(name + r".*# with cert-manager: (.*)", CRON_JOB)[1]
            self.assertIn(f"{name}, value: {os.path.dirname(path)}/{issued}", (MANIFESTS / "cert-manager/files.yaml").read_text())

    @needs_namespaces
    def test_cron_job_as_the_first_process_of_a_pod(self):
        self.script("nightly", f"exec {SERVICE} 0 {self.folder}/notes")
        self.cancel_waiting("billing/nightly", self.pod, lambda pod: os.kill(children(pod.pid)[0], TERM))
        first = self.pod()
        self.until(self.noted, "the job runs")
        os.kill(children(first.pid)[0], TERM)
        self.assertSays(first.end(), 143, "does not count as a success")
        self.assertEqual(self.noted(), ["up", "TERM", "drained"])

    @needs_namespaces
    def test_cron_job_whose_command_stops_its_own_children(self):
        self.script("nightly", f"SERVICE_JOB=1 exec {SERVICE} 0.2 {self.folder}/notes")
        pod = self.pod(options=lqmanual.span(KUBERNETES, "When Kubernetes stops the pod", "--forward-to,").replace(",", ""))
        self.until(self.noted, "the job runs")
        os.kill(children(pod.pid)[0], TERM)
        self.assertEqual((pod.end()[0], self.noted()), (143, ["up", "TERM", "drained"]))

    @needs_namespaces
    def test_cron_job_runs_a_short_job_once(self):
        self.script("nightly", "echo ran")
        self.assertEqual([self.pod().end()[:2] for _ in range(2)], [(0, "ran\n"), (0, "")])

    @needs_namespaces
    def test_no_pod_reports_success_for_a_killed_cron_job(self):
        self.script("nightly", f"echo up >>{self.folder}/notes; exec sleep 60")
        first = self.pod("--lease 3s")
        self.until(self.noted, "the job runs")
        os.kill(children(first.pid)[0], KILL)
        self.assertNotEqual(first.end()[0], 0)
        self.assertSays(self.pod().end(), 70, "is unfinished")
        self.assertEqual(self.noted(), ["up"])


class Units(SystemdCase):
    def setUp(self):
        super().setUp()
        units = lqmanual.recipes(PAGE, "A systemd timer") + lqmanual.recipes(RUN, "A systemd service")
        self.units = {text.split()[1]: due_now(text) for text in units if text.startswith("#")}
        for name, text in self.units.items():
            self.host.add_unit(name, text)

    def test_timer(self):
        self.host.write("/srv/app/nightly", "#!/bin/sh\necho ran >>/run/notes")
        self.host.add_unit("nightly.timer", self.units["nightly.timer"].replace("[Timer]", "[Timer]\nOnActiveSec=0"))
        self.host.add_unit("other-host.service", self.units["nightly.service"])
        self.host.sh(lqmanual.span(PAGE, "A systemd timer", "systemctl"))
        self.host.until("test -s /run/notes")
        self.assertEqual(self.host.sh("systemctl start other-host; cat /run/notes"), "ran")
        self.assertEqual(self.host.show("Result", "nightly"), "success")

    def test_the_timer_fires_once_a_night_across_time_zones_and_clock_changes(self):
        calendar = re.search("OnCalendar=(.*)", self.units["nightly.timer"])[1]
        self.assertIn(f'--at "{calendar}"', lqmanual.block(PAGE, "A systemd timer", "# nightly.service").text)
        command = f"systemd-analyze calendar --base-time='2027-03-26 12:00 UTC' --iterations=3 '{calendar}'"
        times = self.host.sh(f"TZ=CET-1CEST,M3.5.0,M10.5.0/3 {command}; TZ=EST5 {command}")
        self.assertEqual(sorted(day for day, _ in set(re.findall(r"2027-03-(\d+) (\S+) UTC", times))), ["27", "28", "29"])

    def test_stopping_the_timers_job(self):
        self.host.write("/srv/app/nightly", "#!/bin/sh\nexec /srv/app/service 0.2")
        self.host.add_unit("other-host.service", self.units["nightly.service"])
        self.host.sh("systemctl start --no-block nightly")
        self.host.until("grep -q up /run/notes")
        self.host.sh("systemctl start --no-block other-host")
        self.host.until("/usr/local/bin/loquet who nightly | grep '1 waits'")
        self.assertNotIn("1 waits", self.host.sh("systemctl stop other-host; /usr/local/bin/loquet who nightly"))
        self.assertEqual(self.host.sh("systemctl stop nightly; cat /run/notes").split(), ["up", "TERM", "drained"])
        self.host.sh("systemctl start other-host", status=1)
        self.assertEqual(self.host.show("ExecMainStatus", "other-host"), "70")

    def test_the_timers_job_hangs(self):
        self.host.write("/srv/app/nightly", "#!/bin/sh\nexec sleep 60")
        self.host.add_unit("nightly.service", self.units["nightly.service"].replace("TimeoutStartSec=6h", "TimeoutStartSec=5s"))
        self.host.add_unit("other-host.service", self.units["nightly.service"])
        self.host.sh("systemctl start nightly", status=1)
        self.host.sh("systemctl start other-host", status=1)
        self.assertEqual((self.host.show("Result", "nightly"), self.host.show("ExecMainStatus", "other-host")), ("timeout", "70"))

    def test_jobs_stop_before_the_server_on_their_machine(self):
        # systemd sends TERM until it finds no new process in the unit, so the handler's own commands must ignore it.
        handler = 'trap "" TERM; sleep 0.5; loquet ping && echo served >>/run/notes; exit'
        for unit in ("nightly", "scheduler"):
            self.host.write("/srv/app/" + unit, f"#!/bin/sh\ntrap '{handler}' TERM\necho up >>/run/notes; sleep 60 & wait")
        self.host.add_unit("down.target", "[Unit]\nConflicts={0}\nAfter={0}".format("loquetd.service nightly.service scheduler.service"))
        for unit in ("nightly", "scheduler"):
            self.host.sh("rm -f /run/notes; systemctl start loquetd; systemctl start --no-block " + unit)
            self.host.until("grep -q up /run/notes")
            self.assertEqual(self.host.sh("systemctl start down.target; cat /run/notes").split(), ["up", "served"], unit)

    def test_service(self):
        self.host.write("/srv/app/scheduler", "#!/bin/sh\nSERVICE_JOB=1 exec /srv/app/service 0.2")
        self.host.add_unit("other-host.service", self.units["scheduler.service"])
        self.host.sh(lqmanual.block(RUN, "A systemd service", "systemctl").text)
        self.host.until("grep -q up /run/notes")
        self.host.sh("systemctl start other-host; systemctl reload scheduler")
        self.host.until("grep -q HUP /run/notes && /usr/local/bin/loquet who scheduler | grep '1 waits'")
        self.host.sh("systemctl restart other-host; systemctl stop scheduler")
        self.host.until("test $(grep -c up /run/notes) = 2")
        self.assertEqual(self.host.sh("cat /run/notes").split(), ["up", "HUP", "TERM", "drained", "up"])
        self.assertEqual(self.host.show("Result", "scheduler"), "success")
