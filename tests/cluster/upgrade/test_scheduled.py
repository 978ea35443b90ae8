"""Hosts with the last release's command and with today's share scheduled jobs. Their wall clocks stand still, at dates in the past."""

import os
import re
import shlex
import unittest
from datetime import datetime, timedelta
from pathlib import Path
from subprocess import CompletedProcess
from unittest import mock
from zoneinfo import ZoneInfo

from tests.cluster.jepsen import clocks
from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.cluster.upgrade.tap import Tap
from tests.cluster.upgrade.upgradecase import RELEASE, TODAY, UpgradeCase, Version
from tests.support import lqruns
from tests.support.lqwait import wait_until

ZONE = "Europe/Berlin"
UNFINISHED = 70
# The first run frame is the query. Its window and `launched` follow the token, the owner, the length, the kind and the status.
WINDOW = re.compile(rb"r\0{8}.{8}\0[\x1a\x2a]\x01\0(.{24})", re.DOTALL)


def night(number: int, hour: int = 4, zone: str = ZONE) -> datetime:
    """Clocks in ZONE go back in night 5."""
    return datetime(2026, 10, 20, hour, tzinfo=ZoneInfo(zone)) + timedelta(days=number)


def ms(moment: datetime) -> int:
    return int(1000 * moment.timestamp())


def vectors(version: Version) -> list[list[str]]:
    """Returns `at`, the period, the time of the call, its due time, the next one and the lead, for each schedule that is valid."""
    rows = (shlex.split(line, comments=True) for line in Path(version.source, "tests/clients/due_times.txt").read_text().splitlines())
    return [row[:6] for row in rows if len(row) > 2 and row[2] != "refused"]


@unittest.skipIf(clocks.library() is None, "there is no libfaketime (package libfaketime)")
class ScheduledCase(UpgradeCase):
    def call(self, version: Version, now: datetime, *words: str, status: int = 0) -> CompletedProcess[str]:
        """Calls a job on a host in the zone of `now`. The job prints its due time, and exits with `status`."""
        clock = {"LD_PRELOAD": clocks.library(), "FAKETIME": f"{now:%F %T}", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "TZ": str(now.tzinfo)}
        with mock.patch.dict(os.environ, clock):
            return version.run("run", *words, "--", "sh", "-c", f"echo $LOQUET_RUN_LAUNCHED; exit {status}", nodes=self.nodes())

    def starts(self, version: Version, due: datetime, *words: str, status: int = 0) -> None:
        done = self.call(version, due, *words, status=status)
        self.assertEqual((done.returncode, done.stdout), (status, f"{ms(due) // 1000}\n"), done.stderr)

    def share(self, first: Version, due: datetime, *words: str) -> None:
        """The first host runs the job, and then a host of each version skips it."""
        self.starts(first, due, *words)
        for version in (RELEASE, TODAY):
            done = self.call(version, due, "--name", version.name, *words)
            self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))

    def record(self, key: str) -> dict:
        node = self.nodes()[0]
        self.assertFree(self.to(node), self.key())  # The node has now applied all earlier entries.
        return node.see("lock", key=key)["run"]

    def past(self, key: str) -> list[tuple[str, int]]:
        return [(row["state"], row["launched_ms"]) for row in self.record(key)["past"]]


class Upgrade(ScheduledCase):
    job = ("--once-per", "1d", "--at", "04:00", "backup")

    def test_a_nightly_job_through_an_upgrade_and_a_restore(self) -> None:
        self.before_the_raise()
        self.raise_level()
        self.after_the_raise()
        self.restore()

    def check_listings(self) -> None:
        for version in (RELEASE, TODAY):
            for words in (("runs",), ("show", "backup")):
                done = self.command(version, *words)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn("succeeded", done.stdout)

    def before_the_raise(self) -> None:
        """Before each of the nights 2 to 10, one more node is upgraded, rolled back, or upgraded again."""
        self.share(RELEASE, night(0), *self.job)
        self.share(TODAY, night(1), *self.job)
        self.check_listings()
        for number, (version, node) in enumerate([(each, node) for each in (TODAY, RELEASE, TODAY) for node in self.nodes()], 2):
            self.become(node, version)
            self.share((RELEASE, TODAY)[number % 2], night(number), *self.job)
        self.share(TODAY, night(11), *self.job)
        record = self.record("backup")
        self.assertEqual((record["unwatched"], record["next_ms"], record["past"]), ("level", None, []))
        self.check_listings()

    def after_the_raise(self) -> None:
        """Only today's command tells the schedule. A repeat by the last release's does not erase it."""
        self.assertEqual(self.record("backup")["unwatched"], "no_schedule")
        self.share(TODAY, night(12), *self.job)
        self.assertEqual(self.record("backup")["next_ms"], ms(night(13)))
        self.share(RELEASE, night(14), *self.job)
        self.assertEqual(self.record("backup")["unwatched"], "no_schedule")
        for number, first, second, option, next_ms in ((15, RELEASE, TODAY, "--take-over", ms(night(16))),
                                                       (16, TODAY, RELEASE, "--take-over", ms(night(17))),
                                                       (17, RELEASE, TODAY, "--redo", None),
                                                       (18, TODAY, RELEASE, "--redo", ms(night(19)))):
            self.starts(first, night(number), *self.job, status=3)
            self.assertEqual(self.call(second, night(number), *self.job).returncode, UNFINISHED)
            self.starts(second, night(number), option, *self.job)
            self.assertEqual(self.record("backup")["next_ms"], next_ms)
        story = [("succeeded", 11), ("succeeded", 12), ("missed", 13), ("succeeded", 14)]
        story += [(state, number) for number in range(15, 19) for state in ("failed", "succeeded")]
        self.assertEqual(self.past("backup")[::-1], [(state, ms(night(number))) for state, number in story[:-1]])
        self.check_listings()

    def restore(self) -> None:
        """The run of night 19 is lost with the cluster, but must not look missed."""
        backup, past = os.path.join(self.cluster.folder, "backup"), self.past("backup")
        self.assertEqual(self.command(TODAY, "snapshot", "save", backup).returncode, 0)
        self.share(TODAY, night(19), *self.job)
        self.cluster.stop()
        self.cluster.nodes.clear()
        node = self.cluster.add_node(9)
        node.program = TODAY.loquetd
        status, said = OperatorCase.run_offline(self, "--restore", backup, "--to", node.data_dir, "--node-id=9", "--peer=" + node.peer_text)
        self.assertEqual(status, 0, said)
        node.configure().start()
        wait_until("the quarantine has ended", lambda: self.command(TODAY, "cluster", "end-quarantine").returncode == 0)
        node.wait_ready()
        record = self.record("backup")
        self.assertEqual((record["overdue"], record["unwatched"]), (False, "no_schedule"))
        self.share(TODAY, night(20), *self.job)
        self.assertEqual(self.past("backup"), [("succeeded", ms(night(18))), *past])
        self.assertEqual(self.record("backup")["next_ms"], ms(night(21)))


class Schedules(ScheduledCase):
    n_nodes = 1

    def upgrade(self) -> None:
        self.become(self.nodes()[0], TODAY)
        self.raise_level()

    def window(self, version: Version, at: str, period: str, now: str) -> bytes:
        node = self.nodes()[0]
        with Tap(node.client) as tap, mock.patch.object(node, "client", tap.address):
            done = self.call(version, datetime.fromisoformat(now), "--once-per", period, "--at", at, self.key().decode())
        self.assertEqual(done.returncode, 0, done.stderr)
        return WINDOW.search(b"".join(tap.sent.values()))[1]

    def test_calls_keep_their_windows(self) -> None:
        """Each library is tested against its own version's vectors, so it is enough for them that no vector has changed."""
        released, todays = vectors(RELEASE), vectors(TODAY)
        self.assertGreater(len(released), 30)
        self.upgrade()
        for row in released:
            self.assertIn(row, todays)
            self.assertEqual(self.window(TODAY, *row[:3]), self.window(RELEASE, *row[:3]), row)

    def two_cron_lines(self, version: Version, key: str) -> None:
        """Each line has its own `at`. The clocks go back meanwhile."""
        for number in (4, 5):
            for hour in (4, 16):
                self.share(version, night(number, hour), "--once-per", "12h", "--at", f"{hour}:00", key)

    def change_of_zone(self, version: Version, key: str) -> None:
        """All hosts move west between two runs, and later east."""
        for number, zone in enumerate((ZONE, "America/New_York", "America/New_York", "Asia/Tokyo", "Asia/Tokyo")):
            self.share(version, night(number, zone=zone), "--once-per", "1d", "--at", "04:00", key)

    def test_two_cron_lines_on_one_key_and_a_change_of_zone(self) -> None:
        for set_up in (self.two_cron_lines, self.change_of_zone):
            set_up(RELEASE, self.key().decode())
        self.upgrade()
        for set_up in (self.two_cron_lines, self.change_of_zone):
            set_up(TODAY, self.key().decode())

    def test_a_run_of_shedlock_does_not_become_a_lost_one(self) -> None:
        def start() -> None:
            with lqruns.Host(self.nodes()[0].client, "web-1 (ShedLock)") as host:
                host.run("report", None)

        start()
        self.upgrade()
        start()
        record = self.record("report")
        self.assertEqual((record["state"], record["unwatched"], record["past"]), ("started", "shedlock", []))
