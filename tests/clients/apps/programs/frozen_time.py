"""Runs a job for each key on standard input while freezegun freezes the clocks, and moves them by years."""

import asyncio
import itertools
import sys
import threading

import freezegun
import jobs
import loquet

dates = itertools.cycle(["1999-01-01", "2099-01-01"])
client = loquet.Client()
client.who("a connection from before the freeze")


async def run_async(key):
    async with loquet.AsyncClient() as async_client:
        await jobs.run_async(async_client, key)


def run(key):
    if sys.argv[1] == "asyncio":
        asyncio.run(run_async(key))
    else:
        jobs.run(client, key, lambda: clock.move_to(next(dates)))


# Without real_asyncio, freezegun also stops asyncio.sleep().
with freezegun.freeze_time("2020-01-01", real_asyncio=True) as clock:
    threads = []
    for line in sys.stdin:
        threads.append(threading.Thread(target=run, args=[line.strip()]))
        threads[-1].start()
    for thread in threads:
        thread.join()
