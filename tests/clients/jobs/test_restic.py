"""Stops a restic backup through rclone, with the option that docs/jobs/run.md gives for it."""

import os
import pathlib

from tests.clients.jobs.jobcase import Host, JobCase, read
from tests.deploy.site.lqshell import isolated, run, until
from tests.support import lqmanual, lqprograms


class Restic(JobCase):
    def locks_after_stopping(self, *options):
        host = Host("loquet", "run", *options, "backups", "--", "restic", "--verbose", "--limit-upload=20", "backup", "files")
        until("the backup has begun", lambda: "start backup" in read(f"{host.name}.log"))
        self.assertTrue(os.listdir("repository/locks"))
        host.stop()
        host.outcome()
        return os.listdir("repository/locks")

    @isolated
    def test_a_stopped_backup_removes_its_lock_file(self):
        self.begin()
        tools = lqprograms.require(lqprograms.BUILD / "tools/restic/bin", "tests/support/conda_tool.sh restic")
        self.export(PATH=f"{tools}:{os.environ['PATH']}", RESTIC_PASSWORD="test", RESTIC_REPOSITORY="rclone::local:repository")
        pathlib.Path("files").write_bytes(os.urandom(3_000_000))
        run("restic", "init")
        self.assertEqual(self.locks_after_stopping(*lqmanual.span("docs/jobs/run.md", "Signals", "--forward-to c").split()), [])
        run("restic", "prune")
