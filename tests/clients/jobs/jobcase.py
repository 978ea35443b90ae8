"""A cluster, and hosts that run the manual's jobs. Only for @isolated tests, whose processes and mounts end with them."""

import contextlib
import itertools
import json
import os
import pathlib
import signal
import subprocess

from tests.clients.cli.clicase import children, zone_at
from tests.clients.jobs.billing import Billing
from tests.deploy.site.lqshell import Case, run, until
from tests.support import lqcluster, lqmanual, lqprograms

TAKEOVER = lqmanual.block("docs/jobs/scheduled.md", "Let another host take over").text
SILENT = (0, "")
# Notes its host, and exits with the status that the test gives it.
WORK = """#!/bin/sh
cd /srv/app; echo $HOST >>began
for i in $(seq 3000); do [ -s $HOST.verdict ] && exit $(cat $HOST.verdict); sleep 0.1; done; exit 99"""
# Keeps what cron would mail, and the exit status.
CRON_SHELL = """#!/bin/sh
/bin/sh "$@" >/srv/app/$HOST.log 2>&1; echo $? >/srv/app/$HOST.status"""
NAMED = 'hostname "$HOST" && exec "$@"'
# Hides the machine's own crontabs.
CRON = """for folder in /run /var/spool/cron/crontabs /etc/cron.d; do mount -t tmpfs -o mode=755 tmpfs $folder; done
mount --bind /dev/null /etc/crontab; mount --bind bin /usr/local/bin
echo "HOST=$HOST\n$0" | crontab -; exec env "$@" cron -f"""


def script(path, text):
    pathlib.Path(path).write_text(text)
    os.chmod(path, 0o755)


def read(path):
    return pathlib.Path(path).read_text() if os.path.exists(path) else ""


def changed(text, old, new):
    assert old in text, f"{old} is not in: {text}"
    return text.replace(old, new)


def freeze(pid):
    """Stops a process and its descendants, some of which may be exiting."""
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        for task in os.listdir(f"/proc/{pid}/task"):
            for child in read(f"/proc/{pid}/task/{task}/children").split():
                freeze(int(child))


class Host(subprocess.Popen):
    """Runs a command as the first process of a PID namespace, under a host name of its own."""

    numbers = itertools.count(1)

    def __init__(self, *command):
        self.name = f"host{next(self.numbers)}"
        with open(f"{self.name}.log", "w") as log:
            super().__init__(["unshare", "--pid", "--uts", "--kill-child", "--mount-proc", "sh", "-c", NAMED, "sh", *command],
                             env={**os.environ, "HOST": self.name}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def lose_power(self):
        """The host falls silent, and its connections stay open."""
        freeze(self.pid)

    def crash(self):
        self.lose_power()  # so that no process can react to another's death
        self.kill()

    def stop(self):
        os.kill(*children(self.pid), signal.SIGTERM)

    def end_work(self, status):
        pathlib.Path(f"{self.name}.verdict").write_text(str(status))

    def outcome(self):
        """Waits for the command, or for cron's job. Returns its exit status and output."""
        until(f"{self.name} is done", lambda: read(f"{self.name}.status") or self.poll() is not None)
        return int(read(f"{self.name}.status") or self.returncode), read(f"{self.name}.log")


class JobCase(Case):
    def begin(self):
        self.cluster = self.enterContext(lqcluster.Cluster(parent=os.getcwd()))
        run("mount", "-t", "tmpfs", "tmpfs", "/srv")
        os.symlink(os.getcwd(), "/srv/app")
        pathlib.Path("hosts").write_text("127.0.0.1 localhost db.example.org\n")
        run("mount", "--bind", "hosts", "/etc/hosts")
        pathlib.Path("loquet.conf").write_text("lease = 10\n")
        self.variables = {}
        self.export(LOQUET_CONFIG="/srv/app/loquet.conf",
                    LOQUET_ENDPOINTS=",".join("%s:%d" % node.client for node in self.cluster.running()),
                    LOQUET_ADMIN=",".join("%s:%d" % node.admin for node in self.cluster.running()),
                    TZ=zone_at(2, 0))
        script("nightly", WORK)
        script("cron-shell", CRON_SHELL)

    def begin_with_database(self):
        self.begin()
        self.database = self.enterContext(Billing()).create()
        self.export(PGPORT=str(self.database.port), PGUSER="postgres")

    def export(self, **variables):
        self.variables.update(variables)
        os.environ.update(variables)

    def cron(self, crontab=TAKEOVER):
        """Starts a host whose cron daemon runs the crontab's job as soon as it has started."""
        return self.cron_with(changed(crontab, "0 2 * * *", "@reboot"), {})

    def cron_with(self, crontab, variables):
        """Starts a host with this very crontab. Both its cron daemon and its jobs get the variables."""
        lqprograms.require("/usr/sbin/cron", "deploy/install-deps.sh recipes")
        settings = list(map("=".join, {**self.variables, **variables}.items()))
        return Host("bash", "-ec", CRON, "\n".join(["SHELL=/srv/app/cron-shell", *settings, crontab]), *settings)

    def began(self):
        return read("began").split()

    def attempt(self, number, hosts):
        """Waits for that attempt at the work, and takes its host out of the list."""
        until(f"attempt {number} has begun", lambda: len(self.began()) >= number)
        return hosts.pop([host.name for host in hosts].index(self.began()[number - 1]))

    def until_waiting(self, key, count):
        until(f"{count} hosts wait", lambda: json.loads(run("loquet", "who", "--json", key, status=None)).get("waiters") == count)
