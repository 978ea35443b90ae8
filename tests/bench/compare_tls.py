"""Measures the effect of 500 clients with expired certificates on the latency of 64 valid connections.

The result is the median of the per-round ratios. The 500 clients reconnect as soon as they are refused. They simulate
other machines, so they run at the lowest priority. LOQUETD and LQ_BENCH select the binaries. Exits with 1 if a goal is missed.
"""

import argparse
import contextlib
import multiprocessing
import os
import pathlib
import statistics
import sys
import tempfile
import threading
import time

from tests.bench import lqbench, servers
from tests.bench.goals import Goals
from tests.support import lqpki, lqwire
from tests.support.lqprocess import allow_all_files

STRANGERS = 500
SETTLE_S = 5  # pause before measuring; longer than the server's delay in refusing a certificate
REFUSED = 'loquet_refused_connections_total{port="client"}'


class Setup:
    def __init__(self, folder: str) -> None:
        self.ca = lqpki.Authority(folder)
        self.client, self.operator = self.ca.client("worker"), self.ca.client("operator")
        rights = pathlib.Path(folder, "rights")
        rights.write_text("".join(f"lock other-{number} theirs/*\n" for number in range(99)) + "admin operator *\nlock worker *\n")
        self.flags = [*self.ca.node().flags(), f"--rights={rights}"]

    def started(self, mode: str) -> contextlib.AbstractContextManager[list[servers.Server]]:
        return servers.started(mode, self.flags, tls=self.operator.context())


def load(nodes: list[servers.Server], variables: dict[str, str], duration_s: float) -> dict:
    return lqbench.run("--target", servers.target(nodes[0]), "--server-pid", ",".join(str(node.pid) for node in nodes),
                       "--connections", 64, "--warmup", 0.1, "--duration", duration_s, variables=variables)


def ratio(what: str, rounds: list[tuple[float, float]]) -> float:
    print("%s: %.1f µs without, %.1f µs with" % (what, *map(statistics.median, zip(*rounds))), flush=True)
    return statistics.median(second / first for first, second in rounds)


def retry(address: tuple[str, int], files: lqpki.Files, seconds: float) -> None:
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    context, until = files.context(), time.monotonic() + seconds

    def one() -> None:
        while time.monotonic() < until:
            with contextlib.suppress(OSError, lqwire.Ended, lqwire.Silence), lqwire.Connection(address, tls=context) as connection:
                connection.ping()

    for _ in range(STRANGERS):
        threading.Thread(target=one).start()


def strangers_at(mode: str, setup: Setup, goals: Goals, n_rounds: int) -> None:
    def p99() -> float:
        return load(nodes, setup.client.environment(), 4)["acquire_us"]["p99"]

    rounds, rates = [], []
    for _ in range(n_rounds):
        with setup.started(mode) as nodes:
            calm = p99()
            crowd = multiprocessing.Process(target=retry, args=(nodes[0].address, setup.ca.wrong("expired"), 60), daemon=True)
            crowd.start()
            time.sleep(SETTLE_S)
            began, before = time.monotonic(), nodes[0].samples()[REFUSED]
            rounds.append((calm, p99()))
            rates.append((nodes[0].samples()[REFUSED] - before) / (time.monotonic() - began))
            crowd.kill()
    print(f"{mode}: refused %.0f a second" % statistics.median(rates))
    goals.at_most(f"p99 of an acquire, with them over without: {mode}", ratio("p99", rounds), 2, "%.2f")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5, help="(5)")
    options, goals = parser.parse_args(), Goals()
    allow_all_files()
    try:
        with tempfile.TemporaryDirectory() as folder:
            setup = Setup(folder)
            for mode in servers.MODES:
                strangers_at(mode, setup, goals, options.rounds)
    except servers.TROUBLE as trouble:
        sys.exit(f"compare_tls: {trouble}")
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
