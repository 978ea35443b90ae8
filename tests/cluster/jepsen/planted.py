"""Plants faults in the nodes of real clusters, a few at a time, and lets the judge find them on fresh seeds.

    python3 -m tests.cluster.jepsen.planted [--with planted | --build FOLDER] [--out FOLDER] [--limit S] [NUMBER...]

A fault counts as one test. It is found when a run breaks a rule, or when a node notices by itself that something cannot be
and ends. Prints how long that took, and by which rule. The numbers are those of tests/mutants/sim.
"""

import argparse
import concurrent.futures
import os
import re
import subprocess
import sys
import time

from tests.mutants import mutants
from tests.support import junit

HERE = os.path.dirname(os.path.abspath(__file__))
LIMIT_S = 600
RUN_S = 40
AT_ONCE = 3  # Each run has its own namespaces, and mostly waits.
PROCESSES = "kill-*,freeze-*,term-*,power-*"

# What shows a fault soonest. Left out, since the simulator finds them and these runs hardly can: a bad checksum that is
# taken (12), since nothing here damages an entry that a node believes to be good; a stale completion of a write (13), which
# needs entries to be replaced while they are being written, a matter of microseconds; and a clock that is read too early
# (16) or leases that end ahead of cancels (17), which need a node to be stopped at the right moment.
FAULTS = {
    1: PROCESSES + ",isolate-leader,split",
    2: PROCESSES + ",transfer",
    3: PROCESSES,
    4: PROCESSES,
    5: PROCESSES,
    6: PROCESSES + ",isolate-follower,replace",
    7: PROCESSES,
    8: PROCESSES + ",isolate-leader",
    9: "turncoat",
    10: PROCESSES + ",transfer,isolate-leader",
    11: PROCESSES,
    14: "isolate-follower,one-way,bridge,ring",
    15: "turncoat",
    18: PROCESSES,
    21: PROCESSES,
    22: PROCESSES,
    34: "transfer",
    35: "transfer",
    36: "isolate-follower,one-way",
    37: "isolate-leader,isolate-follower,freeze-*,delay",
    53: PROCESSES,
    55: "isolate-leader,isolate-follower,freeze-*,delay",
    58: PROCESSES,
    59: PROCESSES,
    60: PROCESSES,
    62: PROCESSES,
}


def hunt(number, nemeses, options):
    """(seconds, by what), or None."""
    began = time.monotonic()
    while time.monotonic() < began + options.limit:
        command = [sys.executable, "-B", os.path.join(HERE, "jepsen.py"), "--plant", str(number), "--quiet", "--time", str(RUN_S)]
        command += ["--nemesis", nemeses, "--at-once", "2"]
        command += ["--out", options.out] if options.out else []
        command += ["--build", options.build] if options.build else ["--with", options.preset]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        bad = re.search(r"verdict: BAD: (.*)", done.stdout) or re.search(r"(Porcupine): NOT", done.stdout)
        if done.returncode == 1 and bad:
            return time.monotonic() - began, bad.group(1)
        noticed = re.search(r"level=error msg=\"([^\"]*)", done.stdout)
        if done.returncode == 2 and noticed:
            return time.monotonic() - began, "a node itself: %.100s" % noticed.group(1)
        if done.returncode != 0:
            print("a run failed:\n%s%s" % (done.stdout[-3000:], done.stderr[-3000:]), flush=True)
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("number", nargs="*", type=int)
    parser.add_argument("--with", default="planted", dest="preset")
    parser.add_argument("--build")
    parser.add_argument("--out")
    parser.add_argument("--limit", type=float, default=LIMIT_S)
    options = parser.parse_args()
    report = junit.Report("planted")
    descriptions = {mutant.number: mutant.description for mutant in mutants.load() if mutant.group == "sim"}
    numbers = options.number or list(FAULTS)
    hunts = concurrent.futures.ThreadPoolExecutor(AT_ONCE).map(lambda number: hunt(number, FAULTS[number], options), numbers)
    for number, found in zip(numbers, hunts):
        name = descriptions[number]
        if found:
            print("planted %2d, %s: found after %.0f s by %s" % (number, name, *found), flush=True)
        report.add("planted %d, %s" % (number, name), [] if found else ["not found within %.0f s" % options.limit])
    return report.close()


if __name__ == "__main__":
    sys.exit(main())
