"""Plants faults in the nodes of real clusters, a few at a time, and lets the judge find them.

    python3 -m tests.cluster.jepsen.planted [--with planted | --build FOLDER] [--out FOLDER] [--limit S] [NUMBER...]

A fault counts as one test. It is found when a run breaks a rule, or when a node notices by itself that something cannot be
and ends. Prints how long that took, and by which rule. The numbers are those of protocol/base/lq_planted_faults.h.
"""

import argparse
import concurrent.futures
import itertools
import os
import re
import subprocess
import sys
import time

from tests.support import junit
from tests.support.lqseed import SEED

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
    1: ("commits what only the leader has", PROCESSES + ",isolate-leader,split"),
    2: ("applies a command again that was applied", PROCESSES + ",transfer"),
    3: ("Expire ends whatever grant holds the key", PROCESSES),
    4: ("Expire ends a lease that runs on", PROCESSES),
    5: ("gives a token a second time", PROCESSES),
    6: ("a snapshot leaves out a waiter", PROCESSES + ",isolate-follower,replace"),
    7: ("table time is based anew on each entry", PROCESSES),
    8: ("answers before the commit", PROCESSES + ",isolate-leader"),
    9: ("the vote is not stored", "turncoat"),
    10: ("resends a command under a new number", PROCESSES + ",transfer,isolate-leader"),
    11: ("a cancelled waiter stays in the queue", PROCESSES),
    14: ("a grant is delivered however old it is", "isolate-follower,one-way,bridge,ring"),
    15: ("messages leave before term and vote are durable", "turncoat"),
    18: ("leases run by a clock that the system corrects", PROCESSES),
    21: ("a reader comes in past a writer who waits", PROCESSES),
    22: ("after a cancel, waiters come in beyond the limit", PROCESSES),
    34: ("an expiry causes no event", "transfer"),
    35: ("the installation of a snapshot causes no event", "transfer"),
    36: ("a node that is not ready keeps its watches", "isolate-follower,one-way"),
    37: ("the first event does not go through the log", "isolate-leader,isolate-follower,freeze-*,delay"),
    53: ("the number of holders is taken as the free slot", PROCESSES),
    55: ("a check does not go through the log", "isolate-leader,isolate-follower,freeze-*,delay"),
    58: ("lists of different sizes are not compared", PROCESSES),
    59: ("only the lowest slot of a grant counts as held", PROCESSES),
    60: ("a reserved item is granted", PROCESSES),
    62: ("a request passes a waiter onto slots that it could use", PROCESSES),
}


def hunt(number, nemeses, options):
    """(seconds, by what), or None."""
    began, seeds = time.monotonic(), itertools.count(SEED + 1000 * number)
    while time.monotonic() < began + options.limit:
        command = [sys.executable, "-B", os.path.join(HERE, "jepsen.py"), "--plant", str(number), "--quiet", "--time", str(RUN_S)]
        command += ["--nemesis", nemeses, "--at-once", "2", "--seed", str(next(seeds))]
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
    numbers = options.number or list(FAULTS)
    hunts = concurrent.futures.ThreadPoolExecutor(AT_ONCE).map(lambda number: hunt(number, FAULTS[number][1], options), numbers)
    for number, found in zip(numbers, hunts):
        name = FAULTS[number][0]
        if found:
            print("planted %2d, %s: found after %.0f s by %s" % (number, name, *found), flush=True)
        report.add("planted %d, %s" % (number, name), [] if found else ["not found within %.0f s" % options.limit])
    return report.close()


if __name__ == "__main__":
    sys.exit(main())
