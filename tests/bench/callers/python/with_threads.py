"""Times calls from threads, through Loquet's library, redis-py or the command. See ../../call_timer.py for the protocol.

usage: with_threads.py loquet|redis ADDRESS, or with_threads.py command ADDRESS PROGRAM
"""

import contextlib
import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from common import AT, DAY, age, require_hiredis

Calls = dict[str, Callable[[list[str]], object]]


def scheduling_calls(runs_job: Callable[[str, int], object]) -> Calls:
    """`runs_job` takes a key and a period in seconds."""

    def scheduled(keys: list[str]) -> None:
        if not runs_job(keys[0], 1):
            raise RuntimeError("the job was skipped")

    def skip(keys: list[str]) -> None:
        if runs_job(keys[0], DAY) and runs_job(keys[0], DAY):
            raise RuntimeError("the job ran twice")

    return {"scheduled": scheduled, "skip": skip}


def loquet_calls(address: str) -> Calls:
    import loquet

    client = loquet.Client(address)

    def lock(keys: list[str]) -> None:
        with client.lock(keys[0]):
            pass

    def wait(keys: list[str]) -> None:
        with client.lock(keys[0], wait=30):
            pass

    def lock_all(keys: list[str]) -> None:
        with client.lock_all(keys):
            pass

    def runs_job(key: str, once_per: int) -> bool | None:
        return client.scheduled(key, once_per=once_per, at=AT, wait=30)(lambda: True)()

    return {"lock": lock, "wait": wait, "contended": wait, "set": lock_all, **scheduling_calls(runs_job)}


def redis_calls(address: str) -> Calls:
    import redis

    require_hiredis()
    client = redis.Redis.from_url("redis://" + address)

    def lock(keys: list[str]) -> None:
        with client.lock(keys[0], timeout=30):
            pass

    def lock_all(keys: list[str]) -> None:
        with contextlib.ExitStack() as stack:
            for key in keys:
                stack.enter_context(client.lock(key, timeout=30))

    return {"lock": lock, "set": lock_all}


def command_calls(address: str, program: str) -> Calls:
    def run(keys: list[str], *options: str) -> bool:
        also = ["--also=" + key for key in keys[1:]]
        return subprocess.check_output([program, "run", "--endpoints", address, *options, *also, keys[0], "/bin/echo"]) == b"\n"

    def runs_job(key: str, once_per: int) -> bool:
        return run([key], f"--once-per={once_per}s", "--wait=1", *([f"--at={AT}"] if AT else []))

    return {"lock": run, "set": run, **scheduling_calls(runs_job)}


def time_calls(calls: Calls, line: str) -> tuple[int, float]:
    name, *numbers, prefix = line.split()
    keys, callers, spinners, seconds, most = map(json.loads, numbers)
    if name == "age":
        age(most)
        return 0, 0
    call, began, is_over = calls[name], [], threading.Event()
    barrier = threading.Barrier(callers + spinners, lambda: began.append(time.monotonic()))

    def spin() -> None:
        barrier.wait()
        while not is_over.is_set():
            pass

    def repeat(caller: int) -> int:
        own, count = [f"{prefix}{0 if name == 'contended' else caller}/{i}" for i in range(keys)], 0
        barrier.wait()
        for n in range(caller, most, callers):
            call([f"{prefix}{n}"] if name == "scheduled" else own)
            count += 1
            if time.monotonic() - began[0] >= seconds:
                break
        return count

    with ThreadPoolExecutor(callers + spinners) as pool:
        for _ in range(spinners):
            pool.submit(spin)
        try:
            return sum(pool.map(repeat, range(callers))), time.monotonic() - began[0]
        finally:
            is_over.set()


def main() -> None:
    calls = {"loquet": loquet_calls, "redis": redis_calls, "command": command_calls}[sys.argv[1]](*sys.argv[2:])
    for line in sys.stdin:
        print(*time_calls(calls, line), flush=True)


if __name__ == "__main__":
    main()
