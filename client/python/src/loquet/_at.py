"""Reads `at`, and refuses schedules in the order of "Due times" in docs/internals/protocol.md.

Days count from 1970, and times are seconds. Both are local: they are on the calendar of the schedule's zone.
"""

from __future__ import annotations

import re
from datetime import date, timedelta, timezone, tzinfo

from ._errors import Invalid
from ._limits import DAY

_BYTES_MAX = 200
_MONTHS = ("january", "february", "march", "april", "may", "june", "july", "august", "september", "october", "november", "december")
_DATES = ("1st", "2nd", "3rd", "4th", "5th", "6th", "7th", "8th", "9th", "10th", "11th", "12th", "13th", "14th", "15th", "16th", "17th",
          "18th", "19th", "20th", "21st", "22nd", "23rd", "24th", "25th", "26th", "27th", "28th", "29th", "30th", "31st", "last")
_WEEKDAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_TIME = r"(?:[01]?[0-9]|2[0-3]):[0-5][0-9]"
_ZONE = r"(?ai)UTC|[a-z]+(?:/[\w+-]+)+"
_SAMPLE_DAYS = range(18628, 21550)  # 2021 to 2028, in which February 29 comes twice


def words_of(at: object) -> list[str]:
    if not isinstance(at, str) or not (words := re.findall(r"(?a)\S+", at)):
        raise Invalid("at is required: repeat the job's schedule and zone, as in at='02:00 UTC' or at='Mon-Fri 09:00 Europe/Paris', "
                      "or pass at='any' for a timer that only counts an interval")
    if len(at.encode(errors="replace")) > _BYTES_MAX:
        raise Invalid(f"at is too long: use ranges, such as Mon-Fri or 09:00-17:00, to fit it into {_BYTES_MAX} bytes")
    if "*" in at or "@" in at:
        raise Invalid(f"at takes no cron expression, such as {at!r}: write days, times and a zone, as in 'Mon-Fri 02:00 UTC'")
    return words


class Days:
    """The days on which a job is due."""

    def __init__(self, words: list[str]) -> None:
        self._indexes: dict[tuple[str, ...], set[int]] = {}  # for each kind of name that `at` has, the positions of those that it lists
        for word in words:
            for names in _MONTHS, _DATES, _WEEKDAYS:
                if names not in self._indexes and (indexes := _indexes_of(word.lower(), names)):
                    self._indexes[names] = indexes
                    break
            else:
                raise Invalid(f"at cannot have {word!r} before its times: write at most one word each for months, dates and weekdays, "
                              "such as Jan,Jul or 1st,15th,last or Mon-Fri")

    def __contains__(self, day: int) -> bool:
        today = date(1970, 1, 1) + timedelta(day)
        months, dates, weekdays = self._indexes.get(_MONTHS), self._indexes.get(_DATES), self._indexes.get(_WEEKDAYS)
        if (months and today.month - 1 not in months) or (weekdays and today.weekday() not in weekdays):
            return False
        return not dates or today.day - 1 in dates or (len(_DATES) - 1 in dates and (today + timedelta(1)).day == 1)

    @property
    def has_dates(self) -> bool:
        return _DATES in self._indexes

    def refuse_misleading(self) -> None:
        if _WEEKDAYS in self._indexes and len(self._indexes.get(_DATES, _DATES)) < len(_WEEKDAYS):
            raise Invalid("at needs seven dates beside a weekday, because a day must match both: the first Monday is '1st-7th Mon'")

    def shortest_gap(self) -> int:
        """Returns the fewest days from one of these days to the next."""
        gaps: list[int] = []
        previous = 0
        for day in filter(self.__contains__, _SAMPLE_DAYS):
            if previous == day - 1:
                return 1
            if previous:
                gaps.append(day - previous)
            previous = day
        if not gaps:
            raise Invalid("at names a day that hardly ever comes: check its months, dates and weekdays")
        return min(gaps)


def _indexes_of(word: str, names: tuple[str, ...]) -> set[int]:
    """Returns an empty set unless the word is a list of these names, and of ranges of them."""
    known = {spelling: index for index, name in enumerate(names) for spelling in (name, name if names is _DATES else name[:3])}
    indexes: set[int] = set()
    for item in word.split(","):
        ends = item.split("-")
        if len(ends) > 2 or not all(end in known for end in ends):
            return set()
        first, last = known[ends[0]], known[ends[-1]]
        indexes.update((first + step) % len(names) for step in range((last - first) % len(names) + 1))
    return indexes


def read(words: list[str], period: int) -> tuple[Days, list[range], tzinfo]:
    """Returns the days, the ascending due times of each day, and the zone."""
    place = next((place for place, word in enumerate(words) if ":" in word), len(words))
    times, *rest = words[place:] or [""]
    items = times.split(",")
    if not all(re.fullmatch(f"{_TIME}(?:-{_TIME})?", item) for item in items) or (rest and rest[0].lower() in ("am", "pm")):
        raise Invalid("at needs times on the 24-hour clock, as in '02:00 UTC', '09:00,17:30 UTC' or '09:00-17:00 UTC', "
                      f"not {' '.join(words)!r}")
    days, zone = Days(words[:place]), _zone_of(" ".join(rest))
    days.refuse_misleading()
    spans = _spans_of([[int(time[:-3]) * 3600 + int(time[-2:]) * 60 for time in item.split("-")] for item in items], period, days)
    following = [*(span[0] for span in spans[1:]), days.shortest_gap() * DAY + spans[0][0]]
    if (gap := min(start - span[-1] for span, start in zip(spans, following))) < period:
        raise Invalid(f"once_per is {_duration(period)}, but the shortest gap between the due times of at is {_duration(gap)}: use at "
                      "most that. A weekly or monthly job names its day in at, as in 'Mon 02:00 UTC' or '1st 02:00 UTC'")
    return days, spans, zone


def _spans_of(items: list[list[int]], period: int, days: Days) -> list[range]:
    """Each item is a time, or the start and end of a range."""
    if len(items) == len(items[0]) == 1 and period < DAY:
        if days.has_dates:
            raise Invalid("a single time in at repeats every once_per, so the job would be due all day on its dates. A monthly job has "
                          "a once_per of one day. To repeat it, write a range, as in '1st 00:00-23:59 UTC'")
        if DAY % period:
            raise Invalid(f"once_per must divide a day if at has a single time, and {_duration(period)} does not. "
                          "A timer that only counts an interval uses at='any'")
        return [range(items[0][0] % period, DAY, period)]
    if any(item[0] > item[-1] for item in items) or any(item[-1] >= later[0] for item, later in zip(items, items[1:])):
        raise Invalid("the times of at must be in ascending order. Split a range at midnight, as in '00:00-06:00,22:00-23:00 UTC'")
    if any(len(item) == 2 and item[1] - item[0] < period for item in items):
        raise Invalid(f"a range in at is shorter than once_per, which is {_duration(period)}: "
                      "set once_per to the time between the range's runs, or write a single time")
    return [range(item[0], item[-1] + 1, period) for item in items]


def _zone_of(name: str) -> tzinfo:
    if not re.fullmatch(_ZONE, name):
        raise Invalid("at must end with one time zone after its times: UTC, or a name such as Europe/Paris"
                      + (f", not {name!r}" if name else ""))
    if name.upper() == "UTC":
        return timezone.utc
    from zoneinfo import ZoneInfo  # It would add milliseconds to the start of every program.
    try:
        return ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        raise Invalid(f"the time zone {name!r} of at is unknown: correct its name, or install tzdata, "
                      "and for an old name such as US/Eastern also tzdata-legacy") from None


def _duration(seconds: int) -> str:
    for length, unit in (DAY, "d"), (3600, "h"), (60, "min"):
        if seconds % length == 0:
            return f"{seconds // length} {unit}"
    return f"{seconds} s"
