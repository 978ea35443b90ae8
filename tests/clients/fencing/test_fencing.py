"""Runs the snippets from docs/fencing.md verbatim against loquetd, PostgreSQL and SQLite.

    tests/clients/fencing/test_fencing.py [Class[.test]]

LOQUET and LOQUETD select the binaries (default: the release build in LQ_BUILD). Needs Debian's postgresql and
sqlite3.
"""

import glob
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from tests.clients.cli import clicase
from tests.support.lqprograms import ROOT
from tests.support.lqwait import wait_until

PATIENCE = 60
REPORT = "CREATE TABLE report (id int, runs int, fence bigint NOT NULL DEFAULT 0); INSERT INTO report VALUES (7, 0, 0);"


def snippets(title):
    page = (ROOT / "docs/fencing.md").read_text(encoding="utf-8")
    return re.findall(r"^```\w+\n(.*?)^```", page.partition("\n## %s\n" % title)[2].partition("\n## ")[0], re.M | re.S)


class Case(clicase.CliCase):
    def setUp(self):
        super().setUp()
        self.environment = {name: value for name, value in self.environment.items() if not name.startswith("PG")}
        self.environment.update(HOME=self.folder, PATH=os.path.dirname(clicase.program()) + ":" + os.environ["PATH"])

    def shell(self, line, **variables):
        run = clicase.Run(["sh", "-c", line], cwd=self.folder, env={**self.environment, **variables}, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)  # fmt: skip
        self.addCleanup(self.clean_up, run)
        return run

    def succeed(self, run, text=None):
        out, err = run.communicate(text, PATIENCE)
        self.assertEqual(run.returncode, 0, err)
        return out.strip()

    def token(self):
        """Returns the token of a lock that has already been released."""
        return self.output("run", "report", "--", "printenv", "LOQUET_TOKEN").strip()

    def holder_of(self, token, line):
        """Runs the part of a documented command that executes under the lock, as a client that believes it holds `token`."""
        return self.shell(line.partition("loquet run report -- ")[2], LOQUET_TOKEN=token)


class Files(Case):
    def test_a_late_holder_publishes_nothing(self):
        (line,) = snippets("Files and commands")
        maker, report = (pathlib.Path(self.folder, name) for name in ("make-report", "report.txt"))
        maker.write_text("#!/bin/sh\necho $LOQUET_TOKEN\n")
        maker.chmod(0o755)
        late = self.token()
        self.succeed(self.shell(line))
        self.assertSays(self.holder_of(late, line).end(), 76, late)
        self.assertGreater(int(report.read_text()), int(late))


class Database:
    """Tests shared by both databases. `title` is the section of docs/fencing.md, and `console` is the SQL shell command."""

    def prepare(self):
        once, self.write, self.line = snippets(self.title)
        pathlib.Path(self.folder, "write.sql").write_text(self.write)
        self.sql(REPORT + once)

    def sql(self, text):
        return self.succeed(self.shell(self.console), text)

    def assertRuns(self, n):
        self.assertEqual(self.sql("SELECT runs FROM report;"), str(n))

    def assertStale(self, run):
        status, _, err = run.end(PATIENCE)
        self.assertIn("stale token", err)
        self.assertNotEqual(status, 0)

    def test_a_holder_writes_until_a_later_one_has(self):
        first = self.token()
        for _ in range(2):
            self.succeed(self.holder_of(first, self.line))
        self.succeed(self.shell(self.line))
        self.assertStale(self.holder_of(first, self.line))
        self.assertRuns(3)

    def test_a_late_holder_comes_in_the_middle_of_a_transaction(self):
        first, second = self.token(), self.token()
        self.succeed(self.holder_of(first, self.line))
        begun, update, rest = self.write.replace(":token", second).partition("UPDATE report")
        session = self.shell(self.console)
        print(begun + "SELECT 'inside';", file=session.stdin, flush=True)
        self.assertIn("inside\n", iter(session.stdout.readline, ""))
        late = self.holder_of(first, self.line)
        self.assertRaises(subprocess.TimeoutExpired, late.wait, 0.4)
        self.succeed(session, update + rest)
        self.assertStale(late)
        self.assertRuns(2)

    def test_an_invalid_token_writes_nothing(self):
        for token in ("", "null", "abc"):
            self.assertNotEqual(self.holder_of(token, self.line).end(PATIENCE)[0], 0, token)
        self.assertRuns(0)

    def test_a_single_row(self):
        (statement,) = snippets("A single row")
        first, second = self.token(), self.token()
        for token, runs in ((first, 1), (second, 2), (first, 2), (second, 3)):
            self.sql(statement.replace(":token", token))
            self.assertRuns(runs)


class Sqlite(Database, Case):
    title, console = "SQLite", "exec sqlite3 -bail app.db"

    def setUp(self):
        super().setUp()
        self.prepare()


class Postgres(Database, Case):
    title, console = "PostgreSQL", "exec psql -qAt -v ON_ERROR_STOP=1"

    @classmethod
    def setUpClass(cls):
        """Starts a private PostgreSQL server that listens only on a Unix socket. PostgreSQL refuses to run as root."""
        initdb = shutil.which("initdb") or max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default=None)
        assert initdb, "PostgreSQL is not installed (Debian package postgresql)"
        tools = pathlib.Path(initdb).resolve().parent
        cls.data = tempfile.mkdtemp(prefix="loquet-pg-", dir="/tmp")  # /tmp is accessible to the user "nobody"
        cls.addClassCleanup(shutil.rmtree, cls.data)
        how = {"cwd": "/", "env": {"LC_ALL": "C"}, "stdout": subprocess.DEVNULL}
        if os.geteuid() == 0:
            shutil.chown(cls.data, "nobody")
            how["user"] = "nobody"
        subprocess.run([initdb, "--no-sync", "-A", "trust", "-U", "postgres", cls.data], check=True, **how)
        server = subprocess.Popen([tools / "postgres", "-F", "-D", cls.data, "-k", cls.data, "-h", "", "--log_min_messages=panic"], **how)
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.send_signal, signal.SIGINT)
        is_ready = [tools / "pg_isready", "-h", cls.data]
        wait_until("PostgreSQL is ready", lambda: subprocess.run(is_ready, **how).returncode == 0, PATIENCE, 0.05)

    def setUp(self):
        super().setUp()
        self.environment.update(PGHOST=self.data, PGPORT="5432", PGUSER="postgres")
        self.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public;")
        self.prepare()


class TokenChecks(Case):
    def test_only_a_holder_prints(self):
        (line,) = snippets("Token checks")
        line = line.replace("./print-label", "echo printed")
        token = self.output("acquire", "printer").strip()
        self.assertEqual(self.succeed(self.shell(line, token=token)), "printed")
        self.output("release", "printer", token)
        self.assertEqual(self.shell(line, token=token).end()[:2], (76, ""))
        self.assertSays(self.shell(line, token="--json").end(), 64, "invalid token")
