#!/usr/bin/python3
"""The conformance suite: plays each case with each client, and checks that the cases catch planted mistakes.

    tests/conformance/run.py [DRIVER...] [-k WORD] [--list]

Without names: all drivers, and "planted". See docs/writing-a-client.md.
"""

import argparse
import asyncio
import collections
import resource
import sys
import traceback
from time import monotonic as now

import places  # noqa: F401
import cases  # noqa: F401
from mistakes import MISTAKES
from program import Program, Wrong, drivers
from scene import CASES, Scene, Skipped, together

START_EVERY = 0.03  # seconds between the starts of cases, which then mostly wait
STALL = 0.1  # a failure may be the machine's if the suite or the driver stood still for so long
TRIES = 4
STORY_LINES = 40


class Run:
    """Cases side by side, in one process of a driver."""

    def __init__(self, program, counts):
        self.program, self.counts = program, counts
        self.stalled = 0  # when the last stall ended
        self.turn = asyncio.Lock()

    async def watch(self):
        while True:
            began = now()
            await asyncio.sleep(STALL / 2)
            await self.program.echo().over
            if now() - began > 1.5 * STALL:
                self.stalled = now()

    async def play(self, case, options):
        """The scene, with its complaints."""
        async with self.turn:  # a busy machine starts fewer
            await asyncio.sleep(START_EVERY * (10 if now() - self.stalled < 1 else 1))
            await self.program.echo().gives("ok", "unsupported")
        scene = Scene(self.program, options)
        try:
            async with scene.cleanup:  # ports stay taken until the clients are closed: another case might get them
                try:
                    await case.play(scene, **case.arguments)
                finally:
                    await scene.close_clients()
        except Skipped:
            raise
        except Exception as error:  # it fails this case, and not those beside it
            scene.complaints.append(str(error) if isinstance(error, Wrong) else traceback.format_exc())
        return scene

    async def check(self, case, mistake=None):
        """The case must pass; with a mistake it must fail, for the right reason."""
        title = f"{self.program.driver.name} {case.name}" + (f" with the mistake {mistake.name}" if mistake else "")
        for tries_left in reversed(range(TRIES)):
            try:
                scene = await self.play(case, {"mistake": mistake.name} if mistake else {})
            except Skipped:
                self.counts["skipped"] += 1
                return
            complaint = "; ".join(scene.complaints[:3])
            if (mistake.complaint in complaint) if mistake else not complaint:
                self.counts["passed"] += 1
                return
            await asyncio.sleep(STALL)
            if self.stalled < scene.began or not tries_left:
                break
            print(f"again, as the machine stalled: {title}: {complaint}", flush=True)
        self.counts["failed"] += 1
        print(f"FAILED {title}: {complaint or 'it was not caught'}", case.rule, *scene.story[-STORY_LINES:], sep="\n    ", flush=True)


def checks(driver, chosen):
    """[(case, mistake or None)]. The planted driver plays its cases without the mistake, too."""
    if driver.name != "planted":
        return [(case, None) for case in chosen]
    return [(CASES[each.case], mistake) for each in MISTAKES if CASES[each.case] in chosen for mistake in (None, each)]


async def examine(driver, chosen):
    counts, began = collections.Counter(), now()
    try:
        async with Program(driver) as program:
            run = Run(program, counts)
            watching = asyncio.create_task(run.watch())
            try:
                await together(run.check(*check) for check in checks(driver, chosen))
            finally:
                watching.cancel()
    except Wrong as wrong:
        counts["failed"] += 1
        print(f"FAILED {driver.name}: {wrong}")
    print(f"{driver.name}: {counts['passed']} right, {counts['failed']} wrong, {counts['skipped']} skipped in {now() - began:.0f} s",
          flush=True)
    return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="DRIVER")
    parser.add_argument("-k", dest="words", metavar="WORD", action="append", help="only cases with this in their name; may be repeated")
    parser.add_argument("--list", action="store_true", help="print the cases and their rules")
    options = parser.parse_args()
    chosen = [case for case in CASES.values() if any(word in case.name for word in options.words or [""])]
    if not chosen:
        parser.error("no case has such a name; see --list")
    if options.list:
        print("\n".join(f"{case.name:56} {case.rule}" for case in chosen))
        return 0
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    counts = collections.Counter()
    for driver in drivers(options.names) + ([] if options.names else drivers(["planted"])):
        counts += asyncio.run(examine(driver, chosen))
    print(f"{counts['passed']} passed, {counts['failed']} failed")
    return 1 if counts["failed"] or not counts["passed"] else 0


if __name__ == "__main__":
    sys.exit(main())
