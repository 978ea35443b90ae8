"""Times calls from asyncio tasks, through Loquet's library or redis-py. See ../../call_timer.py for the protocol.

usage: with_asyncio.py loquet|redis ADDRESS
"""

import asyncio
import contextlib
import json
import sys
import time
from collections.abc import Awaitable, Callable

from common import AT, DAY, age, require_hiredis

Calls = dict[str, Callable[[list[str]], Awaitable[None]]]


def loquet_calls(address: str) -> Calls:
    import loquet

    client = loquet.AsyncClient(address)

    async def lock(keys: list[str]) -> None:
        async with client.lock(keys[0]):
            pass

    async def wait(keys: list[str]) -> None:
        async with client.lock(keys[0], wait=30):
            pass

    async def lock_all(keys: list[str]) -> None:
        async with client.lock_all(keys):
            pass

    async def job() -> bool:
        return True

    def runs_job(key: str, once_per: int) -> Awaitable[bool | None]:
        return client.scheduled(key, once_per=once_per, at=AT, wait=30)(job)()

    async def scheduled(keys: list[str]) -> None:
        if not await runs_job(keys[0], 1):
            raise RuntimeError("the job was skipped")

    async def skip(keys: list[str]) -> None:
        if await runs_job(keys[0], DAY) and await runs_job(keys[0], DAY):
            raise RuntimeError("the job ran twice")

    return {"lock": lock, "wait": wait, "contended": wait, "set": lock_all, "scheduled": scheduled, "skip": skip}


def redis_calls(address: str) -> Calls:
    import redis.asyncio

    require_hiredis()
    client = redis.asyncio.Redis.from_url("redis://" + address)

    async def lock(keys: list[str]) -> None:
        async with client.lock(keys[0], timeout=30):
            pass

    async def lock_all(keys: list[str]) -> None:
        async with contextlib.AsyncExitStack() as stack:
            for key in keys:
                await stack.enter_async_context(client.lock(key, timeout=30))

    return {"lock": lock, "set": lock_all}


async def spin() -> None:
    while True:
        end = time.monotonic() + 0.001
        while time.monotonic() < end:
            pass
        await asyncio.sleep(0)


async def time_calls(calls: Calls, line: str) -> tuple[int, float]:
    name, *numbers, prefix = line.split()
    keys, callers, spinners, seconds, most = map(json.loads, numbers)
    if name == "age":
        age(most)
        return 0, 0
    spinning = [asyncio.create_task(spin()) for _ in range(spinners)]
    call, began = calls[name], time.monotonic()

    async def repeat(caller: int) -> int:
        own, count = [f"{prefix}{0 if name == 'contended' else caller}/{i}" for i in range(keys)], 0
        for n in range(caller, most, callers):
            await call([f"{prefix}{n}"] if name == "scheduled" else own)
            count += 1
            if time.monotonic() - began >= seconds:
                break
        return count

    counts = await asyncio.gather(*map(repeat, range(callers)))
    for task in spinning:
        task.cancel()
    return sum(counts), time.monotonic() - began


async def main() -> None:
    calls = {"loquet": loquet_calls, "redis": redis_calls}[sys.argv[1]](sys.argv[2])
    while line := await asyncio.to_thread(sys.stdin.readline):
        print(*await time_calls(calls, line), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
