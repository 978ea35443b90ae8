"""Runs the recipes of docs/jobs.md."""

import os
import pathlib
import re
import subprocess
import unittest

from clicase import TERM, ScriptCase, children
from systemd_host import SERVICE, SystemdCase

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/jobs.md"


def blocks(language):
    return re.findall(r"^```%s\n(.*?)^```" % language, PAGE.read_text(), re.M | re.S)


class Scripts(ScriptCase):
    def shell(self, text):
        return super().shell(text.replace("/srv/app", self.folder))

    def test_cron(self):
        (line,) = blocks("cron")
        command = line.split(None, 5)[5]
        self.script("nightly", "echo ran")
        hosts = [self.shell(command) for _ in range(3)]
        self.assertEqual(sorted(host.end(20) for host in hosts), [(0, "", ""), (0, "", ""), (0, "ran\n", "")])
        self.server.kill()
        self.assertSays(self.shell(command.replace("5s", "0.2s")).end(), 69)

    def test_one_ci_step(self):
        self.script("deploy", "sleep 60 >/dev/null 2>&1 & echo $!")
        status, out, err = self.shell(blocks("sh")[0]).end()
        self.assertEqual((status, err), (0, ""))
        os.kill(int(out), TERM)

    def test_several_ci_steps(self):
        _, acquire, renew, release = blocks("sh")
        self.assertEqual(self.shell(release).end(), (0, "", ""), "the pipeline failed before it had the lock")
        connection, token = self.take("deploy/production")
        step = self.shell(acquire)
        self.assertIn("position 1, held by", step.stderr.readline())
        connection.release(b"deploy/production", token)
        self.assertEqual([step.end()[0], self.shell(renew).end()[0]], [0, 0])
        self.assertTrue(self.is_held("deploy/production"))
        self.assertEqual([self.shell(release).end()[0], self.shell(renew).end()[0]], [0, 76])

    @unittest.skipIf(subprocess.run(["unshare", "-rpf", "true"], capture_output=True).returncode, "no namespaces here")
    def test_cron_job_as_the_first_process_of_a_pod(self):
        import yaml  # the quick run loads this file without having installed it

        (manifest,) = map(yaml.safe_load, blocks("yaml"))
        (container,) = manifest["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"]
        admin = (PAGE.parents[1] / "deploy/kubernetes/base/admin.yaml").read_text()
        for variable in container["env"][1:]:
            self.assertRegex(admin, r"%s\W+value: \S*/%s" % (variable["name"], os.path.basename(variable["value"])))
        self.script("nightly", f"exec {SERVICE} 0 {self.folder}/notes")
        command = [word.replace("/srv/app", self.folder) for word in container["command"]]
        first = self.start("-rpf", "--mount-proc", "--kill-child", *command, executable="unshare")
        self.until(self.noted, "the job runs")
        self.assertSays(self.start("-rpf", *command, executable="unshare").end(), 0, "did not become free")
        os.kill(children(first.pid)[0], TERM)
        self.assertEqual((first.end(), self.noted()), ((0, "", ""), ["up", "TERM", "drained"]))
        self.assertFalse(self.is_held("billing/nightly"))


class Units(SystemdCase):
    def setUp(self):
        super().setUp()
        self.units = {text.split()[1]: text for text in blocks("ini")}
        for name, text in self.units.items():
            self.host.add_unit(name, text)

    def test_timer(self):
        self.host.write("/srv/app/nightly", "#!/bin/sh\necho ran >>/run/notes")
        self.host.add_unit("nightly.timer", self.units["nightly.timer"].replace("[Timer]", "[Timer]\nOnActiveSec=0"))
        self.host.add_unit("other-host.service", self.units["nightly.service"])
        self.host.sh("systemctl enable --now nightly.timer")
        self.host.until("test -s /run/notes")
        self.assertEqual(self.host.sh("systemctl start other-host; cat /run/notes"), "ran")
        self.assertEqual(self.host.show("Result", "nightly"), "success")

    def test_service(self):
        self.host.write("/srv/app/scheduler", "#!/bin/sh\nSERVICE_JOB=1 exec /srv/app/service 0.2")
        self.host.add_unit("other-host.service", self.units["scheduler.service"])
        self.host.sh("systemctl enable --now scheduler")
        self.host.until("grep -q up /run/notes")
        self.host.sh("systemctl start other-host; systemctl reload scheduler")
        self.host.until("grep -q HUP /run/notes && /usr/local/bin/loquet who scheduler | grep '1 waits'")
        self.host.sh("systemctl restart other-host; systemctl stop scheduler")
        self.host.until("test $(grep -c up /run/notes) = 2")
        self.assertEqual(self.host.sh("cat /run/notes").split(), ["up", "HUP", "TERM", "drained", "up"])
        self.assertEqual(self.host.show("Result", "scheduler"), "success")
