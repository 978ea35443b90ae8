"""What the comparisons have in common: reports of lq_bench, read from their JSON, by series."""

import json
import statistics
import sys

# Other processes with more than this share of a processor disturb a run: with two processors, client and server need both.
DISTURBED = 0.2


def check_clean(reports):
    """Nobody is refused: own keys are free, and a wait on a shared one outlasts the run. If anybody was refused, the
    run measured something else."""
    for report in reports:
        if report["errors"] or report["timeouts"] or report["busy"] or report["not_held"] or not report["pairs"]:
            sys.exit("a run was not clean, so nothing can be compared: %s" % json.dumps(report))


def median(reports, value):
    return statistics.median(value(r) for r in reports)


def rate(report):
    return report["pairs_per_s"]


def server_cpu(report):
    return report["server_cpu_us_per_pair"]


def ratio(ours, theirs, value=rate):
    """The median of the ratios, round by round."""
    return statistics.median(ratios(ours, theirs, value))


def ratios(ours, theirs, value=rate):
    return [value(a) / value(b) for a, b in zip(ours, theirs)]


def warn_if_disturbed(by_series):
    runs = [r for reports in by_series.values() for r in reports]
    disturbed = sum(1 for r in runs if r["others_busy"] > DISTURBED)
    if disturbed:
        print("careful: in %d of %d runs other processes and the kernel's threads took more than %.0f %% of a processor"
              % (disturbed, len(runs), DISTURBED * 100))  # fmt: skip
