"""Tests which system clocks a lease follows on each platform (docs/internals/decisions/0021-lease-clock.md)."""

import re
import runpy
import textwrap
import time
import unittest
from pathlib import Path
from unittest import mock

import loquet
from loquet import _clock
from support import Case

# Replaces every clock of the module `time`, and checks what remains of a lease as they move apart.
PROGRAM = textwrap.dedent("""
    import asyncio, threading, time
    import other_systems
    if PLATFORM != "linux":
        other_systems.imitate(PLATFORM)
    IDS = {getattr(time, name): name for name in dir(time) if name.startswith("CLOCK_")}
    clocks = {name: 1e4 * at for at, name in enumerate([*IDS.values(), "time", "monotonic", "perf_counter"])}
    for name in {"time", "monotonic", "perf_counter", "clock_gettime"} & set(dir(time)):
        setattr(time, name, read := lambda *which, name=name: clocks[IDS[which[0]] if which else name])
        setattr(time, name + "_ns", lambda *which, read=read: round(read(*which) * 1e9))
    import loquet.testing
    WALL = {"time", "CLOCK_REALTIME", "CLOCK_TAI"}

    def advance(seconds, *, asleep=0, slowed=0, wall=0):
        global clocks
        clocks = {name: value + seconds + asleep * (name in WALL | COUNT_SUSPEND) - slowed * ("RAW" not in name) + wall * (name in WALL)
                  for name, value in clocks.items()}

    def check(lock):
        left = 250 * FRACTION - 1
        for change, passed in (({}, 10), ({"slowed": 1}, 10 if FRACTION > 0.9 else 9), ({"asleep": 50}, 60),
                               ({"wall": 3600}, 10), ({"wall": -7200}, 10)):
            advance(10, **change)
            left -= passed
            assert abs(lock.remaining - left) < 1e-3, (PLATFORM, change, lock.remaining, left)
        advance(1, asleep=left - 0.5)  # The lease has ended for the client, but not yet for the server.

    async def main(server):
        async with server.async_client() as client:
            lock = await client.lock("b", lease=250, renew=False)
            lost = lock.lost
            check(lock)
            await lost.wait()

    with loquet.testing.FakeServer() as server:
        lost = threading.Event()
        check(server.client().lock("a", lease=250, renew=False, on_lost=lambda lock: lost.set()))
        lost.wait()
        asyncio.run(main(server))
""")


class Platforms(Case):
    def test_a_lease_counts_a_suspend_allows_for_ntp_and_ignores_the_wall_clock(self):
        platforms = ("linux", 0.98, {"CLOCK_BOOTTIME"}), ("darwin", 0.9, {"CLOCK_MONOTONIC"}), ("win32", 0.9, {"monotonic"})
        prelude = f"import logging, sys; logging.disable(); sys.path.append({str(Path(__file__).parent)!r})\n"
        for program in [self.start(f"{prelude}PLATFORM, FRACTION, COUNT_SUSPEND = {each}{PROGRAM}") for each in platforms]:
            self.finish(program)


class Clock(unittest.TestCase):
    def test_no_other_module_reads_a_system_clock(self):
        reads = re.compile(r"(\btime\.|from time import .*)(time|monotonic|perf_counter|clock_gettime)\b(?!, types)|loop\.time\b|_ns\(")
        self.assertEqual([path.name for path in Path(loquet.__file__).parent.rglob("*.py") if reads.search(path.read_text())],
                         ["_clock.py"])

    def test_a_delay_between_two_reads_is_not_mistaken_for_a_suspend_and_hides_none(self):
        def read(which):
            nonlocal awake
            awake += delay
            return awake + 60 * (which == time.CLOCK_BOOTTIME)

        awake = 0
        ids = {name: value for name, value in vars(time).items() if name.startswith("CLOCK_")}
        now = runpy.run_path(_clock.__file__)["now"]  # a copy, because threads of other tests may still read the clock
        with mock.patch.dict(now.__globals__, time=mock.Mock(clock_gettime=read, **ids)):
            for delay in (0, 5):
                expected = awake + delay + 60
                self.assertEqual(now(), expected)

    def test_a_slow_timer_is_not_late_and_a_suspend_shows_within_a_second(self):
        for seconds in (0.01, 1, 1.1, 1.2, 3600):
            self.assertTrue(seconds / 3600 <= _clock.timer_delay(seconds) <= min(0.9 * seconds, 1), seconds)
