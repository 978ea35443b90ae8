"""A uWSGI application that uses a lock while it loads, and then keeps another unless KEPT_LEASE is 0."""

import os
from pathlib import Path

import jobs
import loquet
import uwsgi


def other_threads():
    """Returns the line of /proc that counts how often each other thread has gone to sleep."""
    return {task.name: next(line for line in (task / "status").read_text().splitlines(True) if line.startswith("voluntary"))
            for task in Path("/proc/self/task").iterdir() if task.name != str(os.getpid())}


def application(environment, start_response):
    start_response("200 OK", [("Content-Length", "0")])
    return []


client = loquet.Client(on_event=lambda event: None)
with client.lock("migration"):
    loquet.Client().who("migration")  # This client is closed by its finalizer.
next(observer := client.election("migration").observe())  # An open observer needs no thread either.
lease = float(os.environ["KEPT_LEASE"])
kept = client.lock("kept", lease=lease, on_lost=lambda error: jobs.record("lost")) if lease else None
uwsgi.post_fork_hook = lambda: jobs.record("forked", held=bool(kept and kept.held), free=not client.who("migration"))
jobs.record("loaded", threads=other_threads(), token=kept and kept.token)
