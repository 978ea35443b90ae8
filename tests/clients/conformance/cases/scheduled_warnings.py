"""The rules "skip in silence only for the same tick" and "warn of a late start".

One case covers them both, because a client that logs needs its own process.
"""

import re
import time
from typing import NamedTuple

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import need
from tests.clients.conformance.scripted_runs import NO_STATUS, NOT_HOLDER, Record, due, step_of

HOUR, DAY = 3600, 86400


class Call(NamedTuple):
    word: str
    age: float | None = None  # how many seconds before the call the recorded run was launched, if there is a record
    status: int = 0
    due_ago: float | None = 600  # roughly; None stands for `any`
    once_per: int = DAY
    options: dict = {}


# For each key: its calls, and whether the last one warns.
HISTORIES = {
    "first-run": ([Call("ok")], False),
    "after-success": ([Call("ok", DAY)], False),
    "after-failure": ([Call("ok", DAY, 1)], False),
    "same-tick-done": ([Call("none", 299)], False),
    "same-tick-running": ([Call("none", 299, NO_STATUS)], False),
    "same-tick-ahead": ([Call("none", -299)], False),
    "old-done": ([Call("none", 301)], True),
    "old-running": ([Call("none", 301, NO_STATUS)], True),
    "far-ahead": ([Call("none", -301)], False),
    "ran-here": ([Call("ok"), Call("none", 1)], True),
    "skipped-here": ([Call("none", 1), Call("none", 1)], True),
    "stood-by-here": ([Call("none", 1, NO_STATUS), Call("none", 1, NO_STATUS)], True),
    "next-window": ([Call("none", 1, due_ago=HOUR), Call("none", 1)], False),
    "after-loss": ([Call("ok", DAY, NO_STATUS)], True),
    "brief-same-tick": ([Call("none", 149, due_ago=200, once_per=600)], False),
    "brief-old": ([Call("none", 151, due_ago=200, once_per=600)], True),
    "due-early": ([Call("none", -180, due_ago=-240)], False),
    "late-skip": ([Call("none", 13 * HOUR, due_ago=13 * HOUR)], True),
    "any-old": ([Call("none", 17 * HOUR, due_ago=None)], False),
    "any-again": ([Call("ok", due_ago=None), Call("none", 1, due_ago=None)], False),
    "any-loss": ([Call("ok", DAY, NO_STATUS, due_ago=None)], True),
    "daily-late": ([Call("ok", due_ago=12 * HOUR + 1)], True),
    "daily-in-time": ([Call("ok", due_ago=12 * HOUR - 120)], False),
    "weekly-late": ([Call("ok", due_ago=4 * DAY, once_per=7 * DAY)], True),
    "weekly-in-time": ([Call("ok", due_ago=3 * DAY, once_per=7 * DAY)], False),
    "twice-a-day": ([Call("ok", due_ago=11 * HOUR, once_per=12 * HOUR)], False),
    "within-grace": ([Call("ok", due_ago=13 * HOUR, options={"overdue_after": 14 * HOUR})], False),
    "beyond-grace": ([Call("ok", due_ago=15 * HOUR, options={"overdue_after": 14 * HOUR})], True),
    "never-overdue": ([Call("ok", due_ago=23 * HOUR, options={"overdue_after": "never"})], False),
    # No limit on the rate may drop any of the four warnings.
    **{f"{name}-{number:02}": ([call], True) for number in range(12)
       for name, call in (("many-skips", Call("none", 301)), ("many-losses", Call("ok", DAY, NO_STATUS)), ("unrecorded", Call("ok")),
                          ("many-delays", Call("ok", due_ago=13 * HOUR)))},
}


async def make_call(s, record, client, key, call, warns):
    def answer(query):
        # The call began between `before` and now. Take the end by which a delay cannot change whether it warns.
        launched = (before if warns else time.time()) - (call.age or 0)
        record.before = None if call.age is None else (step_of(query).launched / 1000 - launched, call.status)
        record.answer(query)

    record.on["query"], before = answer, time.time()
    s.on["A"] = record.grant if call.word == "ok" else lambda acquire: s.answer(acquire, "T")
    at = "any" if call.due_ago is None else due(call.due_ago, call.once_per)[0]
    await client.scheduled(key, once_per=call.once_per, at=at, **call.options).gives(call.word)


@case("A call warns, naming its key, of an unexpected skip, a lost run, a late start and an unrecorded finish, and of nothing else")
async def warnings(s):
    def warned():
        return {key: each.fields["text"] for key in HISTORIES for each in client.warnings() if key in each.fields["text"]}

    record = Record(s)
    await s.listen()
    client = await s.isolated_client(log=1)
    record.on["finish"] = lambda finish: record.answer(finish, NOT_HOLDER if finish.key.startswith(b"unrecorded") else None)
    for key, (calls, warns) in HISTORIES.items():
        for call in calls:
            await make_call(s, record, client, key, call, warns)
    expected = {key for key, (_, warns) in HISTORIES.items() if warns}
    await until(f"warnings about {sorted(expected - set(warned()))}", lambda: expected <= set(warned()), 2)
    need(set(warned()) == expected, f"unexpected warnings about {sorted(set(warned()) - expected)}")
    need(len(client.warnings()) == len(expected), f"further warnings: {[each.fields['text'] for each in client.warnings()]}")
    launched = next(step_of(begin).launched for begin in record.requests["begin"] if begin.key == b"daily-late")
    text, day = warned()["daily-late"], time.strftime("%Y-%m-%d.%H:%M", time.gmtime(launched / 1000))
    need(re.search(day, text) and re.search(r"(?i)\bat\b", text), f"the warning does not name the due time and at: {text!r}")
