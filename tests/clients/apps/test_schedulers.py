"""The recipes of docs/schedulers.md, with three replicas of each scheduler. Only their times are changed."""

import shutil
import subprocess
import time
from collections import defaultdict

from tests.clients.apps.appcase import HERE, INSTALLED, PYTHON, ROOT, AppCase
from tests.support import lqmanual

APSCHEDULER = lqmanual.block("docs/schedulers.md", "APScheduler").text
NODE_CRON = lqmanual.block("docs/schedulers.md", "node-cron").text
GOCRON = lqmanual.block("docs/schedulers.md", "gocron").text
REPLICAS, TICKS = 3, 3
INTERVAL = 5  # seconds; the wait is 1 s and the hold 2 s
RAN, SKIPPED = "sending the report", "another replica has this run"
LINE_BUFFERED = "import sys; sys.stdout.reconfigure(line_buffering=True)\n"  # so that the replicas' lines do not mix


class Schedulers(AppCase):
    def replace(self, text, changes):
        for old, new in changes.items():
            self.assertEqual(text.count(old), 1, old)
            text = text.replace(old, new)
        return text

    def runs_per_tick(self, command):
        """Returns the number of runs in consecutive ticks, from the first in which all replicas took part."""
        def finished_ticks():
            nonlocal seen
            tick, lines = int((time.time() + 0.5) // INTERVAL), self.output().split("\n")[:-1]
            for line in lines[seen:]:
                self.check(line.endswith((RAN, SKIPPED)), "a replica logged a problem")
                outcomes[tick].append(line.endswith(RAN))
            seen = len(lines)
            first = min((each for each in outcomes if len(outcomes[each]) == REPLICAS), default=tick)
            ticks = [outcomes[first + offset] for offset in range(TICKS)]
            return len(ticks[-1]) == REPLICAS and ticks

        outcomes, seen = defaultdict(list), self.output().count("\n")
        replicas = [self.start(*command) for _ in range(REPLICAS)]
        ticks = self.until(f"{TICKS} ticks have passed", finished_ticks)
        for replica in replicas:
            self.processes.remove(replica)
            replica.kill()
            replica.wait()
        return [sum(each) for each in ticks]

    def check_recipe(self, recipe, times, option, command_for):
        recipe = self.replace(recipe, times)
        self.assertEqual(self.runs_per_tick(command_for(recipe)), [1] * TICKS)
        self.assertEqual(self.runs_per_tick(command_for(self.replace(recipe, {option: ""}))), [REPLICAS] * TICKS)

    def test_apscheduler(self):
        times = {"hour=2": f'second="*/{INTERVAL}"', "wait=5": "wait=1", "=600": "=2"}
        self.check_recipe(APSCHEDULER, times, ", keep_at_least=2", lambda text: (PYTHON, "-E", "-c", LINE_BUFFERED + text))

    def test_node_cron(self):
        times = {"0 2 * * *": f"*/{INTERVAL} * * * * *", "5000": "1000", "600_000": "2000"}
        self.check_recipe(NODE_CRON, times, ", keepAtLeast: 2000", lambda text: ("node", "--input-type=module", "--eval", text))

    def test_gocron(self):
        def build(text):
            (module / "main.go").write_text(text)
            subprocess.run(["env", "GOPROXY=off", f"GOMODCACHE={INSTALLED}/go/modules", "go", "build", "-buildvcs=false", "-o", "replica"],
                           cwd=module, check=True)
            return [module / "replica"]

        module = shutil.copytree(HERE / "go", self.folder / "go")
        subprocess.run(["go", "mod", "edit", "-require=loquet@v0.0.0", f"-replace=loquet={ROOT}/client/go"], cwd=module, check=True)
        times = {'"0 2 * * *", false': f'"*/{INTERVAL} * * * * *", true', "5*time.Second": "time.Second", "10*time.Minute": "2*time.Second"}
        self.check_recipe(GOCRON, times, ", loquet.KeepAtLeast(2*time.Second)", build)
