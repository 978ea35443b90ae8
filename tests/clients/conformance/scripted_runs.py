"""The run record of a scripted server ("Runs" in docs/internals/protocol.md), and the steps that the cases of scheduled calls share."""

import struct
import time
from typing import NamedTuple

from tests.clients.conformance.case_fixture import Skipped
from tests.clients.conformance.driver_process import need
from tests.support import frames

BEGIN, TAKE_OVER, FINISH = 1, 2, 3
OK, SUCCEEDED, UNFINISHED, LATER, NOT_HOLDER, CLOCKS_DIFFER, FULL = range(7)
NO_STATUS, NO_OFFSET = 256, -2**31
LEVEL_LONG_STEPS = 8
STAGES = ("query", "locked_query", "begin", "finish")


class Step(NamedTuple):
    kind: int
    status: int
    start: int
    end: int
    launched: int


def step_of(request):
    step = Step(*struct.unpack_from(">BBQQQ", request.value))
    is_valid = step.kind in (BEGIN, TAKE_OVER, FINISH) and (step.kind == FINISH or not step.status)
    need(is_valid and step.start <= step.launched < step.end, f"an invalid step: {step}")
    return step


def schedule_of(request):
    """Returns `next`, `grace` and `offset` of a long step."""
    return struct.unpack(">QIi", request.value[26:])


def due(seconds_ago, period=86400):
    """Returns `at` for a run that was due up to a minute longer ago than that, and its due time in milliseconds."""
    moment = int(time.time() - seconds_ago) // 60 * 60
    return time.strftime("%a %H:%M UTC" if period > 86400 else "%H:%M UTC", time.gmtime(moment)), 1000 * moment


def require_call(s):
    if not s.program.driver.entry.get("scheduled"):
        raise Skipped("the client has no scheduled calls")


class Record:
    """Serves a scheduled call at every stage, unless the case says otherwise. Create it before the servers, which then have level 8.

    A stage with a function in `on` is passed to it. `before` describes the recorded run: how many seconds before the call's
    `launched` it was launched, and its status. It is None if there is no record. The server's clock is `behind` by that many seconds.
    """

    def __init__(self, s, before=None):
        require_call(s)
        self.s, self.before, self.on, self.instance, self.behind = s, before, {}, 7, 0
        self.requests = {stage: [] for stage in STAGES}
        self.tokens = {}  # that of each key's latest grant, until it is released
        s.level = LEVEL_LONG_STEPS
        s.serve("K")
        s.refuse_watches()
        s.on.update(A=self.grant, R=self._release, r=self._take, C=lambda cancel: None)

    def grant(self, acquire):
        self.tokens[acquire.key] = self.s.grant(acquire)

    def _release(self, release):
        self.tokens.pop(release.key, None)
        self.s.succeed(release)

    def _stage(self, request):
        if step_of(request).kind == FINISH:
            return "finish"
        return "begin" if request.token else "locked_query" if request.key in self.tokens else "query"

    def _take(self, request):
        level, size = request.conn.level, len(request.value)
        need(size == (42 if level >= LEVEL_LONG_STEPS else 26), f"a step of {size} bytes at level {level}")
        stage = self._stage(request)
        self.requests[stage].append(request)
        self.on.get(stage, self.answer)(request)

    def answer(self, request, verdict=None):
        """Responds as a server would, or else with `verdict`."""
        step, (age, status) = step_of(request), self.before or (0, 0)
        launched, attempts = (step.launched - round(age * 1000), 1) if self.before else (0, 0)
        is_this = step.start <= launched < step.end
        if verdict is None:
            verdict = (OK if step.kind == FINISH else SUCCEEDED if is_this and not status else LATER if launched >= step.end
                       else NOT_HOLDER if not request.token else UNFINISHED if is_this and step.kind == BEGIN else OK)
        if verdict == OK:
            launched, attempts = (launched, 2) if is_this else (step.launched, 1)
            status = step.status if step.kind == FINISH else NO_STATUS
        name = b"10.1.2.3 " + frames.OTHER_HOLDER.encode() if attempts else b""
        request.conn.send(frames.run_answer(request, self.instance, verdict, launched, attempts, status, name, self.behind))

    def withhold(self, stage):
        """Leaves the requests of a stage to the case, which gets them from `s.next("r")`."""
        self.on[stage] = self.s.inbox.append

    def resume(self, stage):
        """Serves a stage again, including the requests that it has received."""
        del self.on[stage]
        for request in self.requests[stage]:
            self.answer(request)

    def expect_statuses(self, *expected):
        found = {step_of(request).status for request in self.requests["finish"]}
        need(found == set(expected), f"the finishes have the statuses {sorted(found)}, not {list(expected)}")


async def never_starts(call, *words):
    await call.gives(*words)
    need(not call.notices, f"the job started, although the call gave {call.word}")
    return call


async def runs(call, word="ok"):
    """Returns the fields of the job's only start, as numbers."""
    await call.gives(word)
    starts = [notice for notice in call.notices if notice.word == "started"]
    need(len(starts) == 1, f"the job started {len(starts)} times")
    return {name: int(starts[0].fields[name]) for name in ("token", "launched", "attempt")}
