"""The work that every Python application does under a lock. It reports to the test through a ledger (see appcase.py).

A job has a `key`. Under the key "endless" it works until its lock is lost; under any other key it works briefly.
"""

import asyncio
import json
import os
import time

import loquet

LEASE = 5
STEP = 0.02
MOST_STEPS = 3000


def record(event, key="", **fields):
    """Appends one line with a single write, so that the ledger orders the events of all processes."""
    ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND)
    os.write(ledger, json.dumps({"event": event, "key": key, "pid": os.getpid(), **fields}).encode() + b"\n")
    os.close(ledger)


def steps(key):
    return range(MOST_STEPS if key == "endless" else 1)


def run(client, key, step=lambda: None):
    record("start", key)
    try:
        with client.lock(key, wait=60, lease=LEASE) as lock:
            record("enter", key, token=lock.token)
            for _ in steps(key):
                time.sleep(STEP)
                step()
                lock.check()
            record("leave", key, token=lock.token)
        step()
    except loquet.Lost as error:
        record("lost", key, text=str(error))
    else:
        record("done", key)


async def run_async(client, key):
    """Like `run`, but never checks the lock, because a loss cancels the block."""
    record("start", key)
    try:
        async with client.lock(key, wait=60, lease=LEASE) as lock:
            record("enter", key, token=lock.token)
            for _ in steps(key):
                await asyncio.sleep(STEP)
            record("leave", key, token=lock.token)
    except loquet.Lost as error:
        record("lost", key, text=str(error))
    else:
        record("done", key)


class Scheduler:
    """A lock that an application tries to take while it loads, possibly before its server forks the workers."""

    def __init__(self, client):
        self.lock = client.try_lock("scheduler", lease=200)
        if self.lock:
            record("elected")

    def report(self):
        record("scheduler", held=bool(self.lock and self.lock.held))
