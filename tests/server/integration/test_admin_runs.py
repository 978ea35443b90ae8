"""The records of runs in the admin API and the metrics of a single server."""

import http.client
import json
import socket
import time

from tests.server.integration.admin_openapi import ask
from tests.support import lqruns
from tests.support.lqadmin import PATIENCE, Single
from tests.support.lqcase import LoquetCase
from tests.support.lqserver import parse_logfmt
from tests.support.lqwait import wait_until

GAUGE = 'loquet_run_success_time_seconds{key="%s"}'
FAILURE = 'loquet_run_failure_time_seconds{key="%s"}'
OVERDUE = 'loquet_run_overdue_time_seconds{key="%s"}'
HOUR, DAY = 3_600_000, 86_400_000
FAILED, LOST = "a scheduled run failed", "a scheduled run was lost"


class RunsCase(LoquetCase):
    starts_server = False

    def setUp(self):
        super().setUp()
        self.server = self.enterContext(Single())
        self.host = self.enterContext(lqruns.Host(self.server.address, "web1"))

    def get(self, route, **parameters):
        status, body = ask(self.server, "GET", f"/v1/{route}", **parameters)
        self.assertEqual(status, 200, body)
        return body

    def run_of(self, key):
        """Both routes must agree."""
        run = self.get("lock", key=key)["run"]
        self.assertEqual(self.get("runs", prefix=key, past=1)["runs"], [{"key": key, **run}] if run else [])
        return run

    def pages(self, **parameters):
        pages = [self.server.see("runs", **parameters)]
        while pages[-1]["next"] is not None:
            pages.append(self.server.see("runs", **parameters | {"after": pages[-1]["next"]}))
        return [[run["key"] for run in page["runs"]] for page in pages]


class States(RunsCase):
    def test_a_run_from_its_start_to_its_deletion(self):
        self.assertIsNone(self.run_of("job"))
        self.host.launched_ms = first = 1_700_000_000_250
        self.host.begin("job")
        run = {"state": "running", "name": "127.0.0.1 web1", "launched_ms": first, "attempts": 1, "success_ms": None,
               "started_ms": self.run_of("job")["started_ms"], "next_ms": None, "overdue": False, "unwatched": "no_schedule",
               "last_problem": None, "past": []}
        self.assertAlmostEqual(run["started_ms"], 1000 * time.time(), delta=1000 * PATIENCE)
        self.assertEqual((self.run_of("job"), self.server.samples()[GAUGE % "job"]), (run, 0))
        self.host.step("job", lqruns.FINISH)
        run |= {"state": "succeeded", "success_ms": first, "exit": 0}
        self.assertEqual(self.run_of("job"), run | {"duration_ms": self.run_of("job")["duration_ms"]})
        self.host.let_go("job")
        self.assertNotIn(str(self.host.tokens["job"]), json.dumps([self.get("lock", key="job"), self.get("runs")]))

        self.host.launched_ms += 5000
        self.host.run("job", None)
        self.host.run("job", 255, lqruns.TAKE_OVER)
        run |= {"state": "failed", "launched_ms": first + 5000, "attempts": 2, "exit": 255}
        for changed in ("started_ms", "last_problem", "past"):
            del run[changed]
        self.assertLessEqual(run.items(), self.run_of("job").items())
        samples = self.server.samples()
        self.assertEqual([samples[name] for name in (GAUGE % "job", "loquet_run_records", "loquet_run_records_limit")],
                         [1_700_000_000.25, 1, 4096])
        self.host.tokens["job"] = self.host.acquire(b"job", 1).token
        self.host.step("job", lqruns.FORGET)
        self.assertIsNone(self.run_of("job"))
        self.assertNotIn(GAUGE % "job", self.server.samples())

    def test_a_run_is_lost_while_another_client_holds_its_key_and_until_it_reports(self):
        self.host.run("job", None)
        self.assertEqual(self.connect().acquire(b"job", 1).op, "A")
        self.assertEqual((self.run_of("job")["state"], self.run_of("job").keys() & {"exit", "duration_ms"}), ("lost", set()))
        self.host.step("job", lqruns.FINISH)
        self.assertEqual(self.run_of("job")["state"], "succeeded")

    def test_a_failure_is_exported_until_the_run_succeeds(self):
        self.host.launched_ms = 1_700_000_000_250
        steps = [(lambda: self.host.begin("job"), None), (lambda: self.host.let_go("job"), 1_700_000_000.25),
                 (lambda: self.host.begin("job", lqruns.TAKE_OVER), 1_700_000_000.25), (lambda: self.host.step("job", lqruns.FINISH), None)]
        for step, expected in steps:
            step()
            self.assertEqual(self.server.samples().get(FAILURE % "job"), expected)

    def test_a_run_of_shedlock_is_started_until_it_has_a_status(self):
        host = self.enterContext(lqruns.Host(self.server.address, "web1 (ShedLock)"))
        host.begin("job")
        self.assertEqual((self.run_of("job")["state"], self.run_of("job")["unwatched"]), ("started", "shedlock"))
        host.let_go("job")
        self.assertEqual((self.run_of("job")["state"], self.server.samples()[GAUGE % "job"]), ("started", 0))
        host.step("job", lqruns.FINISH, 1)
        self.assertEqual(self.run_of("job")["state"], "failed")

    def test_only_the_end_of_a_name_marks_shedlock(self):
        for number, name in enumerate((None, "(ShedLock)", "a(ShedLock)", "a (ShedLock) b", "a (shedlock)")):
            self.enterContext(lqruns.Host(self.server.address, name)).run(f"job{number}", None)
            self.assertEqual(self.run_of(f"job{number}")["state"], "lost", name)

    def test_a_run_is_lost_as_soon_as_its_lease_has_ended(self):
        server = self.enterContext(Single("--sweep-ms=60000"))
        self.enterContext(lqruns.Host(server.address)).begin("job", lease_ms=1000)
        wait_until("the lease has ended", lambda: not any(holder["left_ms"] for holder in server.see("lock", key="job")["holding"]))
        self.assertEqual(server.see("lock", key="job")["run"]["state"], "lost")
        self.assertNotIn(FAILURE % "job", server.samples(), "a node that lags could have missed a renewal")


class Past(RunsCase):
    def due(self, launched_ms, gap_ms=DAY):
        self.host.launched_ms, self.host.next_ms = launched_ms, launched_ms + gap_ms

    def test_rows_are_listed_from_the_newest(self):
        first = 1_700_000_000_000
        for day, status in ((0, 3), (3, None), (4, 0), (5, 0)):
            self.due(first + day * DAY)
            self.host.run("job", status)
        run = self.run_of("job")
        self.assertEqual([(row["state"], row["count"], row["first_ms"], row["launched_ms"]) for row in run["past"]],
                         [(state, 1, first + day * DAY, first + day * DAY)
                          for state, day in (("succeeded", 4), ("lost", 3), ("missed", 1), ("failed", 0))])
        self.assertEqual([row.keys() - {"state", "count", "first_ms", "launched_ms"} for row in run["past"][1:]],
                         [{"started_ms", "name"}, set(), {"started_ms", "name", "exit", "duration_ms"}])
        self.assertEqual((run["past"][3]["name"], run["past"][3]["exit"], run["last_problem"]), ("127.0.0.1 web1", 3, run["past"][1]))
        del run["past"]
        self.assertEqual(self.get("runs")["runs"], [{"key": "job", **run}])

    def test_jobs_with_a_recent_problem_come_next_and_the_newest_problem_first(self):
        now = int(1000 * time.time())
        jobs = {"a-forgiven": (2 * DAY, 7), "b-monthly": (30 * DAY, 6), "c-daily": (DAY, 3), "d-hourly": (HOUR, 20), "e-failing": (DAY, 0)}
        for key, (period, successes) in jobs.items():
            for back in range(successes, -1, -1):
                self.due(now - back * period, period)
                self.host.run(key, int(back == successes))
        self.host.begin("f-running")
        page = self.get("runs", sort="attention")
        self.assertEqual((page["attention"], page["recovered"], "".join(run["key"][0] for run in page["runs"])), (1, 3, "edcbfa"))

    def test_an_overdue_job_needs_attention(self):
        now = int(1000 * time.time())
        for key, age in (("healthy", DAY + HOUR), ("stopped", DAY + 3 * HOUR)):
            self.due(now - age)
            self.host.run(key)
        self.due(now, 30 * DAY)
        self.host.begin("monthly")
        self.host.next_ms = 0
        self.host.run("irregular")
        page = self.get("runs", sort="attention")
        self.assertEqual((page["attention"], [(run["key"], run["overdue"], run["unwatched"]) for run in page["runs"]]),
                         (1, [("stopped", True, None), ("monthly", False, None), ("healthy", False, None), ("irregular", False, "never")]))
        samples = self.server.samples()
        self.assertEqual([samples.get(OVERDUE % run["key"]) for run in page["runs"]],
                         [(now - HOUR) / 1000, (self.run_of("monthly")["started_ms"] + DAY + 2 * HOUR) / 1000, (now + HOUR) / 1000, None])

    def test_rows_count_toward_the_size_of_a_page(self):
        keys = [f"job{n:02}" for n in range(20)]
        for _ in range(33):
            self.host.launched_ms += 1
            for key in keys:
                self.host.run(key, 1)
        self.assertEqual((self.pages(), self.pages(past=1)), ([keys], [keys[:15], keys[15:]]))


class Log(RunsCase):
    def reports(self):
        """Returns all lines about runs. A last failure shows that they have arrived."""
        self.host.run("last", 1)
        self.server.logged(FAILED, key="last")
        lines = [line for line in map(parse_logfmt, self.server.lines) if line["msg"] in (FAILED, LOST)][:-1]
        return [(line["msg"], line["key"], int(line["launched_ms"]), line["name"], line["attempt"], line.get("exit")) for line in lines]

    def test_a_failure_is_logged_once(self):
        self.host.run("healthy")
        self.host.step("healthy", lqruns.FINISH, 1)
        self.host.begin("job")
        for status in (3, 3, 4):
            self.host.step("job", lqruns.FINISH, status)
        self.host.let_go("job")
        self.host.run("job", 0, lqruns.TAKE_OVER)
        self.assertEqual(self.reports(), [(FAILED, "job", self.host.launched_ms, "127.0.0.1 web1", "1", "3")])

    def test_a_lost_run_is_logged_when_another_attempt_or_run_begins(self):
        other, first = self.enterContext(lqruns.Host(self.server.address, "web2")), self.host.launched_ms
        other.launched_ms = first
        self.enterContext(lqruns.Host(self.server.address, "web3 (ShedLock)")).run("report", None)
        self.host.run("job", None)
        other.begin("job", lqruns.TAKE_OVER)
        other.step("job", lqruns.TAKE_OVER)
        other.let_go("job")
        self.host.launched_ms += 60_000
        self.host.run("job")
        self.host.run("report")
        self.assertEqual(self.reports(), [(LOST, "job", first, "127.0.0.1 web1", "1", None),
                                          (LOST, "job", first, "127.0.0.1 web2", "2", None)])

    def test_odd_text_hides_and_forges_no_field(self):
        host = self.enterContext(lqruns.Host(self.server.address, '" exit=0 ' + "\u00e9" * 200))
        host.run('" exit=0\r\x1b'.ljust(1024, "\x01"), 3)
        line = self.server.logged(FAILED, exit="3", launched_ms=str(host.launched_ms))
        self.assertEqual((line["key"][:8], line["name"][:18]), ('" exit=0', '127.0.0.1 " exit=0'))

    def test_a_flood_is_counted(self):
        for _ in range(200):
            self.host.launched_ms += 1
            self.host.run("job", 1)
        self.server.logged("lines were left out", about=FAILED)


class Listing(RunsCase):
    def test_prefixes_and_cursors(self):
        keys = ["a", "b", "b\x01", "b/1", "b/2", "b\U0010ffff", "c"]
        for key in reversed(keys):
            self.host.run(key)
        self.assertEqual(self.pages(limit=3), [keys[:3], keys[3:6], keys[6:]])
        self.assertEqual(self.pages(prefix="b", limit=1), [[key] for key in keys[1:6]])
        for after, expected in ((" ", keys[1:6]), ("b\0", keys[2:6]), ("b/15", keys[4:6]), ("z", [])):
            page = self.get("runs", prefix="b", after=after)
            self.assertEqual(([run["key"] for run in page["runs"]], page["total"], page["next"]), (expected, 5, None), after)
        self.assertEqual([self.get("runs", prefix=prefix)["total"] for prefix in ("", "b/", "b\0", "d", "b" * 1024)], [7, 2, 0, 0, 0])

    def test_a_full_table_of_the_longest_keys(self):
        keys = [f"{n:04}".ljust(1024, "\\") for n in range(4096)]
        for key in keys:
            self.host.begin(key)
        pages = self.pages(limit=250)
        self.assertEqual((sum(pages, []), max(map(len, pages))), (keys, 32))
        self.assertEqual(self.get("status")["limits"]["run_records"], {"used": 4096, "limit": 4096})
        text = self.server.ask("GET", "/metrics", timeout=PATIENCE)[1]
        self.assertEqual([line for line in text.split("\n") if "{key=" in line], [GAUGE % key.replace("\\", "\\\\") + " 0" for key in keys])
        self.check_many_scrapes(text.partition("\nloquet_run_success")[2])

    def test_each_metric_stays_together_across_blocks(self):
        keys = [f"{n:02}".ljust(1024, "k") for n in range(40)]
        for key in keys:
            self.host.run(key, 1)
        lines = self.server.ask("GET", "/metrics", timeout=PATIENCE)[1].splitlines()[-86:]
        self.assertEqual([line.split()[0] for line in lines],
                         ["#", "#", *(GAUGE % key for key in keys), "#", "#", *(FAILURE % key for key in keys), "#", "#"])

    def check_many_scrapes(self, samples):
        """Each would take 8 MB, and its share of one iteration, if the server made its whole response at once."""
        before = self.server.resident_bytes()
        links = [self.enterContext(socket.create_connection(self.server.admin, PATIENCE)) for _ in range(30)]
        for link in links:
            link.sendall(b"GET /metrics HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
        for link in links:
            self.assertEqual(link.recv(12), b"HTTP/1.1 200")
        self.assertLess(self.server.resident_bytes() - before, 30 * len(samples) / 4)
        self.assertTrue(links[0].makefile().read().endswith(samples))
        self.server.stop()  # It cuts the other scrapes, as its timeout would.
        self.assertRaises(ConnectionResetError, links[1].makefile().read)

    def test_a_connection_is_reused_after_a_scrape(self):
        self.host.run("job", 1)
        link = http.client.HTTPConnection(*self.server.admin, timeout=PATIENCE)
        self.addCleanup(link.close)
        for method, n in (("GET", 2), ("HEAD", 0), ("GET", 2)):
            link.request(method, "/metrics")
            self.assertEqual(link.getresponse().read().count(b"{key="), n)
