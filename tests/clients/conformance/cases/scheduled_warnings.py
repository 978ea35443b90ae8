"""The "skip in silence only for the same tick" rule. One case covers it all, because a client that logs needs its own process."""

import asyncio

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import need
from tests.clients.conformance.scripted_runs import NO_STATUS, NOT_HOLDER, Record, due

DAY = 86400
# For each key: the record before each call, and its result. Then whether the last call warns.
HISTORIES = {
    "first-run": ([(None, "ok")], False),
    "after-success": ([((DAY, 0), "ok")], False),
    "after-failure": ([((DAY, 1), "ok")], False),
    "same-tick-done": ([((299, 0), "none")], False),
    "same-tick-running": ([((299, NO_STATUS), "none")], False),
    "same-tick-ahead": ([((-299, 0), "none")], False),
    "old-done": ([((301, 0), "none")], True),
    "old-running": ([((301, NO_STATUS), "none")], True),
    "far-ahead": ([((-301, 0), "none")], False),
    "ran-here": ([(None, "ok"), ((1, 0), "none")], True),
    "skipped-here": ([((1, 0), "none"), ((1, 0), "none")], True),
    "stood-by-here": ([((1, NO_STATUS), "none"), ((1, NO_STATUS), "none")], True),
    "after-loss": ([((DAY, NO_STATUS), "ok")], True),
    "brief-same-tick": ([((14, 0), "none")], False),
    "due-same-tick": ([((0, 0), "none")], False),
    "due-early": ([((0, 0), "none")], False),
    "due-late": ([((0, 0), "none")], True),
    "due-again": ([((0, 0), "none"), ((0, 0), "none")], True),
    # No limit on the rate may drop any of the three warnings.
    **{f"{name}-{number:02}": ([call], True) for number in range(12)
       for name, call in (("many-skips", ((301, 0), "none")), ("many-losses", ((DAY, NO_STATUS), "ok")), ("unrecorded", (None, "ok")))},
}
DUE_AGO = {"due-same-tick": 200, "due-early": -240, "due-late": DAY / 2, "due-again": 0}


@case("A call warns, naming its key, of an unexpected skip, a lost run and an unrecorded finish, and of nothing else")
async def warnings(s):
    def warned():
        return {key for key in [*HISTORIES, "next-window"] if any(key in each.fields["text"] for each in client.warnings())}

    record = Record(s)
    await s.listen()
    client = await s.isolated_client(log=1)
    record.on["finish"] = lambda finish: record.answer(finish, NOT_HOLDER if finish.key.startswith(b"unrecorded") else None)
    for key, (calls, _) in HISTORIES.items():
        at = {"at": due(DUE_AGO[key])[0]} if key in DUE_AGO else {}
        for record.before, word in calls:
            s.on["A"] = record.grant if word == "ok" else lambda acquire: s.answer(acquire, "T")
            await client.scheduled(key, once_per=60 if key.startswith("brief") else DAY, **at).gives(word)
    record.before = 0, 0
    for pause in (0.8, 0.2):
        await client.scheduled("next-window", once_per=1).gives("none")
        await asyncio.sleep(pause)
    expected = {key for key, (_, warns) in HISTORIES.items() if warns}
    await until(f"warnings about {sorted(expected - warned())}", lambda: expected <= warned(), 2)
    need(warned() == expected, f"unexpected warnings about {sorted(warned() - expected)}")
    need(len(client.warnings()) == len(expected), f"further warnings: {[each.fields['text'] for each in client.warnings()]}")
