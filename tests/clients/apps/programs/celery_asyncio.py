"""Celery tasks whose coroutine hangs under a lock. As a program, it submits a task for each line "TASK KEY SOFT_LIMIT" of its input."""

import asyncio
import functools
import os
import sys
from collections.abc import Callable, Coroutine
from typing import Any

import celery
import jobs
from celery.exceptions import SoftTimeLimitExceeded

import loquet

app = celery.Celery(broker=os.environ["BROKER"])
app.conf.update(task_ignore_result=True, worker_enable_remote_control=False)
client, client_of_kept_loop = loquet.AsyncClient(), loquet.AsyncClient()
loop_of_worker = functools.cache(asyncio.new_event_loop)


async def hang(client: loquet.AsyncClient, key: str, lease: float, max_hold: float | None = None) -> None:
    async with client.lock(key, wait=60, lease=lease, max_hold=max_hold):
        jobs.record("enter", key)
        await asyncio.sleep(3600)


def run(runner: Callable[[Coroutine[Any, Any, None]], None], work: Coroutine[Any, Any, None], key: str) -> None:
    try:
        runner(work)
    except SoftTimeLimitExceeded:
        jobs.record("limit", key)
    except loquet.Lost:
        jobs.record("lost", key)


@app.task(name="asyncio_run")
def asyncio_run(key: str, limit: float) -> None:
    run(asyncio.run, hang(client, key, lease=200), key)  # Only a release frees the key in time.


@app.task(name="kept_loop")
def kept_loop(key: str, limit: float) -> None:
    run(loop_of_worker().run_until_complete, hang(client_of_kept_loop, key, jobs.LEASE), key)


@app.task(name="kept_loop_with_max_hold")
def kept_loop_with_max_hold(key: str, limit: float) -> None:
    run(loop_of_worker().run_until_complete, hang(client_of_kept_loop, key, jobs.LEASE, max_hold=limit + 2), key)


if __name__ == "__main__":
    for task, key, limit in map(str.split, sys.stdin):
        app.send_task(task, [key, float(limit)], soft_time_limit=float(limit))
