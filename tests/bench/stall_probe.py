"""Detects stalls of the machine itself. Three processes write and sync 4 KiB blocks, each to its own file.

A period in which none of them completes a write is caused by the machine, so it would affect any server.
"""

import concurrent.futures
import os
import statistics
import tempfile
import time

WRITERS = 3
BLOCK = 4096
BLOCKS = 1024
STALL_MS = 5


def write(fd: int, seconds: float) -> list[float]:
    """Writes for `seconds`. Returns the start time, followed by the time at which each write became durable."""
    block = b"\1" * BLOCK
    times = [time.monotonic()]
    while times[-1] < times[0] + seconds:
        os.pwrite(fd, block, len(times) % BLOCKS * BLOCK)
        os.fdatasync(fd)
        times.append(time.monotonic())
    return times


def writer(folder: str, seconds: float) -> list[float]:
    with tempfile.TemporaryFile(dir=folder, buffering=0) as f:
        for _ in range(BLOCKS):
            f.write(bytes(BLOCK))
        os.fsync(f.fileno())
        return write(f.fileno(), seconds)


def gaps_ms(times: list[float]) -> list[float]:
    return [(b - a) * 1e3 for a, b in zip(times, times[1:])]


def summary(writers: list[list[float]]) -> dict:
    """Returns write and stall statistics. Stalls count only in the period when all writers were running."""
    begin, end = max(w[0] for w in writers), min(w[-1] for w in writers)
    together = sorted(t for w in writers for t in w if begin <= t <= end)
    writes = sorted(ms for w in writers for ms in gaps_ms(w))
    return {
        "seconds": max(0, end - begin),
        "writes_per_s": 1e3 / statistics.mean(writes),
        "write_ms": [writes[len(writes) * percent // 100] for percent in (50, 95, 99)],
        "stalls_ms": [ms for ms in gaps_ms(together) if ms >= STALL_MS],
    }


def run(folder: str, seconds: float) -> dict:
    with concurrent.futures.ProcessPoolExecutor(WRITERS) as pool:
        return summary(list(pool.map(writer, [folder] * WRITERS, [seconds] * WRITERS)))


def describe(probe: dict) -> str:
    stalls = probe["stalls_ms"]
    text = "Three bare writers each made %.0f durable writes per second: p50 / p95 / p99 %.2f / %.2f / %.2f ms.\n" % (
        probe["writes_per_s"], *probe["write_ms"])
    text += "In %.0f s, the machine stalled all three for %d ms or more " % (probe["seconds"], STALL_MS)
    return text + "%d times, for %.0f ms in total." % (len(stalls), sum(stalls))
