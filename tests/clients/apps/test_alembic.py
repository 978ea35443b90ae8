"""Starts replicas with the env.py and the entrypoint of deploy/examples/migrations, on PostgreSQL and a cluster."""

import os
import re
import shutil
import signal

from tests.clients.apps.appcase import BIN, ROOT, TIMEOUT
from tests.clients.apps.clustercase import ClusterCase
from tests.support.lqpostgres import Postgres

EXAMPLES = ROOT / "deploy/examples/migrations"
ENTRYPOINT = (EXAMPLES / "entrypoint.sh").read_text()
(ALEMBIC,) = re.findall(r"`(alembic .* &)`", ENTRYPOINT)
KEY = "billing/migrate"
# The sequence also counts attempts that are rolled back.
SCHEMA = """
CREATE TABLE applied (revision int);
CREATE SEQUENCE attempts;
CREATE TABLE gate AS SELECT 2 AS revision;
CREATE FUNCTION migrate(number int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO applied VALUES (number);
    PERFORM nextval('attempts');
    FOR i IN 1..6000 LOOP EXIT WHEN number NOT IN (SELECT revision FROM gate); PERFORM pg_sleep(0.02); END LOOP;
END $$;
"""
FILES = {
    "alembic.ini": "[alembic]\nscript_location = .\nprepend_sys_path = .\npath_separator = os\nsqlalchemy.url = postgresql+psycopg://\n",
    "models.py": "import jobs, sqlalchemy.orm\nBase = sqlalchemy.orm.declarative_base()\njobs.record('loaded')\n",
    "server": "#!/bin/sh\npsql -Atc 'SELECT version_num FROM alembic_version' >>serving\n",
    "entrypoint": re.sub(r"(?m)^loquet run .*", ALEMBIC, ENTRYPOINT),
    **{f"versions/{number}.py": f"from alembic import op\nrevision, down_revision = 'r{number}', {before!r}\n"
                                f"def upgrade(): op.execute('SELECT migrate({number})')\n"
       for number, before in ((1, None), (2, "r1"), (3, "r2"))},
}


class Alembic(ClusterCase):
    def setUp(self):
        super().setUp()
        self.database = self.enterContext(Postgres()).create()
        self.database.query(SCHEMA)
        self.environment.update(self.database.environment, PATH=f"{BIN}:{self.environment['PATH']}")
        shutil.copy(EXAMPLES / "env.py", self.folder)
        (self.folder / "versions").mkdir()
        for name, text in FILES.items():
            (self.folder / name).write_text(text)
        (self.folder / "server").chmod(0o755)

    def start_replicas(self, count):
        """Returns a replica that is in the middle of the second migration, and the others, which have loaded their models and wait."""
        first = self.start("sh", "entrypoint")
        self.until("a replica migrates", lambda: self.attempts() == 2)
        others = [self.start("sh", "entrypoint") for _ in range(count - 1)]
        self.until("the others wait", lambda: self.look_at(KEY.encode()).waiters == len(others))
        self.assertEqual(len(self.events("loaded")), count)
        return first, others

    def attempts(self):
        return int(self.database.query("SELECT last_value FROM attempts"))

    def check_outcome(self, serving, attempts):
        self.database.query("DELETE FROM gate")
        self.assertEqual([each.wait(TIMEOUT) for each in serving], [0] * len(serving), self.output())
        self.assertEqual((self.folder / "serving").read_text().split(), ["r3"] * len(serving))
        self.assertEqual(self.database.query("SELECT revision FROM applied ORDER BY 1").split(), ["1", "2", "3"])
        self.assertEqual(self.attempts(), attempts)

    def test_ten_replicas_and_a_killed_leader(self):
        first, others = self.start_replicas(10)
        leader = self.elect_busiest_node()
        leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        self.check_outcome([first, *others], attempts=3)

    def test_killed_replica_whose_statement_goes_on(self):
        first, others = self.start_replicas(3)
        self.processes.remove(first)
        os.kill(self.events("loaded")[0]["pid"], signal.SIGKILL)
        self.until("the next replica waits for that statement", lambda: self.database.query("SELECT 1 FROM pg_locks WHERE NOT granted"))
        self.check_outcome(others, attempts=5)
        self.assertEqual(first.wait(TIMEOUT), 128 + signal.SIGKILL)

    def test_stopped_replica_and_lost_lock(self):
        first, (stopped, last) = self.start_replicas(3)
        self.processes.remove(stopped)
        stopped.terminate()
        self.assertEqual(stopped.wait(TIMEOUT), 143)
        self.until("it has left the queue", lambda: self.look_at(KEY.encode()).waiters == 1)
        self.force_release(KEY)
        self.until("the next replica waits for the first", lambda: self.database.query("SELECT 1 FROM pg_locks WHERE NOT granted"))
        self.check_outcome([last], attempts=6)
        self.assertEqual(first.wait(TIMEOUT), 1)

    def test_printing_the_statements_needs_no_server(self):
        self.cluster.kill()
        self.finish(self.start(BIN / "alembic", "upgrade", "head", "--sql"))
        self.assertIn("SELECT migrate(3)", self.output())
