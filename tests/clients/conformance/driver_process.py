"""Finds, builds and runs drivers, and implements their line protocol (tests/clients/conformance/README.md)."""

import asyncio
import collections
import contextlib
import itertools
import json
import math
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from time import monotonic as now
from typing import NamedTuple
from urllib.parse import quote, unquote

from tests import BYTECODE
from tests.clients.conformance.suite_paths import BUILD, C_BUILD, HERE, ROOT

TIMEOUT = 15  # seconds to wait for any expected event
REQUEST_TIMEOUT = 5  # timeout in seconds of a request that does not wait (the "one attempt without a wait" rule)
ACQUIRING = ("acquire", "try", "acquire_all", "campaign", "adopt", "lead")  # the verbs that can report a lock
# These fields are in seconds here, but in milliseconds in the line protocol.
TIMES = ("wait", "lease", "time", "step", "max_hold", "keep_at_least", "once_per", "overdue_after")


class Failure(Exception):
    """A client did not behave as required. This is final: only the two subclasses below let a case be retried."""


class Late(Failure):
    """An assertion about elapsed time failed. The case is retried if the machine stalled."""


class Inconclusive(Failure):
    """The client behaved correctly, but by chance the test case missed the situation that it tests. It is retried."""


def need(holds, problem, kind=Failure):
    if not holds:
        raise kind(problem)


def encode(name, value):
    """Returns a field's value as it appears in a command."""
    if name in TIMES and value != "never":
        return round(value * 1000)
    if name == "value":
        return value.hex()
    return quote("\n".join(value) if name in ("keys", "items") else str(value), safe="/:,")


async def arrival(future, what, seconds=TIMEOUT):
    await asyncio.wait([future], timeout=seconds)
    need(future.done(), f"timed out after {seconds:g} s waiting for: {what}", Late)
    return future.result()


class Driver:
    """One entry of a driver.json file."""

    def __init__(self, name, folder, entry):
        self.name, self.folder, self.entry = name, folder, entry
        self.out = BUILD / "conformance" / name
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith("LOQUET_")}
        # Many cases start a driver of their own. Most of that time would go to compiling the Python client, or to Node.js
        # reading the machine's CAs.
        self.environment.pop("NODE_EXTRA_CA_CERTS", None)
        self.environment.update(PYTHONDONTWRITEBYTECODE="", PYTHONPYCACHEPREFIX=str(BYTECODE))
        self.environment.update({key: self._fill(value) for key, value in entry.get("env", {}).items()})

    def _fill(self, text):
        return text.format(out=self.out, root=ROOT, c_build=C_BUILD)

    def command(self, which):
        return [self._fill(word) for word in self.entry[which]]

    def build(self):
        if "build" in self.entry:
            self.out.mkdir(parents=True, exist_ok=True)
            if subprocess.run(self.command("build"), cwd=self.folder, env=self.environment).returncode != 0:
                sys.exit(f"cannot build the driver {self.name}")
        return self


def drivers(names):
    """Builds and returns the named drivers. If `names` is empty, returns all drivers."""
    found = {name: Driver(name, path.parent, entry)
             for path in sorted(HERE.glob("drivers/*/driver.json")) for name, entry in json.loads(path.read_text()).items()}
    for name in names:
        if name not in found:
            sys.exit(f"unknown driver {name!r}; available: {', '.join(found)}")
    return [found[name].build() for name in names or found]


class Notice(NamedTuple):
    """A line that a driver wrote at time `at` about a call or a client. `word` is its first word, such as "event" or "warning"."""
    word: str
    fields: dict
    at: float


class Call:
    """A command sent to a driver. Awaiting it sets `word` (the result, such as "ok"), `fields` and `ended`. The command
    took effect between the times `began` and `ended`. `notices` has the lines that the driver writes meanwhile.
    """

    def __init__(self, number, verb, asked, note):
        self.number, self.verb, self.asked, self.note = number, verb, asked, note
        self.began, self.ended, self.word, self.fields = now(), None, None, {}
        self.notices = []
        self.is_examined, self.notices_examined = False, 0
        # The earliest time at which the call may give up because its wait, or the lease that it depends on, is nearly over.
        self.lease_due = self.began + 0.6 * asked.get("lease", math.inf)
        self.due = min(self.began + 0.9 * (asked.get("wait") or REQUEST_TIMEOUT), self.lease_due)
        self.patience = TIMEOUT + asked.get("time", 0)  # seconds to wait for the result
        self.over = asyncio.get_running_loop().create_future()

    def __await__(self):
        yield from arrival(self.over, f"the result of {self.verb}", self.patience).__await__()
        return self

    def __getitem__(self, name):
        need(self.fields.get(name, "").isdecimal(), f"the result of {self.verb} has no number {name}")
        return int(self.fields[name])

    @property
    def text(self):
        return self.fields.get("text", "")

    def end(self, word, fields):
        self.ended, self.word, self.fields = now(), word, fields
        self.note(f"{self.number} {word} {fields}")
        self.over.set_result(None)

    def notify(self, word, fields):
        self.note(f"* {word} {fields}")
        self.notices.append(Notice(word, fields, now()))

    async def notice(self, index):
        """Waits for and returns the notice at `index`."""
        deadline = now() + TIMEOUT
        while len(self.notices) <= index:
            need(self.word is None, f"{self.verb} gave {self.word} after {len(self.notices)} notices: {self.text!r}")
            need(now() < deadline, f"timed out after {TIMEOUT} s waiting for: notice {index + 1} of {self.verb}", Late)
            await asyncio.sleep(0.01)
        self.notices_examined = max(self.notices_examined, index + 1)
        return self.notices[index]

    async def gives(self, *words):
        await self
        self.is_examined = True
        # A definite result is no mere timeout where it could be false: "unavailable" instead of "unknown", or "held" instead
        # of another failure.
        gave_up = {"unknown": True, "lost": True, "unavailable": "unknown" not in words, "held": "ok" in words}.get(self.word)
        kind = Late if gave_up and self.ended >= self.due else Failure
        need(self.word in words, f"{self.verb} gave {self.word}, not {' or '.join(words)}: {self.text!r}", kind)
        need(self.text or self.word in ("ok", "none", "cancelled", "unsupported"), f"{self.word} without a message")
        return self

    def has_unexamined_lock(self):
        """Returns whether the call has reported a lock or a term that the case has not looked at."""
        return self.word == "ok" and not self.is_examined or any(each.word == "elected" for each in self.notices[self.notices_examined:])


class Program:
    """A running driver process, used with `async with`.

    `losses` maps each lock to the times at which it was reported lost, and `loss_texts` to the last message.
    `warnings` maps each client to the notices of what it has logged.
    """

    def __init__(self, driver, environment=None):
        self.environment = {**driver.environment, **(environment or {})}
        self.driver, self.calls, self.numbers = driver, {}, itertools.count(1)
        self.losses, self.loss_texts = collections.defaultdict(list), {}
        self.warnings, self.protocol_errors = collections.defaultdict(list), []

    async def __aenter__(self):
        self.errors = tempfile.TemporaryFile()
        try:
            self.process = await asyncio.create_subprocess_exec(
                *self.driver.command("run"), cwd=self.driver.folder, env=self.environment,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors)
        except OSError as error:
            raise Failure(f"cannot start the driver {self.driver.name}: {error}") from None
        self.reading = asyncio.create_task(self._read())
        self.can_cancel = (await self.echo()).word != "unsupported"
        return self

    async def __aexit__(self, *unused):
        self.process.stdin.close()
        await asyncio.wait([self.reading], timeout=TIMEOUT)
        if not self.reading.done():
            self.process.kill()
        status = await self.process.wait()
        with self.errors:
            self.errors.seek(0)
            said = "\n".join(self.protocol_errors[:5]) + self.errors.read(4000).decode(errors="replace")
        need(status == 0 and not said, f"the driver {self.driver.name} ended with status {status}\n{said}")

    def name(self):
        return f"n{next(self.numbers)}"

    def is_stopped(self):
        """Returns whether a SIGSTOP has taken effect in every thread."""
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # A thread has just exited.
            return all(stat.read_text().rpartition(") ")[2][0] in "TZ" for stat in Path(f"/proc/{self.process.pid}/task").glob("*/stat"))
        return False

    def echo(self):
        """Sends a no-op command."""
        return self.call("cancel", call=0)

    def call(self, verb, note=lambda text: None, **fields):
        call = Call(str(next(self.numbers)), verb, fields, note)
        line = " ".join([call.number, verb, *(f"{name}={encode(name, value)}" for name, value in fields.items())])
        note(line)
        if self.reading.done() or self.process.stdin.is_closing():
            call.end("nothing", {"text": "the driver has exited"})
        else:
            self.calls[call.number] = call
            self.process.stdin.write(line.encode() + b"\n")
        return call

    async def _read(self):
        async for line in self.process.stdout:
            try:
                number, word, *rest = line.decode().rstrip("\n").split(" ")
                fields = {name: unquote(value) for name, value in (field.split("=", 1) for field in rest)}
                if (number, word) == ("*", "lost"):
                    self.losses[fields["lock"]].append(now())
                    self.loss_texts[fields["lock"]] = fields.get("text", "")
                elif (number, word) == ("*", "warning"):
                    self.warnings[fields["client"]].append(Notice(word, fields, now()))
                elif number == "*" and word in ("event", "elected", "deposed", "started", "stopped"):
                    self.calls[fields.pop("call")].notify(word, fields)
                else:
                    self.calls.pop(number).end(word, fields)
            except (ValueError, KeyError):
                self.protocol_errors.append(f"not the result of a pending command: {line!r}")
        for call in self.calls.values():
            call.end("nothing", {"text": "the driver has exited"})


class Client:
    """A client inside a driver process. Times are in seconds. A lock is identified by the Call that acquired it."""

    def __init__(self, program, note=lambda text: None):
        self.program, self.note, self.name = program, note, program.name()
        self.label = f"{program.driver.name}-{self.name}"  # unique among the clients of all drivers
        self.is_open, self.last_call = False, None
        self.on_acquiring = lambda call: None

    def call(self, verb, **fields):
        self.last_call = self.program.call(verb, self.note, **fields)
        if verb in ACQUIRING:
            self.on_acquiring(self.last_call)
        return self.last_call

    def _call_on(self, held, verb, **fields):
        call = self.call(verb, lock=held.asked["lock"], **fields)
        call.due = min(call.due, held.lease_due)
        return call

    async def open(self, addresses, **options):
        await self.call("open", client=self.name, endpoints=",".join("%s:%d" % each for each in addresses), **options).gives("ok")
        self.is_open = True
        return self

    def close(self):
        self.is_open = False
        return self.call("close", client=self.name)

    def acquire(self, key="job", verb="acquire", **numbers):
        limit = {} if "pool" in numbers or "items" in numbers else {"limit": 1}
        numbers = {"wait": 0, "lease": 30, **limit, "keep": 0, **numbers}
        return self.call(verb, client=self.name, lock=self.program.name(), key=key, **numbers)

    def acquire_all(self, keys, **numbers):
        numbers = {"wait": 0, "lease": 30, "limit": 1, "keep": 0, **numbers}
        return self.call("acquire_all", client=self.name, lock=self.program.name(), keys=keys, **numbers)

    def campaign(self, key="job", value=b"me", lease=30, **numbers):
        return self.call("campaign", client=self.name, lock=self.program.name(), key=key, value=value, lease=lease, **numbers)

    def lead(self, key="job", value=b"me", lease=30):
        return self.call("lead", client=self.name, key=key, value=value, lease=lease)

    def leader(self, key="job"):
        return self.call("leader", client=self.name, key=key)

    def observe(self, key="job"):
        return self.call("observe", client=self.name, key=key)

    def scheduled(self, key="job", once_per=86400, job="return", at="any", **options):
        """With `at` None, the command lacks that field."""
        schedule = {"once_per": once_per} if at is None else {"once_per": once_per, "at": at}
        return self.call("scheduled", client=self.name, key=key, job=job, **schedule, **options)

    def end(self, call):
        return self.call("end", call=call.number)

    def adopt(self, token, key="job", lease=30, keep=0):
        return self.call("adopt", client=self.name, lock=self.program.name(), key=key, token=token, lease=lease, keep=keep)

    def who(self, key="job"):
        return self.call("who", client=self.name, key=key)

    def check_token(self, token, key="job"):
        return self.call("check_token", client=self.name, key=key, token=token)

    def cancel(self, call):
        return self.call("cancel", call=call.number)

    def release(self, lock):
        return self._call_on(lock, "release")

    def renew(self, lock, lease=30):
        return self._call_on(lock, "renew", lease=lease)

    def check(self, lock):
        return self._call_on(lock, "check")

    def block(self, lock, time, step):
        return self._call_on(lock, "block", time=time, step=step)

    def losses(self, lock):
        return self.program.losses[lock.asked["lock"]]

    def warnings(self):
        return self.program.warnings[self.name]

    async def claimed_until(self, lock):
        """Returns a time until which the client claims to hold the lock, or 0 if it does not claim the lock."""
        check = await self.check(lock).gives("ok", "lost")
        return check.began + check["left"] / 1000 if check.word == "ok" else 0
