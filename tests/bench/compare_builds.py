"""Server CPU for a pair of acquire and release: one loquetd over another, or the same one with other options.

    tests/cluster/upgrade/build_past_releases.sh --optimised build/baseline
    python3 -m tests.bench.compare_builds build/baseline/0.4.0/bin/loquetd build/release/server/loquetd
    python3 -m tests.bench.compare_builds LOQUETD LOQUETD --new-args="--turn-stats"

Both run all the time and get the load of 64 connections in turns, for short rounds, so that what disturbs one disturbs
the other, too. A figure is the median of the rounds' ratios. A cluster is loaded through its leader, and the CPU of its
three nodes is added up. With names, each connection tells a name of its own; a base that keeps none is told none.
Acquires have claims if the server supports them. LQ_BENCH names the load generator. Exits with 1 if a goal is missed.
"""

import argparse
import os
import shlex
import statistics
import sys

from tests.bench import lqbench, servers
from tests.bench.goals import Goals

NAME = "web-3/4711 deploy"
WARMUP_S = 0.1

Run = tuple[str, bool]  # "base" or "new", and whether clients tell names


def cpu_per_pair_us(nodes: list[servers.Server], is_named: bool, depth: int, duration_s: float) -> float:
    report = lqbench.run(
        "--target", servers.target(nodes[0]), "--server-pid", ",".join(str(node.pid) for node in nodes),
        "--connections", 64, "--depth", depth, "--warmup", WARMUP_S, "--duration", duration_s,
        *(("--name", NAME) if is_named else ()), *lqbench.claim_options(servers.target(nodes[0])),
    )  # fmt: skip
    return report["server_cpu_us_per_pair"]


def measure(sides: dict[str, list[servers.Server]], depth: int, options: argparse.Namespace) -> dict[Run, list[float]]:
    """Runs that are compared follow each other, and each is the first in every other round."""
    runs = [("new", False), ("base", False), ("base", True), ("new", True)]
    figures: dict[Run, list[float]] = {
        (side, is_named): [] for side, is_named in runs if not is_named or servers.keeps_names(sides[side][0])
    }
    for number in range(options.rounds):
        for side, is_named in reversed(figures) if number % 2 else figures:
            figures[side, is_named].append(cpu_per_pair_us(sides[side], is_named, depth, options.duration))
    return figures


def show(goals: Goals, shape: str, figures: dict[Run, list[float]], options: argparse.Namespace) -> None:
    for is_named, words, goal in ((False, "without names", options.goal), (True, "with names", options.goal_names)):
        if ("new", is_named) not in figures:
            continue
        base, new = figures.get(("base", is_named), figures["base", False]), figures["new", is_named]
        ratios = sorted(n / b for b, n in zip(base, new))
        quarter = len(ratios) // 4
        print("%s, %s: base %.2f µs, new %.2f µs; the middle half of the ratios: %.3f to %.3f"
              % (shape, words, statistics.median(base), statistics.median(new), ratios[quarter], ratios[-1 - quarter]),
              flush=True)  # fmt: skip
        goals.at_most("new over base: %s, %s" % (shape, words), statistics.median(ratios), goal, "%.3f")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for side in ("base", "new"):
        parser.add_argument(side, type=os.path.abspath, help="path of a loquetd")
        parser.add_argument("--%s-args" % side, type=shlex.split, default=[], help="more options for it, behind a =")
    parser.add_argument("--mode", choices=servers.MODES, action="append", help="only this one")
    parser.add_argument("--depth", type=int, action="append", help="requests in flight on a connection (1, and 16)")
    parser.add_argument("--rounds", type=int, default=15, help="(15)")
    parser.add_argument("--duration", type=float, default=0.5, help="seconds of each run in a round (0.5)")
    parser.add_argument("--goal", type=float, default=1.03, help="the highest ratio without names (1.03)")
    parser.add_argument("--goal-names", type=float, default=1.08, help="and with them (1.08)")
    return parser.parse_args()


def main() -> int:
    options = parse()
    goals = Goals()
    print("%d processors, load %.2f" % (os.cpu_count(), os.getloadavg()[0]))
    try:
        for mode in options.mode or servers.MODES:
            with (
                servers.started(mode, options.base_args, options.base) as base,
                servers.started(mode, options.new_args, options.new) as new,
            ):
                for depth in options.depth or (1, 16):
                    figures = measure({"base": base, "new": new}, depth, options)
                    show(goals, "%s, depth %d" % (mode, depth), figures, options)
    except (*servers.TROUBLE, OSError) as trouble:
        sys.exit("compare_builds: %s" % trouble)
    return 0 if goals.show() else 1


if __name__ == "__main__":
    sys.exit(main())
