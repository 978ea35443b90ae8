"""Builds and runs the programs in callers/, each of which times the public calls of one library.

A program reads lines of `CALL KEYS CALLERS SPINNERS SECONDS MOST PREFIX`. Its callers then share one client, and each repeats the call, at
least once, until SECONDS have passed or it has made its share of MOST calls. Meanwhile SPINNERS further threads or tasks compute, and a
task yields to its event loop every millisecond. The program answers with the number of calls, and the seconds until the last one ended.
It exits if a call fails or has the wrong outcome, and at the end of its input.

    lock        takes and releases the key PREFIX + CALLER + "/0"
    wait        does the same with a wait, although the key is free
    contended   waits for the key PREFIX + "0/0", and releases it
    set         takes and releases KEYS keys: PREFIX + CALLER + "/0", "/1" and so on
    scheduled   runs an empty job once per second, on the key PREFIX + the number of the call, so that no key repeats
    skip        calls a daily job on the key of `lock`, and skips it. If the job runs instead, a second call must skip.
    open        starts CALLERS locks per second on a fixed schedule, each on a new key. The answer ends with the median and the
                99th percentile of the milliseconds from a lock's due time to its release. Only Node.js has this call.
    age         makes MOST small objects and keeps a tenth of them for good, between two full collections

The variable CALLERS_AT has the `at` of scheduled jobs, and is empty for a release that takes none.
"""

import contextlib
import os
import pathlib
import re
import select
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import NamedTuple

from tests.bench import lqbench
from tests.bench.harness import RUN_TIMEOUT_S, cpu_seconds
from tests.support import lqprograms

ROOT = pathlib.Path(lqbench.ROOT)
SOURCES, BUILT = ROOT / "tests/bench/callers", ROOT / "build/callers"
PYTHON = ("/usr/bin/python3", "-B")
OLD = ("baseline", "twin")  # two processes with the library of the previous release
SCHEDULING = ("scheduled", "skip")

# By language: the name of its Redis library, the file that pins it, and the pattern of the version there.
PINS = {
    "python": ("redis-py", "requirements.txt", r"(?m)^redis==(\S+)"), "node": ("redlock", "package.json", r'"redlock": "(.*)"'),
    "go": ("redsync", "go.mod", r"redsync/v\d+ v(\S+)"), "java": ("Redisson", "pom.xml", r"redisson</artifactId>\s*<version>(.*)<"),
}  # fmt: skip
SCHEDULING_PINS = {"java": ("ShedLock", "pom.xml", r"shedlock[\w-]*</artifactId>\s*<version>(.*)<")}


def language_of(client: str) -> str:
    return client.partition("-")[0]


def rival_of(client: str, call: str) -> str:
    """Returns the name and version of the usual Redis library for a call. The command has none."""
    if client == "command":
        return ""
    name, file, pattern = (PINS | SCHEDULING_PINS if call in SCHEDULING else PINS)[language_of(client)]
    return "%s %s" % (name, re.findall(pattern, (SOURCES / language_of(client) / file).read_text(encoding="utf-8"))[0])


def build(client: str, baseline: pathlib.Path | None) -> None:
    """`baseline` is the folder of the previous release, with bin and source."""
    if client != "command":
        command = [SOURCES / "build.sh", language_of(client), *([baseline / "source"] if baseline else [])]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise lqbench.BenchTrouble("cannot build the callers for %s:\n%s" % (client, done.stdout + done.stderr))


class Work(NamedTuple):
    call: str
    keys: int = 1
    callers: int = 1
    spinners: int = 0


class Timer:
    """One running program."""

    def __init__(self, process: subprocess.Popen, log: pathlib.Path) -> None:
        self.process, self.log = process, log

    def cpu_s(self) -> float:
        """Includes the commands that the program has run."""
        fields = pathlib.Path("/proc/%d/stat" % self.process.pid).read_text(encoding="utf-8").rpartition(")")[2].split()
        return cpu_seconds(self.process.pid) + (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def time(self, work: Work, seconds: float, most: int, prefix: str) -> dict:
        cpu_before_s = self.cpu_s()
        with contextlib.suppress(BrokenPipeError):  # the missing answer reports it
            self.process.stdin.write(("%s %d %d %d %f %d %s\n" % (*work, seconds, most, prefix)).encode())
        if not select.select([self.process.stdout], [], [], seconds + RUN_TIMEOUT_S)[0]:
            raise subprocess.TimeoutExpired(self.process.args, seconds + RUN_TIMEOUT_S)
        if not (answer := self.process.stdout.readline().split()):
            output = self.log.read_text(encoding="utf-8", errors="replace")[:6000]
            raise lqbench.BenchTrouble("the program ended, and calls.json has its output\n" + output)
        return dict(zip(("calls", "seconds", "p50_ms", "p99_ms"), map(float, answer)), cpu_s=self.cpu_s() - cpu_before_s)


def at_of(source: pathlib.Path) -> str:
    """A release without "any" has the same rule for a job without `at`."""
    return "any" if "`any`" in (source / "docs/internals/protocol.md").read_text(encoding="utf-8") else ""


@contextlib.contextmanager
def started(client: str, library: str, address: str, baseline: pathlib.Path | None) -> Iterator[Timer]:
    """`library` is "loquet", "redis", or one of OLD."""
    is_old = library in OLD
    source = baseline / "source" if is_old else ROOT
    side, build_name = "redis" if library == "redis" else "loquet", "baseline" if is_old else "loquet"
    if client == "command":
        program = baseline / "bin/loquet" if is_old else lqprograms.find("LOQUET")
        command = [*PYTHON, SOURCES / "python/with_threads.py", client, address, program]
    else:
        class_path = "{0}/classes:{0}/{1}/driver.jar:{0}/redis/*".format(BUILT / "java", build_name)
        command = {
            "python": [*PYTHON, SOURCES / "python/with_threads.py", side, address],
            "python-asyncio": [*PYTHON, SOURCES / "python/with_asyncio.py", side, address],
            "node": ["node", "--expose-gc", SOURCES / "node/callers.js", side, address, source / "client/node"],
            "go": [BUILT / "go" / build_name, side, address], "java": ["java", "-cp", class_path, "Callers", side, address],
        }[client]  # fmt: skip
    environment = {key: value for key, value in os.environ.items() if not key.startswith("LOQUET_")}
    environment |= {"PYTHONPATH": "%s/client/python/src:%s/python" % (source, BUILT), "NODE_PATH": str(BUILT / "node/node_modules")}
    environment["CALLERS_AT"] = at_of(source)
    with tempfile.NamedTemporaryFile(prefix="lqbench-") as log, subprocess.Popen(
        command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment, start_new_session=True
    ) as process:
        try:
            yield Timer(process, pathlib.Path(log.name))
        finally:
            os.killpg(process.pid, signal.SIGKILL)
