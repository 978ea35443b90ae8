"""What deploy/examples/queues/tasks.py leaves to the reader. As a program, it submits the jobs on standard input."""

import json
import os
import sys
import time

import jobs


def send_invoice(invoice, lock):
    """Works for the invoice's seconds, and then for as long as its gate exists."""
    jobs.record("enter", time=time.time(), **invoice)
    try:
        time.sleep(invoice["seconds"])
        for _ in range(jobs.MOST_STEPS):
            if not os.path.exists(f"gate{invoice['number']}"):
                break
            time.sleep(jobs.STEP)
            lock.check()
        jobs.record("done", **invoice)
    finally:
        jobs.record("leave", **invoice)


if __name__ == "__main__":
    from tasks import bill

    for each in map(json.loads, sys.stdin):
        bill.delay(each["tenant"], each["customer"], each)
