"""Processes the files in jobs/. Run any number of workers: each job is processed by one at a time.

A job runs again if its worker is killed or paused before removing it, so it must be safe to repeat.
"""

from pathlib import Path

import loquet

client = loquet.Client()
for job in sorted(Path("jobs").glob("*.todo")):
    lock = client.try_lock(f"jobs/{job.stem}")
    if lock is None:
        continue  # another worker has it
    with lock:
        if job.exists():  # another worker may have finished it
            result = job.read_text().upper()
            lock.check()
            job.with_suffix(".done").write_text(result)
            job.unlink()
            print("did", job.stem)
