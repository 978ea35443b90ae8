"""The conformance suite. Runs every case against every client.

    python3 -m tests.clients.conformance.run [DRIVER...] [-k WORD] [--list]

The default is all drivers. See tests/clients/conformance/README.md.
"""

import argparse
import asyncio
import hashlib
import itertools
import os
import sys
from time import monotonic as now

from tests.clients.conformance import suite_paths  # noqa: F401
from tests.clients.conformance import cases  # noqa: F401

from tests.clients.conformance.case_fixture import CASES, Scene, Weight, is_final, together, until
from tests.clients.conformance.driver_process import Inconclusive, Program, Failure, drivers
from tests.support import junit
from tests.support.lqprocess import allow_all_files
from tests.support.stall_monitor import StallMonitor, cpu_wait

START_EVERY = 0.03  # seconds between case starts; cases run concurrently and mostly sleep
STALL = 0.1  # seconds; a case that was late is retried only if the machine or the suite stalled at least this long
TRIES = 4
TRACE_LINES = 40


class Machine:
    """What the cases of all drivers share."""

    def __init__(self, monitor):
        self.monitor, self.throttled_until = monitor, 0
        self.starting, self.probing = asyncio.Lock(), asyncio.Lock()

    async def turn(self):
        """Waits until a case may start. Cases start one at a time, and more slowly on a busy machine."""
        async with self.starting:
            is_busy = now() < self.throttled_until or self.monitor.longest_since(now() - 1)
            await asyncio.sleep(START_EVERY * (10 if is_busy else 1))

    async def stall_since(self, moment):
        """Returns the longest stall since `moment`, in seconds. If there was none, returns the current CPU scheduling delay."""
        end = now()
        await until("a report from the stall monitor", lambda: self.monitor.complete_until() >= end)
        # Measure one at a time, because concurrent measurements would see each other's CPU load.
        async with self.probing:
            return self.monitor.longest_since(moment) or await asyncio.to_thread(cpu_wait, STALL)


class Run:
    """Runs cases concurrently in one driver process."""

    def __init__(self, program, machine, report):
        self.program, self.machine, self.report = program, machine, report
        self.starting = asyncio.Lock()  # Only one case of each driver asks for a turn, so the drivers alternate.

    async def play(self, case):
        """Runs one test case and returns its fixture (a Scene), which lists any problems."""
        async with self.starting:
            await self.machine.turn()
            echo = await self.program.echo().gives("ok", "unsupported")
            if echo.ended - echo.began > STALL:
                self.machine.throttled_until = now() + 1
        scene = Scene(self.program)
        await scene.play(case)
        return scene

    async def check(self, case):
        """Runs a case and records the result."""
        title, retries = f"{self.program.driver.name}/{case.name}".replace(" ", "_"), []
        for tries_left in reversed(range(TRIES)):
            scene = await self.play(case)
            if scene.skipped and not scene.problems:
                return self.report.skip(title, scene.skipped)
            problem = "; ".join(map(str, scene.problems[:3]))
            if not problem:
                return self.report.retry(title, "; ".join(retries)) if retries else self.report.add(title)
            if not tries_left or any(map(is_final, scene.problems)):
                break
            if all(isinstance(each, Inconclusive) for each in scene.problems):
                retries.append(f"attempt {len(retries) + 1} was inconclusive ({problem})")
                continue
            stall = await self.machine.stall_since(scene.began)
            if stall < STALL:
                break
            retries.append(f"attempt {len(retries) + 1} failed after a machine stall of {stall:.2f} s ({problem.splitlines()[-1]})")
        self.report.add(title, [problem, case.rule, *retries, *scene.trace[-TRACE_LINES:]])


async def run_driver(driver, chosen, machine, report):
    if not chosen:
        return
    began = now()
    # Shuffle deterministically, so that CPU-heavy cases do not run back to back, or in several drivers at once.
    chosen = sorted(chosen, key=lambda case: hashlib.sha256(f"{driver.name}/{case.name}".encode()).digest())
    try:
        async with Program(driver) as program:
            await together(map(Run(program, machine, report).check, chosen))
    except Failure as failure:
        report.add(driver.name, [str(failure)])
    print(f"{driver.name}: finished in {now() - began:.0f} s", flush=True)


async def run_drivers(chosen_drivers, chosen, monitor, report):
    """Runs all drivers side by side, which evens out the load of the slow and the fast ones. The heavy cases run afterward."""
    monitor.watch_event_loop()
    machine = Machine(monitor)
    for weight in Weight.LIGHT, Weight.HEAVY_UNTIMED:
        group = [case for case in chosen if case.weight is weight]
        await together(run_driver(driver, group, machine, report) for driver in chosen_drivers)
    for driver, case in itertools.product(chosen_drivers, chosen):
        if case.weight is Weight.HEAVY:
            await run_driver(driver, [case], machine, report)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DRIVER")
    parser.add_argument("-k", dest="words", metavar="WORD", action="append",
                        help="run only cases whose name contains WORD; may be repeated")
    parser.add_argument("--list", action="store_true", help="print the cases and their rules")
    parser.add_argument("--build", action="store_true", help="only build the drivers")
    options = parser.parse_args()
    chosen = [case for case in CASES.values() if any(word in case.name for word in options.words or [""])]
    if not chosen:
        parser.error("no case matches; see --list")
    if os.environ.get("LQ_TLS"):
        parser.error("each case decides whether to use TLS: unset LQ_TLS")
    if options.list:
        print("\n".join(f"{case.name:56} {case.rule}" for case in chosen))
        return 0
    allow_all_files()
    chosen_drivers = drivers(options.names)
    if options.build:
        return 0
    report = junit.Report("conformance")
    with StallMonitor(STALL) as monitor:
        asyncio.run(run_drivers(chosen_drivers, chosen, monitor, report))
    return report.close()


if __name__ == "__main__":
    sys.exit(main())
