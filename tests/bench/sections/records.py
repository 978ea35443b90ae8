"""The commands that read run records, on a cluster that has as many full records as it can keep."""

import functools
import json
import resource
import subprocess
import time

from tests.bench import clusters, lqbench
from tests.bench.harness import RUN_TIMEOUT_S, Harness, cpu_seconds, settle
from tests.bench.reports import cell, figure, table
from tests.support import lqprograms, lqruns

KEY = lqruns.keys_of_fill(0)[-1].decode()
COMMANDS = {
    "`loquet runs`": ("runs",), "`loquet runs --json`": ("runs", "--json"), "`loquet show`": ("show", KEY),
    "`loquet show --json`": ("show", "--json", KEY), "`loquet show`, a key without a record": ("show", "--json", "other"),
}  # fmt: skip
COLUMNS = {"wall_s": "Elapsed", "command_s": "CPU of the command", "servers_s": "CPU of the servers"}
ROUNDS = 7


def clocks(cluster: clusters.Cluster) -> tuple[float, float, float]:
    """Returns the readings for COLUMNS."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.monotonic(), children.ru_utime + children.ru_stime, cpu_seconds(*cluster.pids)


def run(cluster: clusters.Loquet, words: tuple[str, ...]) -> dict:
    settle(cluster.pids)
    command, before = [lqprograms.find("LOQUET"), *words, "--admin", ",".join(cluster.admins)], clocks(cluster)
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=RUN_TIMEOUT_S, check=False)
    after = clocks(cluster)
    if done.returncode != 0:
        raise lqbench.BenchTrouble("exit status %d: %s" % (done.returncode, done.stderr))
    if words == ("runs", "--json") and (count := len(json.loads(done.stdout)["runs"])) != lqruns.RECORDS:
        raise lqbench.BenchTrouble("it listed %d of %d records" % (count, lqruns.RECORDS))
    return {name: end - start for name, start, end in zip(COLUMNS, before, after)}


def measure(harness: Harness) -> dict:
    with harness.fresh("with_runs") as cluster:
        plan = {"loquet/" + title: {"": functools.partial(run, cluster, words)} for title, words in COMMANDS.items()}
        return harness.alternate(plan, ROUNDS)


def render(data: dict) -> str:
    def in_ms(name: str, runs: list[dict]) -> str:
        return figure(runs, lambda each: 1e3 * each[name])

    return table(["Median in ms", *COLUMNS.values()], [
        [title, *(cell(data, "loquet/" + title, functools.partial(in_ms, name)) for name in COLUMNS)] for title in COMMANDS
    ])  # fmt: skip
