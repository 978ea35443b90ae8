"""While a quorum's disks work, however slowly, the cluster keeps granting free keys.

The other rules excuse a fault for as long as it lasts. A fault that states `sync_ms` is not excused here: the longest pause follows
from that time. The test that records such a fault must have clients that keep asking for free keys.
"""

from tests.support.judge.case import FOREVER
from tests.support.judge.fault_free_time import uncovered
from tests.support.judge.history import MS, NS

NO_MAJORITY = "no majority"  # the `what` of a fault that only sums up the others

# A pause may include a failover: an election with a split vote, the new leader's first entry, a request and its confirmation.
PAUSE_MS, PAUSE_SYNCS = 4000, 16


def pause_max_ms(sync_ms):
    return PAUSE_MS + PAUSE_SYNCS * sync_ms


def check_disk_progress(case):
    history, grace = case.history, case.limits.grace_ms * MS
    grants = sorted((each for each in history.acquires if each.outcome == "A"), key=lambda each: each.answered)
    for fault in history.faults:
        if fault.event.get("sync_ms") is None:
            continue
        case.checked["disk progress"] += 1
        end = history.end if fault.end is None else fault.end
        others = [(other.begin, FOREVER if other.end is None else other.end + grace) for other in history.faults
                  if other is not fault and other.event["what"] != NO_MAJORITY]
        during = [(each.answered, each.answer) for each in grants if fault.begin < each.answered < end]
        moments = [(fault.begin, None), *during, (end, None)]
        for (begin, before), (until, after) in zip(moments, moments[1:]):
            if uncovered(begin, until, others) > pause_max_ms(fault.event["sync_ms"]) * MS:
                text = "nothing was granted for %.3f s, although a quorum worked with syncs of %d ms" % (
                    (until - begin) / NS, fault.event["sync_ms"])  # fmt: skip
                case.report("disk progress", text, fault.event, before, after)
