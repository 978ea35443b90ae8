"""Scheduled jobs: in the overview, in the view of all jobs, and in the view of a key."""

import time
from collections.abc import Iterable

from tests.cluster.upgrade.upgradecase import RELEASE
from tests.server.page.pagecase import Keys, PageCase
from tests.server.page.reverse_proxy import PATH, Proxy
from tests.support import lqprograms, lqruns, lqwire

HOSTILE = "<img src=x onerror=alert(1)>\u202e"
HOUR_MS, DAY_MS = 3_600_000, 86_400_000
LOST, MISSED = None, "missed"
NEXT = "#job-pages button:last-child"
MARKS = "return [...document.querySelectorAll(arguments[0] + ' path')].map(path => [path.classList[0], path.getAttribute('d')])"


class JobsCase(PageCase):
    def setUp(self) -> None:
        super().setUp()
        self.node = self.single()
        self.host = self.enterContext(lqruns.Host(self.node.client, "<b>web1"))
        self.today_ms = int(time.time()) // 60 * 60_000 - HOUR_MS
        self.zone("UTC")

    def zone(self, name: str) -> None:
        self.browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": name})

    def due(self, days_ago: int) -> str:
        """Makes that the host's due time, and returns it as a list shows it."""
        self.host.launched_ms = self.today_ms - days_ago * DAY_MS
        self.host.next_ms = self.host.launched_ms + DAY_MS
        return time.strftime("%a %Y-%m-%d %H:%M", time.gmtime(self.host.launched_ms / 1000))

    def daily(self, key: str, *statuses: int | str | None) -> None:
        """The last status is today's."""
        for at, status in enumerate(statuses):
            self.due(len(statuses) - 1 - at)
            if status != MISSED:
                self.host.run(key, status)

    def healthy(self, keys: Iterable[str]) -> None:
        """Gives each key one success, in few round trips."""
        self.due(0)
        wanted = list(keys)
        for first in range(0, len(wanted), 256):
            batch = wanted[first:first + 256]
            self.host.send(b"".join(lqwire.acquire_frame(key.encode(), 1) for key in batch))
            for grant in self.host.receive_many(len(batch)):
                steps = [self.host.step_frame(grant.key.decode(), grant.token, kind) for kind in (lqruns.BEGIN, lqruns.FINISH)]
                self.host.send(b"".join(steps) + lqwire.release_frame(grant.key, grant.token))
            self.host.receive_many(3 * len(batch))


class Lists(JobsCase):
    def test_a_cluster_without_jobs_shows_nothing_of_them(self) -> None:
        self.open(self.node)
        self.see("#locks", "No locks are held")
        self.assertEqual(self.texts("#views, #attention-section"), [])
        self.daily("backup", 0)
        self.see("#attention-section", "None needs attention", "1 job")
        self.see_all("#views a", ["Overview", "Jobs"])

    def test_the_first_screen_names_each_incident_of_a_week(self) -> None:
        self.daily("healthy", 0, 0, 0)
        self.daily("failed-once", 0, 3, 0, 0, 0)
        self.daily("host-died", 0, LOST, 0)
        self.daily("removed", 0, 0, MISSED, MISSED)
        self.due(2)
        self.host.begin("hangs")
        self.daily("failing", 0, 7)
        self.open(self.node)
        self.see_all("#attention td a", ["failing", "hangs", "removed", "host-died", "failed-once"])
        self.see_all("#attention .state", ["Failed", "Running, overdue", "Overdue", "Succeeded", "Succeeded"])
        self.see_all("#attention-groups a", ["3 need attention", "2 had a recent problem", "All 6 jobs"])
        self.see("#attention tr", "failed-once", f"Failed, exit code 3\n{self.due(3)}", self.due(-1))
        self.see("#attention tr", "host-died", f"Lost\n{self.due(1)}")
        self.see("#attention tr", "removed", f"Not started\n{self.due(1)}")
        self.see("#attention tr", "hangs", "on <b>web1", f"Has not ended\n{self.due(2)}")
        self.see("#figures > :last-child", "lost by live holders\n0\n", "crashes are not counted")
        self.assertLess(self.script("return attention.getBoundingClientRect().bottom"), 900)
        self.assert_readable()
        self.click("#attention [data-id=removed] a")
        self.see("#job-advice", f"No host has started the run that was due {self.due(1)}", "loquet forget")
        self.open(self.node, "#key=hangs")
        self.see("#job-advice", "may be hung", "<b>web1")

    def test_each_state_has_its_own_shape_and_words(self) -> None:
        self.daily(HOSTILE, 0, 0, 3, LOST, MISSED, 0, MISSED)
        self.due(0)
        self.host.begin(HOSTILE)
        self.open(self.node, "#view=jobs")
        self.see_all("#job-list td a", [HOSTILE.replace("\u202e", "U+202E")])
        marks = self.script(MARKS, "#job-list .strip")
        self.assertEqual([state for state, _ in marks], ["succeeded", "succeeded", "failed", "lost", "missed", "succeeded", "running"])
        self.assertEqual(len({shape for _, shape in marks}), 5)
        self.assertRegex(self.find("#job-list .strip").accessible_name,
                         f"^Newest first: running .*; 1 succeeded; missed from {self.due(2)}; "
                         f"lost {self.due(3)}, .*<b>web1; failed {self.due(4)}, exit code 3, .*; 2 succeeded$")
        self.see_all("#job-list .legend span", ["succeeded", "failed", "lost", "missed", "running"])
        self.assertEqual(self.texts("#jobs img, #jobs b"), [])
        self.assert_readable()

    def test_an_old_failure_is_found_among_as_many_jobs_as_fit(self) -> None:
        failing = [f"sync/{n}" for n in range(7)]
        self.healthy(f"job/{n}" for n in range(lqruns.RECORDS - len(failing) - 1))
        for key in failing:
            self.daily(key, 1)
        self.daily("zebra", 3, 0, 0, 0)
        self.open(self.node)
        self.see_all("#attention td a", [*failing[:5], "zebra"])
        self.see("#attention", "2 more jobs with problems")
        self.click("#attention-groups [data-id=recovered]")
        self.see_all("#job-list td a", ["zebra"])
        self.click("#job-groups [data-id=attention]")
        self.see_all("#job-list td a", failing)
        self.click("#job-groups a:last-child")
        self.until("all jobs are listed", lambda: self.texts("#job-list td a")[:10] == [*failing, "zebra", "job/0", "job/1"])
        self.assertEqual(len(self.texts("#job-list td a")), 50)

    def test_pages_that_the_server_cuts_short_skip_no_job(self) -> None:
        keys = [f"{n:02}".ljust(1000, "k") for n in range(40)]
        self.healthy(keys)
        self.open(self.node, "#view=jobs")
        first = self.until("there are jobs", lambda: self.texts("#job-list td a"))
        self.assertLess(len(first), len(keys))
        self.click(NEXT)
        self.see_all("#job-list td a", keys[len(first):])

    def test_search_and_the_way_back_by_keyboard_behind_a_proxy(self) -> None:
        self.healthy(["job/1", "other"])
        self.daily("job/10", 1)
        proxy = self.enterContext(Proxy(self.node))
        self.browser.get(proxy.url)
        self.see("#views", "Jobs")
        self.press(Keys.TAB * 3, Keys.ENTER)
        self.see_all("#job-list td a", ["job/10", "job/1", "other"])
        self.assertRegex(self.browser.title, "^Jobs")
        self.press(Keys.TAB, "job/1")
        self.see_all("#job-list td a", ["job/1", "job/10"])
        self.press(Keys.TAB * 3, Keys.ENTER)
        self.see_all("h1", ["job/1"])
        self.see("#back", "All jobs")
        self.click("#back")
        self.see_all("#job-list td a", ["job/1", "job/10"])
        self.assertEqual(self.focused().text, "job/1")
        self.assertEqual([path for _, path in proxy.requests if not path.startswith(PATH)], [])

    def test_a_job_that_is_not_watched_says_why(self) -> None:
        self.host.run("old-client")
        self.host.next_ms = 0
        self.host.run("irregular")
        self.enterContext(lqruns.Host(self.node.client, "web1 (ShedLock)")).run("spring", None)
        self.open(self.node, "#view=jobs")
        reasons = ("overdue-after is never", "schedule not known yet", "ShedLock has no schedule")
        self.see_all("#job-list td.due", [f"not watched\n{reason}" for reason in reasons])
        self.assertEqual(self.texts("#job-list td.mishap"), ["none", "none", "not recorded"])
        self.assertEqual(self.texts("#jobs .bad, #jobs .warn, #job-groups .good"), [])
        self.see("#job-groups", "3 not watched")
        self.see("#job-list [data-id=spring]", "Started", "\ndue ")
        self.click("#job-list [data-id=spring] a")
        self.see("#run-section", "not watched", "ShedLock", "Started", "not reported")

    def test_a_balancer_may_pass_the_requests_to_the_last_release(self) -> None:
        lqprograms.require(RELEASE.loquetd, "tests/parts.sh released")
        old = self.single(program=RELEASE.loquetd)
        self.enterContext(lqruns.Host(old.client)).run("failing", 3)
        proxy = self.enterContext(Proxy(self.node))
        self.browser.get(proxy.url)
        self.see("#locks", "No locks are held")
        proxy.node = old
        self.see("#attention-section", "1 needs attention", "1 not watched", "failing", "exit code 3")
        self.click("#to-jobs")
        self.see("#job-list [data-id=failing]", "Failed", "not watched")


class OneJob(JobsCase):
    def test_its_runs_are_listed_and_plotted(self) -> None:
        self.daily("backup", *[0] * 34, 3, LOST, MISSED, 0)
        self.open(self.node, "#key=backup")
        self.see("#run tbody tr", "Failed", self.due(3).split()[1], "\t3\t", "<b>web1")
        self.assertEqual(self.texts("#run th"), ["Run", "Due", "Started", "Took", "Exit code", "Host"])
        self.assertEqual(self.texts("#run td .state")[:5], ["Succeeded", "Missed", "Lost", "Failed", "Succeeded"])
        self.see("#run tbody tr:last-child", "6 succeeded", self.due(37), f"to {self.due(32)}")
        self.see("#run", "“Lost” means", "“Missed” stands for")
        self.assertEqual([len(self.script(MARKS, ".plot")), self.script("return document.querySelectorAll('.plot rect').length")], [33, 31])
        self.assertEqual(self.texts("#run b"), [])
        self.assert_readable()
        self.open(self.node, "#key=other")
        self.see("#summary", "This key is free")
        self.assertEqual(self.texts("#run-section"), [])

    def test_every_time_names_its_zone(self) -> None:
        self.zone("Asia/Tehran")
        self.host.launched_ms = 1_767_578_401_000  # 2026-01-05 02:00:01 UTC
        self.host.run("job")
        self.open(self.node, "#view=jobs")
        self.see("#job-list", "Times are in Asia/Tehran")
        self.click("#job-list td a")
        self.see("#run", "2026-01-05\n05:30:01 UTC+0330")
        self.see("#history", "Granted")
        self.click("#pause")
        self.see("#trouble", "Not refreshed since")
        self.assertNotRegex(self.texts("body")[0], r"\d\d:\d\d:\d\d(?! UTC\+0330)")
