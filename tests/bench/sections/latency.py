"""Acquire latency of three-node clusters at fixed offered rates (open loop)."""

from tests.bench.harness import PIPELINED, RIVALS, Harness, Shape
from tests.bench.reports import NAMES, cell, latency_ms, p95, runs_of, table

RATES = (1_000, 4_000, 10_000, 100_000)
SYSTEMS = ("loquet", *RIVALS)

# The depth only bounds the requests in flight. A rival gets a bound that it can drain quickly after an overload.
RIVAL_SHAPES = [Shape(16, 64), Shape(1, 1024)]


def is_sustained(runs: list[dict]) -> bool:
    return 2 * sum(report["sustained"] for report in runs) > len(runs)


def score(report: dict) -> tuple[bool, float]:
    """Prefers a variant that sustains the rate, and then the lower p95 or, in an overload, the higher throughput."""
    return report["sustained"], -p95(report) if report["sustained"] else report["pairs_per_s"]


def is_overloaded(runs: list[dict]) -> bool:
    """Returns whether every run fell so far short of its rate that a higher rate need not be tried."""
    return bool(runs) and all(report["pairs_per_s"] < 0.75 * report["offered_per_s"] for report in runs)


def measure(harness: Harness) -> dict:
    data: dict = {}
    systems = harness.selected(*SYSTEMS)
    for offered in map(harness.size, RATES):
        keys = {system: "%s/%d" % (system, offered) for system in systems}
        plan = {
            key: harness.variants(system, RIVAL_SHAPES if system in RIVALS else [PIPELINED], 1.5, "--rate", offered)
            for system, key in keys.items()
        }
        data.update(harness.alternate(plan, 3, score))
        systems = [system for system in systems if not is_overloaded(runs_of(data, keys[system]))]
    return data


def render(data: dict) -> str:
    rates = sorted({int(key.partition("/")[2]) for key in data})

    def text(system: str, offered: int) -> str:
        key = "%s/%d" % (system, offered)
        if key not in data:
            return "not sustained" if "%s/%d" % (system, rates[0]) in data else ""
        if runs_of(data, key) and not is_sustained(runs_of(data, key)):
            return "not sustained"
        variant = " (%s)" % data[key]["variant"] if "trials" in data[key] else ""
        return cell(data, key, lambda runs: latency_ms([r for r in runs if r["acquire_us"]], "p50", "p99") + variant)

    rows = [[NAMES[system], *(text(system, offered) for offered in rates)] for system in SYSTEMS]
    return table(["p50 / p99 in ms", *("{:,} pairs/s".format(offered) for offered in rates)], rows)
