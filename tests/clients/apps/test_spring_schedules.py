"""Two replicas of the Spring example of docs/programs/java.md, with the monthly job and the interval timer of that page's table."""

import functools
import itertools
import time

from tests.clients.apps.schedulercase import ERROR, Job, SchedulerCase, Service, spring_with
from tests.support import lqmanual

_, MONTHLY, INTERVAL = ([lqmanual.spans_in(cell)[0] for cell in row] for row in lqmanual.rows("docs/programs/java.md", "Schedule a job"))


class Spring(SchedulerCase):
    def start_replicas(self, schedule: str, period: str, at: str) -> Service:
        changes = {'cron = "0 0 2 * * *"': schedule, "Duration.ofDays(1)": period, '"02:00 UTC"': at}
        service = Service(self, functools.partial(spring_with, changes=changes), Job("report", 2))
        for _ in range(2):
            service.add_replica()
        self.until("the replicas have started", service.is_ready)
        return service

    def test_a_monthly_job_runs_once_on_whichever_day_it_is_called(self) -> None:
        service = self.start_replicas('cron = "* * * * * *"', *MONTHLY[1:])
        self.until("both have skipped", lambda: len({pid for _, pid, line in service.lines if "job is skipped" in line}) == 2)
        due = [each["due_ms"] for each in self.events("start")]
        self.assertEqual({time.strftime("%d %H:%M", time.gmtime(ms / 1000)) for ms in due}, {"01 02:00"})
        self.assertEqual(len(due), len(set(due)), service.story())
        self.assertNotRegex(service.story(), ERROR)

    def test_interval_timers_share_their_runs_in_silence(self) -> None:
        schedule, period, at = INTERVAL
        service = self.start_replicas(schedule.replace("PT7M", "PT2S"), period.replace("ofMinutes(7)", "ofSeconds(2)"), at)
        enough = len(self.events("finish")) + 4
        self.until("four more runs have finished", lambda: len(self.events("finish")) >= enough)
        due = [each["due_ms"] for each in self.events("start")]
        self.assertGreaterEqual(min(later - earlier for earlier, later in itertools.pairwise(due)), 1500, service.story())
        self.assertNotRegex(service.story(), ERROR)
        self.assertNotIn("a scheduled job", service.story())
