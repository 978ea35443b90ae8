"""The fixture of test_web.py: two replicas of a web application, PostgreSQL and a cluster, and the faults that each recipe must survive.

Every scenario has its own number, which names a key and a row of `account`. A recipe's work adds 1 to that row's balance, but first
waits while the number is in the table `gate`. That lets a scenario inject its fault in the middle of the work.
"""

import contextlib
import http.client
import time

from tests.clients.apps.appcase import TIMEOUT, TROUBLE
from tests.clients.apps.clustercase import ClusterCase, listens
from tests.clients.fencing import recipes
from tests.support import lqmanual
from tests.support.lqcase import SLACK
from tests.support.lqports import free_port
from tests.support.lqpostgres import Postgres

LEASE, WAIT, CALLERS = 10, 15, 100
FENCE = lqmanual.block("docs/programs/protect-data.md", "PostgreSQL", "CREATE").text
# Commits are slow, so that the next holder reads before any commit that follows its release.
SCHEMA = FENCE + lqmanual.block("docs/programs/web-apps.md", "Try a handler", "CREATE").text + """
INSERT INTO account SELECT generate_series(10, 99), 0;
CREATE TABLE gate (id int);
CREATE FUNCTION pass_gate(number int) RETURNS void LANGUAGE plpgsql AS
    'BEGIN FOR i IN 1..3000 LOOP EXIT WHEN number NOT IN (SELECT id FROM gate); PERFORM pg_sleep(0.02); END LOOP; END';
CREATE FUNCTION gate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pass_gate(NEW.id); RETURN NEW; END';
CREATE TRIGGER gate BEFORE UPDATE ON account FOR EACH ROW EXECUTE FUNCTION gate();
CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.01); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER delay AFTER UPDATE ON account INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION delay();
"""


class WebCase(ClusterCase):
    """A subclass defines `command_for(port)`, which writes the application's files and returns the command of a replica."""

    method, path, key = "POST", "/accounts/%d/deposit/1", b"accounts/%d"
    schema = ""
    leaves_queue = False  # whether a request stops waiting when its caller hangs up
    works_once = False  # whether only the first request for a key does the work

    def setUp(self):
        super().setUp()
        self.database = self.enterContext(Postgres()).create()
        self.database.query(SCHEMA + self.schema)
        self.environment.update(self.database.environment, PGSSLMODE="disable")
        self.numbers, self.ports = iter(range(10, 100)), [free_port(), free_port()]
        self.replicas = [self.start(*self.command_for(port)) for port in self.ports]
        self.until("the replicas listen", lambda: all(map(listens, self.ports)))
        self.check_responses([self.send(next(self.numbers), replica) for replica in (0, 1)])

    # Steps

    def send(self, number, replica=1):
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.ports[replica], timeout=TIMEOUT)))
        connection.request(self.method, self.path % number, headers={"Connection": "close"})
        return connection

    def look(self, number):
        return self.look_at(self.key % number)

    def queue(self, number, count, replicas=(0, 1)):
        """Sends requests for a held key, and returns when all of them wait."""
        calls = [self.send(number, replicas[at % len(replicas)]) for at in range(count)]
        self.until("the requests wait", lambda: self.look(number).waiters == count)
        return calls

    @contextlib.contextmanager
    def working(self):
        """Keeps a request to replica 0 in the middle of its work. Yields its number and its connection."""
        number = next(self.numbers)
        self.database.query(f"INSERT INTO gate VALUES ({number})")
        call = self.send(number, 0)
        self.until("the work begins", lambda: self.database.query("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        yield number, call
        self.database.query("DELETE FROM gate")

    def kill_worker(self):
        self.processes.remove(self.replicas[0])
        self.replicas[0].kill()
        self.replicas[0].wait()

    def check_responses(self, calls, status=200):
        for call in calls:
            with call.getresponse() as response:
                response.read()
                self.check(response.status == status, f"a response was {response.status} instead of {status}")
                self.assertEqual("Retry-After" in response.headers, status in (409, 503))

    def check_work(self, number, requests):
        self.until("the key is free", lambda: not (seen := self.look(number)).holders and not seen.waiters)
        done = int(self.database.query(f"SELECT balance FROM account WHERE id = {number}"))
        self.assertEqual(done, min(requests, 1) if self.works_once else requests)

    def check_other_key(self):
        began = time.monotonic()
        self.check_responses([self.send(next(self.numbers))])
        self.assertLess(time.monotonic() - began, LEASE)

    # Scenarios

    def check_faults(self):
        self.database.query(recipes.NO_FENCE)
        self.check_many_callers()
        self.check_canceled_requests()
        self.check_killed_leader()
        self.check(not TROUBLE.search(self.output()), "the application logged a crash")
        self.check_killed_worker()
        self.check_outage()

    def check_many_callers(self):
        with self.working() as (number, first):
            calls = self.queue(number, CALLERS)
            self.check_other_key()
        self.check_responses([first, *calls])
        self.check_work(number, 1 + CALLERS)

    def check_canceled_requests(self):
        with self.working() as (number, first):
            holder = self.look(number).name
            for call in (first, *self.queue(number, 3, replicas=[1])):
                call.close()
            self.check_other_key()
            if self.leaves_queue:
                self.until("the requests leave the queue", lambda: not self.look(number).waiters)
            self.assertEqual(self.look(number).name, holder, "the lock ended before its work")
        began = time.monotonic()
        self.check_responses([self.send(number)])
        self.check_work(number, 2 if self.leaves_queue else 5)
        self.assertLess(time.monotonic() - began, LEASE)

    def check_killed_leader(self):
        leader = self.elect_busiest_node()
        with self.working() as (number, first):
            calls = self.queue(number, CALLERS)
            leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        self.cluster.wait_ready()
        self.check_other_key()
        self.check_responses([first, *calls])
        self.check_work(number, 1 + CALLERS)

    def check_killed_worker(self):
        with self.working() as (number, _):
            holder = self.look(number).name
            self.kill_worker()
            killed = time.monotonic()
        # The lease leaves the retries only a third of their wait. These are enough to fill FastAPI's 40 threads, if they took any.
        calls = self.queue(number, 41, replicas=[1])
        self.check_other_key()
        self.assertEqual(self.look(number).name, holder, "another key was served only after the lease")
        self.until("the lease ends", lambda: self.look(number).name != holder)
        self.assertLess(time.monotonic() - killed, LEASE + SLACK)
        self.check_responses(calls)
        self.check_work(number, len(calls))

    def check_outage(self):
        for node in self.cluster.running():
            node.kill()
        number = next(self.numbers)
        self.check_responses([self.send(number)], 503)
        self.assertEqual(self.database.query(f"SELECT balance FROM account WHERE id = {number}"), "0")
