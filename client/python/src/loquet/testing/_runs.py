"""The fake server's records of scheduled jobs ("Runs" in docs/internals/protocol.md).

It has no limit on them, and keeps no past runs. Its clock agrees with every caller's, so that a test may freeze or move the time.
"""

from __future__ import annotations

from typing import NamedTuple

from .. import _wire as wire

_HOUR_MS = 3_600_000


class _Schedule(NamedTuple):
    launched: int = 0
    next: int = 0
    offset: int = wire.NO_OFFSET

    def repeats(self, recorded: _Schedule) -> bool:
        """Returns whether a run that is recorded before this one's window is the same run in another zone."""
        if not (self.next and recorded.next > self.launched) or wire.NO_OFFSET in (self.offset, recorded.offset):
            return False
        gap_ms, lower_ms = self.next - self.launched, (recorded.offset - self.offset) * 1000
        ahead_ms = recorded.launched - self.launched + lower_ms
        is_same_time = ahead_ms >= 0 and 0 in (ahead_ms % gap_ms, ahead_ms % (recorded.next - recorded.launched))
        return is_same_time and (gap_ms > _HOUR_MS or lower_ms > 2 * _HOUR_MS)


class _Record(NamedTuple):
    schedule: _Schedule = _Schedule()
    attempts: int = 0
    # The others describe the latest attempt.
    status: int = 0
    token: int = 0
    name: bytes = b""


class Runs:
    def __init__(self) -> None:
        self._records: dict[bytes, _Record] = {}

    def forget(self, key: bytes) -> bool:
        return self._records.pop(key, None) is not None

    def apply(self, key: bytes, token: int, step: bytes, holder: bytes | None) -> tuple[bytes, bytes]:
        """Returns the name and answer of the response. `holder` is the name of the token's holder, if it holds the key."""
        kind, status, start, end, launched = wire.SHORT_STEP.unpack_from(step)
        is_long = len(step) == wire.LONG_STEP.size
        *_, following, _grace, offset = wire.LONG_STEP.unpack(step) if is_long else (0, 0, wire.NO_OFFSET)
        schedule, run = _Schedule(launched, following, offset), self._records.get(key, _Record())
        is_this, verdict = start <= run.schedule.launched < end, wire.RUN_OK
        if kind == wire.STEP_FINISH:
            if not is_this or token != run.token:
                verdict = wire.RUN_NOT_HOLDER
            elif run.status == wire.NO_STATUS:
                run = run._replace(status=status)
        elif is_this and run.status == 0:
            verdict = wire.RUN_SUCCEEDED
        elif run.schedule.launched >= end:
            verdict = wire.RUN_LATER
        elif not is_this and schedule.repeats(run.schedule):
            verdict = wire.RUN_CLOCKS_DIFFER
        elif holder is None:
            verdict = wire.RUN_NOT_HOLDER
        elif not is_this:
            run = _Record(schedule, 1, wire.NO_STATUS, token, holder)
        elif token == run.token:
            verdict = wire.RUN_OK if run.status == wire.NO_STATUS else wire.RUN_UNFINISHED
        elif kind == wire.STEP_BEGIN:
            verdict = wire.RUN_UNFINISHED
        else:
            schedule = schedule._replace(launched=run.schedule.launched) if is_long else run.schedule
            run = _Record(schedule, run.attempts + 1, wire.NO_STATUS, token, holder)
        if run.attempts:
            self._records[key] = run
        return run.name, wire.RUN_ANSWER.pack(verdict, launched, run.schedule.launched, 0, 0, run.attempts, run.status)
