"""Extracts figures from lq_bench reports, and formats them as Markdown.

A *series* is one setup, measured once per round: {"runs": [report, ...], "failures": [message, ...]}. If the setup has several
variants, "variant" names the one that was chosen, and "trials" has the first round's report or error message for each.
"""

import math
import statistics
from collections.abc import Callable

NAMES = {
    "loquet": "Loquet", "spread": "Loquet, clients on all nodes", "floor": "Floor", "etcd": "etcd", "zookeeper": "ZooKeeper",
    "nats": "NATS", "standalone": "Loquet", "redis": "Redis",
}  # fmt: skip

Value = Callable[[dict], float]


def rate(report: dict) -> float:
    """Returns pairs per second. A grant and a release count as half a pair each, because a slow server with many requests in flight
    completes them in alternating waves."""
    if "offered_per_s" in report:  # an open loop also counts the grants that arrive after the measurement
        return report["pairs_per_s"]
    return (report["acquire_us"]["count"] + report["pairs"]) / 2 / report["seconds"]


def server_cpu(report: dict) -> float:
    return report["server_cpu_us_per_pair"] * report["pairs_per_s"] / rate(report)


def cpu_without_client(report: dict) -> float:
    """Returns the machine's CPU time in µs per pair without the load generator. It includes kernel threads."""
    return report["machine_cpu_us_per_pair"] - report["client_cpu_us_per_pair"]


def p95(report: dict) -> float:
    return report["acquire_us"]["p95"]


def median(runs: list[dict], value: Value) -> float:
    return statistics.median(map(value, runs))


def ratios(ours: list[dict], theirs: list[dict], value: Value = rate) -> list[float]:
    """Returns the ratio within each round."""
    return [value(a) / value(b) for a, b in zip(ours, theirs)]


def ratio(ours: list[dict], theirs: list[dict], value: Value = rate) -> float:
    return statistics.median(ratios(ours, theirs, value))


def median_interval(values: list[float]) -> tuple[float, float] | None:
    """Returns a confidence interval of at least 95% for the median of independent values, or None for fewer than six. It is that
    of the sign test, which assumes no distribution, so that a run in which the machine stalled cannot distort it."""
    ordered, n = sorted(values), len(values)
    # The median lies below ordered[i] only if at most i values fall below it, and each does so with a probability of one half.
    ranks = [i for i in range(n) if sum(math.comb(n, k) for k in range(i + 1)) / 2**n <= 0.025]
    return (ordered[ranks[-1]], ordered[-1 - ranks[-1]]) if ranks else None


def runs_of(data: dict, key: str) -> list[dict]:
    return data.get(key, {}).get("runs", [])


def number(value: float) -> str:
    """Formats three significant digits, because runs do not agree on more."""
    rounded = float("%.3g" % value)
    return format(rounded, ",.0f" if rounded >= 100 or rounded == 0 else ".1f" if rounded >= 10 else ".2f")


def figure(runs: list[dict], value: Value) -> str:
    return number(median(runs, value))


def figure_and_range(runs: list[dict], value: Value) -> str:
    return "%s (%s–%s)" % (figure(runs, value), number(min(map(value, runs))), number(max(map(value, runs))))


def median_and_maximum(values: list[float]) -> str:
    return "%s / %s" % (number(statistics.median(values)), number(max(values)))


def spread_cell(data: dict, key: str, field: str) -> str:
    """Returns the median and the maximum of one field over the runs of a series."""
    return cell(data, key, lambda runs: median_and_maximum([run[field] for run in runs]))


def latency_ms(runs: list[dict], *percentiles: str, of: str = "acquire_us") -> str:
    return " / ".join(figure(runs, lambda report: report[of][name] / 1e3) for name in percentiles)


def cell(data: dict, key: str, text: Callable[[list[dict]], str]) -> str:
    """Returns text(runs) for one series, with a note if runs failed. Returns an empty string if it was not measured."""
    if key not in data:
        return ""
    runs, failures = data[key]["runs"], data[key]["failures"]
    if not runs:
        return "failed"
    return text(runs) + (" (%d of %d runs failed)" % (len(failures), len(runs) + len(failures)) if failures else "")


def table(head: list[str], rows: list[list[str]]) -> str:
    """Returns a Markdown table without the rows that have nothing but a title."""
    rows = [row for row in rows if any(row[1:])]
    return "\n".join("| %s |" % " | ".join(row) for row in (head, ["---"] * len(head), *rows))
