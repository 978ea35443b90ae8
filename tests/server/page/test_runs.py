"""The latest runs of scheduled jobs, in the overview and in the view of a key."""

from tests.server.page.pagecase import PageCase
from tests.support import lqruns

HOSTILE = "<img src=x onerror=alert(1)>\u202e"
LAUNCHED_MS = 1_767_578_401_000  # 2026-01-05 02:00:01 UTC


class Runs(PageCase):
    def setUp(self):
        super().setUp()
        self.node = self.single()
        self.host = self.enterContext(lqruns.Host(self.node.client, "<b>web1"))
        self.host.launched_ms = LAUNCHED_MS
        self.browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "America/New_York"})

    def test_the_list_appears_with_the_first_run_and_shows_each_state(self):
        self.open(self.node)
        self.see("#locks", "No locks are held")
        self.assertEqual(self.texts("#runs-section"), [])
        self.host.run("failing")
        self.host.launched_ms += 86_400_000
        self.host.run("failing", 3)
        self.host.run("crashed", None)
        self.host.begin("working")
        self.host.run(HOSTILE)
        self.see_all("#runs td a", ["crashed", "failing", "working", HOSTILE.replace("\u202e", "U+202E")])
        self.see_all("#runs .state", ["Lost", "Failed", "Running", "Succeeded"])
        self.assertEqual(self.texts("#runs img, #runs b"), [])
        self.see("#limits li", "Run records", "4 of 4,096")
        self.assert_readable()
        self.click("#runs tr:nth-child(2) a")
        self.see("#run tbody tr", "Failed", "exit code 3", "after", "<b>web1", "2026-01-05\n21:00:01", "2026-01-04\n21:00:01")
        self.assert_readable()
        self.open(self.node, "#key=other")
        self.see("#summary", "This key is free")
        self.assertEqual(self.texts("#run-section"), [])

    def test_failures_are_counted_and_come_first_among_thousands(self):
        healthy, failed = [f"job/{n:04}" for n in range(3000)], [f"sync/{n:02}" for n in range(24)]
        for key in healthy:
            self.host.run(key)
        for key in failed:
            self.host.run(key, 1)
        self.host.run("report", None)
        self.open(self.node, "#prefix=job/")
        self.see("#attention .bad", "25 runs need attention: report (lost), sync/00 (failed), sync/01 (failed), and 22 more")
        self.see_all("#runs td a", healthy[:20])
        self.click("#attention button")
        self.see_all("#runs td a", ["report", *failed[:19]])
        self.see("#runs", "“Lost” means", "no exit code")
        self.click("#runs button:last-child")
        self.see_all("#runs td a", failed[19:] + healthy[:15])
        self.assert_readable()
        self.host.launched_ms += 1000
        for key in ("report", *failed):
            self.host.run(key)
        self.see_all("#attention p", [])

    def test_running_jobs_come_before_the_successes_on_any_page(self):
        done, running = [f"a/{n:02}" for n in range(3)], [f"b/{n:02}" for n in range(21)]
        for key in done:
            self.host.run(key)
        for key in running:
            self.host.begin(key)
        self.host.run("c", 1)
        self.open(self.node)
        self.see("#attention", "1 run needs attention")
        self.see_all("#runs td a", ["c", *running[:19]])
        self.click("#runs button:last-child")
        self.see_all("#runs td a", running[19:] + done)

    def test_every_time_names_its_zone(self):
        self.browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tehran"})
        self.host.run("job")
        self.open(self.node, "#key=job")
        self.see("#run", "2026-01-05\n05:30:01 UTC+0330")
        self.see("#history", "Granted")
        self.click("#pause")
        self.see("#trouble", "Not refreshed since")
        self.assertNotRegex(self.texts("body")[0], r"\d\d:\d\d:\d\d(?! UTC\+0330)")

    def test_the_count_of_lost_locks_says_that_it_omits_a_lost_run(self):
        self.host.run("crashed", None)
        self.open(self.node)
        self.see("#attention", "crashed (lost)")
        self.see("#figures > :last-child", "lost by live holders\n0\n", "crashes are not counted")

    def test_a_run_of_shedlock_does_not_look_like_a_failure(self):
        self.enterContext(lqruns.Host(self.node.client, "web1 (ShedLock)")).run("job", None)
        self.open(self.node)
        self.see("#runs tbody tr", "Started", "not reported")
        self.assertEqual(self.texts("#runs .bad, #runs .warn, #attention p"), [])

    def test_the_list_has_pages_and_follows_the_search(self):
        keys = [f"job/{n:02}" for n in range(25)]
        for key in keys:
            self.host.run(key)
        self.open(self.node)
        self.see_all("#runs td a", keys[:20])
        self.click("#runs button:last-child")
        self.see_all("#runs td a", keys[20:])
        self.find("#prefix").send_keys("job/1")
        self.see_all("#runs td a", keys[10:20])
        self.find("#prefix").send_keys("x")
        self.see_all("#runs-section", [])
