"""Runs the build steps and test suites (parts) listed in parts.txt.
Started by tests/run.sh, which documents the options."""

from __future__ import annotations

import argparse
import dataclasses
import math
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Container
from typing import NoReturn

from tests import BYTECODE
from tests.support.lqseed import SEED
from tests.support.runner import passes, plan, results
from tests.support.runner.job import Job
from tests.support.runner.plan import Part
from tests.support.runner.results import Result

ROOT = pathlib.Path(__file__).resolve().parents[3]
LONG_FACTOR = 20  # multiplies the time limits under LQ_LONG
SOAK_GRACE_S = 600  # A soak part ends by itself. It is killed only if its last round hangs.


@dataclasses.dataclass
class Settings:
    program: pathlib.Path  # runs the command of a part
    logs: pathlib.Path
    is_serial: bool = False
    limit_factor: float = 1
    required: Container[str] = ()  # the parts that may not be skipped as a whole
    allowed_skips: str | None = None  # the text of skips.txt, or None to allow every skip
    soak_until: float = 0  # in time.monotonic()
    silence_s: float = 30  # how long the run may print nothing
    fingerprint: Callable[[], str] = passes.fingerprint
    resumes: bool = False


def report(job: Job, result: Result) -> None:
    part = job.part
    word = "FAILED" if result.problem else "ok" if result.did_run else "skip"
    count = "" if part.counts == "-" else f"{result.passed:6} {part.counts}"
    others = {"failed": result.failed, "skipped": len(result.having("skipped")), "retried": len(result.having("retried"))}
    lines = [f"{word:6} {part.name:18} {count:13} {result.elapsed_s:5.0f} s {result.cpu_s:5.0f} s CPU"
             + "".join(f", {number} {name}" for name, number in others.items() if number)]
    if result.problem:
        lines += [*results.excerpt(result, job.log.read_text(errors="replace")), f"{result.problem}; the whole log is {job.log}"]
    print("\n    | ".join(lines), flush=True)


def show_progress(job: Job, text: str) -> None:
    print(f"{'':6} {job.part.name:18} {text}", flush=True)


def blocked(part: Part, done: dict[Part, Result]) -> Result | None:
    """Returns the result for a part whose dependency failed or was skipped, or None if the part can run."""
    needed = {other.name: result for other, result in done.items() if other.name in part.needs}
    if failed := [name for name, result in needed.items() if result.problem]:
        return Result(problem=f"not run: it needs {failed[0]}", did_run=False)
    if skipped := [name for name, result in needed.items() if not result.did_run]:
        return results.skipped_part(f"it needs {skipped[0]}")
    return None


def start(part: Part, waiting: list[Part], settings: Settings) -> Job:
    if part.run != "soak":
        return Job(part, settings.program, settings.logs, part.limit_s * settings.limit_factor, {})
    seconds = plan.soak_share(part, waiting, settings.soak_until - time.monotonic())
    seed = random.randrange(1, 1 << 30)
    print(f"{part.name} runs for {seconds} s from seed {seed}", flush=True)
    variables = {"LQ_SOAK_SECONDS": str(seconds), "LQ_SEED": str(seed)}
    return Job(part, settings.program, settings.logs, seconds + SOAK_GRACE_S, variables)


def check_skips(part: Part, result: Result, settings: Settings) -> Result:
    if part.name in settings.required:
        results.require(result)
    if settings.allowed_skips is not None:
        results.forbid_skips(part, result, settings.allowed_skips)
    return result


def passed_earlier(parts: list[Part], settings: Settings, source: str) -> dict[Part, Result]:
    """Returns the results of the parts that need not run again."""
    found = {part: result for part in parts
             if (result := passes.recall(part, settings.logs, source)) and not check_skips(part, result, settings).problem}
    left = plan.remaining(parts, found)
    print(f"{len(parts) - len(left)} of {len(parts)} parts have passed on this tree, and count without running again", flush=True)
    return {part: result for part, result in found.items() if part not in left}


def idle_seconds() -> float:
    """Returns how long the cores together have been idle since the machine started."""
    return float(pathlib.Path("/proc/uptime").read_text().split()[1])


def run(parts: list[Part], settings: Settings) -> dict[Part, Result]:
    source, is_unchanged = settings.fingerprint(), True
    done = passed_earlier(parts, settings, source) if settings.resumes else {}
    waiting = [part for part in parts if part not in done]
    jobs: list[Job] = []
    printed = time.monotonic()
    try:
        while waiting or jobs:
            while not (jobs and settings.is_serial) and (part := plan.next_part(waiting, [job.part for job in jobs])):
                waiting.remove(part)
                if result := blocked(part, done):
                    done[part] = check_skips(part, result, settings)
                else:
                    jobs.append(start(part, waiting, settings))
            before, idle_before = time.monotonic(), idle_seconds()
            time.sleep(0.1)
            idle_share = (idle_seconds() - idle_before) / max(1, len(jobs))
            for job in list(jobs):
                job.idle_s += idle_share
                job.charged_s += (time.monotonic() - before) * plan.cpu_share(job.part, [other.part for other in jobs])
                for line in job.new_progress():
                    show_progress(job, line)
                    printed = time.monotonic()
                if result := job.poll():
                    jobs.remove(job)
                    done[job.part] = check_skips(job.part, result, settings)
                    is_unchanged = is_unchanged and settings.fingerprint() == source  # A build may keep an edit that is undone.
                    if result.did_run and not result.problem and is_unchanged:
                        passes.record(job.part, settings.logs, source)
                    report(job, result)
                    printed = time.monotonic()
            if time.monotonic() - printed >= settings.silence_s:
                for job in jobs:
                    show_progress(job, job.status())
                printed = time.monotonic()
    finally:
        for job in jobs:
            job.kill()
    return done


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(os.EX_USAGE, f"tests/run.sh: {message}\n")


def minutes(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError
    return float(text)


def main() -> int:
    parser = Parser()
    for flag in ("--all", "--platforms", "--resume", "--serial", "--strict"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--release", "--long", action="store_true")
    parser.add_argument("--soak", type=minutes)
    parser.add_argument("--only", action="append", default=[])
    options = parser.parse_args()
    table = (ROOT / "tests/parts.txt").read_text()
    if options.soak and (options.all or options.release or options.platforms or options.resume):
        parser.error("--soak is a run of its own: omit --all, --release, --platforms and --resume")
    if options.platforms and (options.all or options.release):
        parser.error("--platforms is a run of its own: omit --all and --release")
    which = next((name for name in ("soak", "platforms", "release", "all") if getattr(options, name)), "quick")
    is_quick = which == "quick" and not options.only
    try:
        parts = plan.select(plan.parse(table), which, options.only)
    except ValueError as error:
        parser.error(str(error))
    build = ROOT / (os.environ.get("LQ_BUILD") or "build")
    os.environ.update(LQ_BUILD=str(build), LQ_ONLY=" ".join(options.only), PYTHONDONTWRITEBYTECODE="1")
    os.environ.setdefault("LQ_WERROR", "ON")
    started = time.monotonic()
    settings = Settings(
        ROOT / "tests/parts.sh", build / "test-logs", is_serial=options.serial, resumes=options.resume,
        limit_factor=LONG_FACTOR if os.environ.get("LQ_LONG") else 1,
        required={part.name for part in parts} if options.strict else options.only,
        allowed_skips=(ROOT / "tests/skips.txt").read_text() if options.strict else None,
        soak_until=started + 60 * (options.soak or 0))
    settings.logs.mkdir(parents=True, exist_ok=True)
    shutil.rmtree(BYTECODE, ignore_errors=True)  # Python misses an edit that keeps a file's size and its time in seconds.
    done = run(parts, settings)
    seeds = "fresh seeds" if options.soak else f"LQ_SEED={SEED}"
    hint = " This was the quick run; CI runs --all." if is_quick else ""
    print(f"Finished in {time.monotonic() - started:.0f} s, with {seeds}.{hint}")
    print("\n".join(results.timings(done) + results.summary(done)))
    return 1 if any(result.failed for result in done.values()) else 0


if __name__ == "__main__":
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("stopped")
        sys.exit(130)
    finally:
        subprocess.run([ROOT / "tests/parts.sh", "return_build_to_user"], check=False)
