"""The "Due times" of docs/internals/protocol.md. Times are in seconds since 1970: in UTC, or if `local` on the zone's calendar."""

from __future__ import annotations

import re
from datetime import datetime, timedelta, timezone, tzinfo

from ._errors import Invalid

_HOUR, _DAY, _WEEK = 3600, 86400, 604800
_LEAD_MS = 300_000  # Windows begin this much early, because a worker's clock may be behind its scheduler's.
_WEEKDAYS = ("thursday", "friday", "saturday", "sunday", "monday", "tuesday", "wednesday")  # 1970 began on a Thursday.
_DAY_NUMBERS = {name: number for number, full in enumerate(_WEEKDAYS) for name in (full, full[:3])}
_AT = rf"(?ai)\s*(?:({'|'.join(_DAY_NUMBERS)})\s+)?([01]?\d|2[0-3]):([0-5]\d)\s+(UTC|[a-z]+(?:/[\w+-]+)+)\s*"


class Periods:
    """The periods of a job that has `at`."""

    def __init__(self, at: str, once_per: float) -> None:
        if not isinstance(at, str) or not (match := re.fullmatch(_AT, at)):
            raise Invalid(f"at must be a time and its zone, such as '02:00 UTC' or 'Mon 02:00 Europe/Paris', not {at!r:.80}")
        day, hour, minute, zone = match.groups()
        if not (once_per == _WEEK if day else once_per % 1 == 0 and _DAY % once_per == 0):
            raise Invalid("once_per must be 7 days if at has a weekday, and otherwise whole seconds that divide a day, "
                          f"not {once_per:.10g} s. A monthly job uses one day")
        self._zone, self._length = _zone_of(zone), int(once_per)
        self._phase = (_DAY_NUMBERS[day.lower()] if day else 0) * _DAY + int(hour) * _HOUR + int(minute) * 60

    def around(self, call_ms: int) -> tuple[int, range]:
        """Returns the due time and the window of a call, in milliseconds."""
        lead_ms = min(_LEAD_MS, self._length * 1000 // 12)
        time = (call_ms + lead_ms) // 1000
        offset = self._offset(time)
        local = time + offset - (time + offset - self._phase) % self._length
        if self._length <= _HOUR:
            due, end = local - offset, local - offset + self._length
        else:
            while (end := self._first_instant(local + self._length)) <= time:  # The clocks were set back across a due time.
                local += self._length
            due = self._first_instant(local)
        return max(due * 1000, 1), range(max(due * 1000 - lead_ms, 1), end * 1000 - lead_ms)

    def _offset(self, time: int) -> int:
        moment = datetime(1970, 1, 1, tzinfo=timezone.utc) + timedelta(seconds=time)
        return (moment.astimezone(self._zone).utcoffset() or timedelta()) // timedelta(seconds=1)

    def _first_instant(self, local: int) -> int:
        """Returns when the zone's clocks first reach or pass a local time."""
        time = local - max(self._offset(local - 2 * _DAY), self._offset(local + 2 * _DAY))
        while time + self._offset(time) < local:
            time += 60
        return time


def _zone_of(name: str) -> tzinfo:
    if name.upper() == "UTC":
        return timezone.utc
    from zoneinfo import ZoneInfo  # It would add milliseconds to the start of every program.
    try:
        return ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise Invalid(f"the time zone {name!r:.80} of at is unknown: correct its name, or install tzdata") from None
