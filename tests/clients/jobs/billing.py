"""The database of the manual's nightly job. A test can hold up its UPDATE, to kill a host in the middle of it."""

from tests.deploy.site.lqshell import until
from tests.support import lqmanual
from tests.support.lqpostgres import Postgres

PAGE = "docs/programs/protect-data.md"
TABLE = lqmanual.block(PAGE, "Commit the work exactly once", "CREATE").text
TRANSACTION = lqmanual.block(PAGE, "Commit the work exactly once", "\\set").text
SCHEMA = """CREATE TABLE accounts AS SELECT 0 AS balance, 1 AS daily_fee;
CREATE TABLE gate ();
CREATE FUNCTION wait_at_gate() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    FOR i IN 1..3000 LOOP EXIT WHEN NOT EXISTS (SELECT FROM gate); PERFORM pg_sleep(0.1); END LOOP;
    RETURN NULL;
END $$"""


class Billing(Postgres):
    def create(self):
        super().create()
        self.query("CREATE DATABASE billing")
        self.environment["PGDATABASE"] = self.how["env"]["PGDATABASE"] = "billing"
        self.query(TABLE + SCHEMA)
        return self

    def close_gate(self, timing="IMMEDIATE"):
        """With DEFERRED, the COMMIT waits instead of the UPDATE."""
        self.query(f"""INSERT INTO gate DEFAULT VALUES; DROP TRIGGER IF EXISTS gate ON accounts;
                       CREATE CONSTRAINT TRIGGER gate AFTER UPDATE ON accounts
                       INITIALLY {timing} FOR EACH ROW EXECUTE FUNCTION wait_at_gate()""")

    def open_gate(self):
        self.query("DELETE FROM gate")

    def until_at_gate(self):
        until("a statement is at the gate", lambda: self.query("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))

    def until_blocked(self):
        until("one transaction waits for another", lambda: self.query("SELECT 1 FROM pg_locks WHERE NOT granted"))

    def charges(self):
        return -int(self.query("SELECT balance FROM accounts"))

    def runs(self):
        return self.query("SELECT run FROM job_runs ORDER BY recorded_at").split()
