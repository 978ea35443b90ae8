"""Runs the build steps and test suites (parts) listed in parts.txt.
Started by tests/run.sh, which documents the options."""

import argparse
import os
import pathlib
import signal
import sys
import time
from typing import NoReturn

import failures
import plan
import results
from job import Job
from plan import Part
from results import Result

ROOT = pathlib.Path(__file__).resolve().parents[2]
LONG_FACTOR = 20  # multiplies the time limits under --long


def report(job: Job, result: Result) -> None:
    part = job.part
    word = "FAILED" if result.problem else "ok" if result.did_run else "skip"
    count = "" if part.counts == "-" else f"{result.passed:6} {part.counts}"
    others = {"failed": result.failed, "skipped": len(result.skipped), "retried": len(result.retried)}
    lines = [f"{word:6} {part.name:18} {count:13} {time.monotonic() - job.started:5.0f} s {job.cpu_s:5.0f} s CPU"
             + "".join(f", {number} {name}" for name, number in others.items() if number)]
    if result.problem:
        lines += [*failures.excerpt(job.log.read_text(errors="replace")), f"{result.problem}; the whole log is {job.log}"]
    print("\n    | ".join(lines), flush=True)


def blocked(part: Part, done: dict[Part, Result]) -> Result | None:
    """Returns the result for a part whose dependency failed or was skipped, or None if the part can run."""
    needed = {other.name: result for other, result in done.items() if other.name in part.needs}
    if failed := [name for name, result in needed.items() if result.problem]:
        return Result(failed=1, problem=f"not run: it needs {failed[0]}", did_run=False)
    if skipped := [name for name, result in needed.items() if not result.did_run]:
        return results.skipped_part(f"it needs {skipped[0]}")
    return None


def run(parts: list[Part], program: pathlib.Path, logs: pathlib.Path, factor: float = 1, at_once: int = 2) -> dict[Part, Result]:
    waiting = list(parts)
    jobs: list[Job] = []
    done: dict[Part, Result] = {}
    try:
        while waiting or jobs:
            while len(jobs) < at_once and (part := plan.next_part(waiting, [job.part for job in jobs])):
                waiting.remove(part)
                if result := blocked(part, done):
                    done[part] = result
                else:
                    jobs.append(Job(part, program, logs, part.limit_s * factor))
            before = time.monotonic()
            time.sleep(0.1)
            for job in list(jobs):
                if job.part.kind != "batch" or len(jobs) == 1:
                    job.charged_s += time.monotonic() - before
                if result := job.poll():
                    jobs.remove(job)
                    done[job.part] = result
                    report(job, result)
    finally:
        for job in jobs:
            job.kill()
    return done


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(os.EX_USAGE, f"tests/run.sh: {message}\n")


def main() -> int:
    parser = Parser()
    for flag in ("--all", "--long", "--serial", "--strict", "--list"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--only", action="append", default=[])
    options = parser.parse_args()
    table = (ROOT / "tests/runner/parts.txt").read_text()
    if options.list:
        print(table, end="")
        return 0
    which = "long" if options.long else "all" if options.all else "quick"
    is_quick = which == "quick" and not options.only
    try:
        parts = plan.select(plan.parse(table), which, options.only)
    except ValueError as error:
        parser.error(str(error))
    build = ROOT / (os.environ.get("LQ_BUILD") or "build")
    os.environ.update(LQ_BUILD=str(build), PYTHONDONTWRITEBYTECODE="1")
    os.environ.setdefault("LQ_WERROR", "OFF" if is_quick else "ON")
    if options.long:
        os.environ["LQ_LONG"] = "1"
    logs = build / "test-logs"
    logs.mkdir(parents=True, exist_ok=True)
    started = time.monotonic()
    done = run(parts, ROOT / "tests/lib/parts.sh", logs, LONG_FACTOR if options.long else 1, 1 if options.serial else 2)
    results.require(done, {part.name for part in parts} if options.strict else set(options.only))
    print(f"Finished in {time.monotonic() - started:.0f} s." + (" This was the quick run; CI runs --all." if is_quick else ""))
    print("\n".join(results.summary(done)))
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
