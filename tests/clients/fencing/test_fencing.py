"""Runs the snippets from docs/programs/protect-data.md and deploy/examples/sqlite verbatim against loquetd, PostgreSQL and SQLite.

    tests/clients/fencing/test_fencing.py [Class[.test]]

LOQUET and LOQUETD select the binaries (default: the release build in LQ_BUILD). Needs Debian's postgresql and
sqlite3.
"""

import os
import pathlib
import subprocess

from tests.clients.cli import clicase
from tests.support import lqpostgres
from tests.support.lqmanual import ROOT, recipes
from tests.support.lqwait import wait_until

PAGE = "docs/programs/protect-data.md"
PATIENCE = 60
REPORT = "CREATE TABLE report (id int, runs int, fence bigint NOT NULL DEFAULT 0); INSERT INTO report VALUES (7, 0, 0);"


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
    def program(self, name, text):
        path = pathlib.Path(self.folder, name)
        path.write_text("#!/bin/sh\n" + text)
        path.chmod(0o755)

    def paused(self, run):
        self.assertEqual(run.stderr.readline(), "paused\n")
        return run

    def check_increments(self, line, key, program, file, **variables):
        """A former holder and its successor both read the file, and then write it in either order."""
        self.program(program, f"n=$(cat {file}); echo paused >&2; read resume; echo $((n + 1))")
        counter = pathlib.Path(self.folder, file)
        counter.parent.mkdir(exist_ok=True)
        for order in (list, reversed):
            counter.write_text("0")
            token = self.output("run", key, "--", "printenv", "LOQUET_TOKEN").strip()
            holders = [self.paused(self.shell(line.partition(" -- ")[2], LOQUET_TOKEN=token, **variables)), self.paused(self.shell(line))]
            accepted = sum(holder.end()[0] == 0 for holder in order(holders))
            self.assertEqual(int(counter.read_text()), accepted)
            self.assertEqual([holder.returncode for holder in holders], [76, 0])

    def test_every_accepted_increment_remains(self):
        self.check_increments(*recipes(PAGE, "Files and commands"), "report", "make-report", "report.txt")

    def test_every_accepted_increment_of_a_pool_item_remains(self):
        (line,) = recipes("docs/jobs/pools.md", "Protect an item from a paused holder")
        self.check_increments(line, "disks", "make-index", "disk0/index", LOQUET_ITEM="disk0")

    def test_a_late_writer_changes_nothing_under_readers(self):
        self.program("make-report", "echo paused >&2; read resume; echo new")
        self.program("read-report", "cat report.txt; echo paused >&2; read resume; cat report.txt")
        pathlib.Path(self.folder, "report.txt").write_text("old\n")
        writer = self.paused(self.holder_of(self.token(), *recipes(PAGE, "Files and commands")))
        readers = [self.paused(self.shell(*recipes(PAGE, "Shared locks"))) for _ in range(2)]
        print(file=writer.stdin, flush=True)
        self.assertRaises(subprocess.TimeoutExpired, writer.wait, 0.4)
        self.assertEqual([self.succeed(reader) for reader in readers], ["old\nold"] * 2)
        self.succeed(writer)


class Database:
    """Tests shared by both databases. `recipe` has the schema, a transaction and its command, and `console` is the SQL shell command."""

    def prepare(self):
        once, self.write, self.line = self.recipe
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

    def check_increments(self, read, write):
        """Two holders read and then write, in every order. `read` prints the value, and `write` a line if it is accepted."""
        for order in ("AABB", "ABAB", "ABBA", "BAAB", "BABA", "BBAA"):
            self.sql("UPDATE report SET runs = 0;")
            tokens, seen, accepted = {"A": self.token(), "B": self.token()}, {}, []

            def execute(text, holder):
                return self.shell(self.console).communicate(text.replace(":token", tokens[holder]), PATIENCE)[0].strip()

            for holder in order:
                if holder not in seen:
                    seen[holder] = execute(read, holder)
                elif seen[holder] and execute(write.replace(":runs", f"{seen[holder]} + 1"), holder):
                    accepted.append(holder)
            self.assertRuns(len(accepted))
            self.assertEqual(accepted, ["A", "B"] if order == "AABB" else ["B"], order)

    def transaction(self, statement):
        return self.write.replace("UPDATE report SET runs = runs + 1 WHERE id = 7", statement)

    def test_reading_and_writing_in_separate_transactions(self):
        self.check_increments(self.transaction("SELECT runs FROM report"), self.transaction("UPDATE report SET runs = :runs RETURNING 1"))

    def test_a_single_row(self):
        read, write = recipes(PAGE, "Other databases")
        self.check_increments(read, write.replace(";", " RETURNING 1;"))


class Sqlite(Database, Case):
    recipe = [(ROOT / "deploy/examples/sqlite" / name).read_text() for name in ("schema.sql", "write.sql", "write.sh")]
    console = "exec sqlite3 -bail app.db"

    def setUp(self):
        super().setUp()
        self.prepare()


class Postgres(Database, Case):
    recipe, console = recipes(PAGE, "PostgreSQL"), "exec psql -qAt -v ON_ERROR_STOP=1"

    @classmethod
    def setUpClass(cls):
        cls.database = cls.enterClassContext(lqpostgres.Postgres()).create()

    def setUp(self):
        super().setUp()
        self.environment.update(self.database.environment)
        self.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public;")
        self.prepare()

    def test_a_former_holder_commits_while_its_successor_waits_to_read(self):
        increment = self.transaction("SELECT runs FROM report \\gset\nUPDATE report SET runs = :runs + 1")
        for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"):
            self.sql("UPDATE report SET runs = 0;")
            first, second = (increment.replace("BEGIN", f"BEGIN ISOLATION LEVEL {level}").replace(":token", self.token()) for _ in range(2))
            former, successor = self.shell(self.console), self.shell(self.console + " -v VERBOSITY=sqlstate")
            print(first.replace("COMMIT;", "SELECT 'inside';"), file=former.stdin, flush=True)
            self.assertIn("inside\n", iter(former.stdout.readline, ""))
            print(second, file=successor.stdin, flush=True)
            wait_until("the successor waits", lambda: self.database.query("SELECT 1 FROM pg_locks WHERE NOT granted"), PATIENCE, 0.05)
            self.succeed(former, "COMMIT;")
            if level == "READ COMMITTED":
                self.succeed(successor)
            else:
                self.assertIn("40001", successor.end()[2])
                self.sql(second)
            self.assertRuns(2)


class TokenChecks(Case):
    def test_only_a_holder_prints(self):
        (line,) = recipes(PAGE, "Token checks")
        line = line.replace("./print-label", "echo printed")
        token = self.output("acquire", "printer").strip()
        self.assertEqual(self.succeed(self.shell(line, token=token)), "printed")
        self.output("release", "printer", token)
        self.assertEqual(self.shell(line, token=token).end()[:2], (76, ""))
        self.assertSays(self.shell(line, token="--json").end(), 64, "invalid token")
