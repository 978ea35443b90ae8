"""The work of the manual's examples of `scheduled`. The other files in this folder do the same in their languages.

It appends "ready", "start" and "finish" to the ledger. It lasts while the file `busy` exists, and stops if its lock is lost.
This one also fails while a file has the name of its job.
"""

import json
import os
import time

import loquet

REPLICA = os.getpid()  # Celery runs the job in a child process.


def note(event: str, **fields: int) -> None:
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(json.dumps({"event": event, "key": os.environ["JOB"], "pid": REPLICA, "ms": time.time() * 1000, **fields}) + "\n")


def send_report() -> None:
    note("start", due_ms=round(loquet.current_run().launched.timestamp() * 1000))
    while os.path.exists("busy"):
        loquet.current_lock().check()
        time.sleep(0.1)
    if os.path.exists(os.environ["JOB"]):
        raise RuntimeError("the report failed")
    note("finish")


note("ready")
