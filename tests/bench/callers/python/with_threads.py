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

Calls = dict[str, Callable[[list[str]], None]]


def loquet_calls(address: str) -> Calls:
    import loquet

    client = loquet.Client(address)

    def lock(keys: list[str]) -> None:
        with client.lock(keys[0]):
            pass

    def contended(keys: list[str]) -> None:
        with client.lock(keys[0], wait=30):
            pass

    def lock_all(keys: list[str]) -> None:
        with client.lock_all(keys):
            pass

    def scheduled(keys: list[str]) -> None:
        if not client.scheduled(keys[0], once_per=1, at="any", wait=30)(lambda: True)():
            raise RuntimeError("the job was skipped")

    return {"lock": lock, "contended": contended, "set": lock_all, "scheduled": scheduled}


def redis_calls(address: str) -> Calls:
    import redis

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
    def run(keys: list[str], *options: str) -> None:
        also = ["--also=" + key for key in keys[1:]]
        if subprocess.check_output([program, "run", "--endpoints", address, *options, *also, keys[0], "/bin/echo"]) != b"\n":
            raise RuntimeError("the job was skipped")

    return {"lock": run, "set": run, "scheduled": lambda keys: run(keys, "--once-per=1s", "--at=any", "--wait=1")}


def time_calls(calls: Calls, line: str) -> tuple[int, float]:
    name, *numbers, prefix = line.split()
    keys, callers, spinners, seconds, most = map(json.loads, numbers)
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
