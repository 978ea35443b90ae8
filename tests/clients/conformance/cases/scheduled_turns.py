"""The rules "one window" and "wait for a turn" of a scheduled call."""

import asyncio
import itertools
import time

from tests.clients.conformance.case_fixture import REQUEST_TIMEOUT, SLACK, case, took, until
from tests.clients.conformance.driver_process import Late, need
from tests.clients.conformance.scripted_runs import (BEGIN, CLOCKS_DIFFER, FINISH, FULL, NO_OFFSET, NO_STATUS, NOT_HOLDER, TAKE_OVER,
                                                     UNFINISHED, Record, due, never_starts, runs, schedule_of, step_of)
from tests.support import frames

DAY = 86400
RUNNING, FAILED, DONE = (1, NO_STATUS), (1, 1), (1, 0)  # this run, launched a second before the call


async def released(s, record):
    await until("the lock is released", lambda: not record.tokens, REQUEST_TIMEOUT)


@case("A call queries, acquires, queries, begins, finishes and releases, all with the one window of any",
      once_per=(1, DAY, 366 * DAY), take_over=(0, 1))
async def steps(s, once_per, take_over):
    record, client, before = Record(s), await s.start(), time.time()
    start = await runs(client.scheduled(once_per=once_per, take_over=take_over))
    sent = [request for request in s.requests if request.kind in "rAR"]
    need([request.kind for request in sent] == list("rArrrR"), f"the client sent {', '.join(map(str, sent))}", Late)
    first, acquire, second, begin, finish, release = sent
    need((acquire.limit, acquire.lease) == (1, 30), f"unexpected acquire: {acquire}")
    need([each.token for each in (first, second, begin, finish)] == [0, 0, release.number, release.number], "a step has the wrong token")
    need((step_of(begin).kind, step_of(finish).kind) == (TAKE_OVER if take_over else BEGIN, FINISH), "a step is of the wrong kind")
    windows = {step_of(request)[2:] for request in s.seen("r")}
    need(len(windows) == 1, f"the steps have several windows: {windows}")
    since, to, launched = windows.pop()
    need(before - 0.002 <= launched / 1000 <= time.time(), f"the launch {launched} is not the time of the call")
    need(launched - since == to - launched == 750 * once_per, f"the window is from {since - launched} to {to - launched} ms")
    schedules = {schedule_of(request) for request in s.seen("r")}
    need(schedules == {(launched + 3000 * once_per, 7200, NO_OFFSET)}, f"for {launched}, the steps have {schedules}")
    need(start == {"token": release.number, "launched": launched, "attempt": 1}, f"the job saw {start}")
    record.expect_statuses(0)


DUE = {"on_time": (0, DAY), "early": (-240, DAY), "late": (23 * 3600, DAY), "hourly": (3000, 3600), "weekly": (6 * DAY, 7 * DAY)}


@case("Every step and the job get the due time, and the window is that run's period", when=DUE)
async def due_time(s, when):
    period = DUE[when][1]
    at, launched = due(*DUE[when])
    Record(s, (period, 0))
    start = await runs((await s.start()).scheduled(once_per=period, at=f"\t{at}\r\n"))
    windows = {step_of(request)[2:] for request in s.seen("r")}
    need(windows == {(launched - 300_000, launched + 1000 * period - 300_000, launched)}, f"for {launched}, the steps have {windows}")
    need(start["launched"] == launched, f"the job saw {start}")


@case("Any record in the window is this run, even if it was not launched at the due time", age=(-DAY + 301, -1, 300))
async def due_window(s, age):
    Record(s, (age, 0))
    await never_starts((await s.start()).scheduled(at=due(0)[0]), "none")


@case("A call that is early for its due time waits until the servers accept that, but a wrong clock ends it",
      how=("early", "no_time_left", "wrong_clock", "closed"))
async def too_early(s, how):
    def refuse(query):
        record.answer(query, CLOCKS_DIFFER if len(record.requests["query"]) < 3 or how != "early" else None)

    record, client = Record(s), await s.start()
    record.behind, record.on["query"] = 310 if how == "wrong_clock" else 150, refuse
    call = client.scheduled(at=due(-240)[0], **({"wait": 0} if how == "no_time_left" else {}))
    if how == "early":
        await runs(call)
        took(call, 2, 2)
    elif how == "closed":
        await until("a query", lambda: record.requests["query"])
        client.close()
        took(await never_starts(call, "closed"), 0, 1)
    else:
        took(await never_starts(call, "invalid"), 0, 0.5)
        need("tzdata" not in call.text, f"the message blames the zone: {call.text!r}")


@case("An invalid key, once_per, at or overdue_after is refused before anything is sent")
async def refused(s):
    Record(s)
    client = await s.start()
    for arguments in ({"once_per": 0}, {"once_per": 0.999}, {"once_per": 366 * DAY + 1}, {"key": ""}, {"key": "a\nb"}, {"at": ""},
                      {"at": "02:00"}, {"at": "02:00 Europe/Atlantis"}, {"at": "0 2 * * *"}, {"at": "02:00 UTC", "once_per": 1.5},
                      {"once_per": 1.5}, {"at": "Mon-Fri 02:00 UTC", "once_per": 7 * DAY}, {"overdue_after": 0}, {"overdue_after": 0.999},
                      {"overdue_after": 366 * DAY + 1}):
        await never_starts(client.scheduled(**arguments), "invalid")
    call = await never_starts(client.scheduled("a\0b"), "invalid")
    need("NUL" in call.text, f"the message does not name the cause: {call.text!r}")
    need(not s.seen("r") + s.seen("A"), "the client sent a request")


@case("A call fails at once inside a `loquet run` of its own key, but not of another")
async def enclosed(s):
    Record(s)
    await s.listen()
    client = await s.isolated_client({"LOQUET_KEY": "job"})
    for take_over in (0, 1):
        call = await never_starts(client.scheduled("job", take_over=take_over), "invalid")
        need("enclosing 'loquet run'" in call.text, f"the message does not name the cause: {call.text!r}")
    need(not s.seen("r") + s.seen("A"), "the client sent a request")
    await runs(client.scheduled("job-2"))


@case("Below feature level 6, or without the permission, a call fails at once", why=("level", "F3", "F1"))
async def not_allowed(s, why):
    Record(s).on["query"] = lambda query: s.fail(query, frames.NO_RIGHT if why == "F1" else frames.LEVEL)
    call = (await s.start(level=5 if why == "level" else 6)).scheduled()
    took(await never_starts(call, "denied" if why == "F1" else "invalid"), 0, 1)
    need(why == "F1" or "level 6" in call.text, f"the message does not name the level: {call.text!r}")
    need(not s.seen("A"), "the client acquired the key")


@case("A success skips, and a failure, a later run or a wrong clock ends the call", stage=("query", "locked_query", "begin"),
      state=("succeeded", "failed", "later", "clocks"))
async def judged(s, stage, state):
    def answer(request):
        record.before = {"succeeded": DONE, "failed": FAILED, "later": (-400, NO_STATUS), "clocks": None}[state]
        record.behind = 310 if state == "clocks" else 0
        record.answer(request, CLOCKS_DIFFER if state == "clocks" else None)

    record = Record(s)
    record.on[stage] = answer
    await never_starts((await s.start()).scheduled(once_per=400), {"succeeded": "none", "clocks": "invalid"}.get(state, "unfinished"))
    need(bool(s.seen("A")) == (stage != "query"), f"the client sent {len(s.seen('A'))} acquires")
    need(stage == "begin" or not record.requests["begin"], "the client sent a begin")
    record.expect_statuses()
    await released(s, record)


@case("Only OK starts the job", verdict=(FULL, NOT_HOLDER, UNFINISHED, 99))
async def begin_refused(s, verdict):
    record = Record(s)
    record.on["begin"] = lambda begin: record.answer(begin, verdict)
    words = {FULL: ["busy"], NOT_HOLDER: ["lost"], UNFINISHED: ["unfinished"]}.get(verdict, ["unknown", "unavailable", "invalid"])
    await never_starts((await s.start()).scheduled(), *words)
    record.expect_statuses()
    if verdict != NOT_HOLDER:
        await released(s, record)


@case("The run before the window does not count, however it ended", status=(0, 1, NO_STATUS))
async def earlier_run(s, status):
    Record(s, (0.75 * DAY + 0.001, status))
    need((await runs((await s.start()).scheduled()))["attempt"] == 1, "a new run is not at its first attempt")


STANDING_BY = {"usual": ({}, 33), "lease": ({"lease": 100}, 103), "wait": ({"wait": 10}, 10), "no_wait": ({"wait": 0}, 0),
               "half": ({"once_per": 40}, 20)}


@case("A bystander skips only if the key stays held for a lease and a margin, or until the deadline", options=STANDING_BY)
async def bystander(s, options):
    Record(s, RUNNING)
    s.on["A"] = lambda acquire: s.answer(acquire, "T")
    options, wait = STANDING_BY[options]
    call = await never_starts((await s.start()).scheduled(**options), "none")
    need(len(s.seen("A")) == 1 and s.seen("A")[0].wait <= wait + 0.002, f"the client sent {', '.join(map(str, s.seen('A')))}")
    need(s.seen("A")[0].wait >= wait - (call.ended - call.began) - 0.1, f"{s.seen('A')[0]} should wait for {wait} s", Late)


@case("The record decides after a bystander's wait, whether that ends with the lock or without", granted=(0, 1), end=("done", "failed"))
async def bystander_sees_end(s, granted, end):
    def answer(acquire):
        record.before = DONE if end == "done" else FAILED
        record.grant(acquire) if granted else s.answer(acquire, "T")

    record = Record(s, RUNNING)
    s.on["A"] = answer
    await never_starts((await s.start()).scheduled(), "none" if end == "done" else "unfinished")
    await released(s, record)


@case("An outage proves nothing to a bystander, which waits again or reports it", outage=("ends", "lasts"))
async def bystander_outage(s, outage):
    def fail(acquire):
        s.on["A"] = lambda again: None
        server.crash()
        if outage == "ends":  # The wait of 4 s ends first.
            asyncio.get_running_loop().call_later(5.5, recover)

    def recover():
        server.is_down, s.on["A"] = False, record.grant

    record, client = Record(s, RUNNING), await s.start()
    server, s.on["A"] = s.servers[0], fail
    call = await never_starts(client.scheduled(lease=1), "unfinished" if outage == "ends" else "unavailable")
    took(call, 4, 4 + 1.25 + REQUEST_TIMEOUT)


@case("A replica that lost the race for the key becomes a bystander once the run has begun")
async def loses_race(s):
    def refuse(acquire):
        record.before = RUNNING
        s.answer(acquire, "T")

    record = Record(s)
    s.on["A"] = refuse
    await never_starts((await s.start()).scheduled(), "none")
    need([each.wait > 30 for each in s.seen("A")] == [False, True], f"the client sent {', '.join(map(str, s.seen('A')))}")


@case("With any, a call skips until three quarters of a period after the recorded run", status=(0, NO_STATUS))
async def late_call(s, status):
    Record(s, (0.75 * DAY, status))
    s.on["A"] = lambda acquire: s.answer(acquire, "T")
    await never_starts((await s.start()).scheduled(), "none")


@case("A run that has begun, and whose key is free, was lost", seen_at=("query", "locked_query"))
async def lost_run(s, seen_at):
    def answer(request):
        record.before = RUNNING
        record.answer(request)

    record = Record(s)
    record.on[seen_at] = answer
    await never_starts((await s.start()).scheduled(), "unfinished")
    need(not record.requests["begin"], "the client sent a begin")
    await released(s, record)


@case("A take-over repeats a failed or lost run, whose launch the job sees", status=(1, NO_STATUS))
async def takes_over(s, status):
    record = Record(s, (60, status))
    start = await runs((await s.start()).scheduled(take_over=1))
    launched = step_of(record.requests["begin"][0]).launched - 60_000
    need((start["launched"], start["attempt"]) == (launched, 2), f"the job saw {start}")


WAITS = {  # the options, the record, and the waits of successive acquires that are refused at once
    "half": ({"once_per": 100}, None, [1, 2, 4, 8, 16, 32, 50, 50]),
    "hour": ({}, None, [*(2**power for power in range(12)), 3600]),
    "given": ({"wait": 10}, None, [1, 2, 4, 8, 10]),
    "take_over_not_begun": ({"once_per": 20, "take_over": 1}, None, [1, 2, 4, 8, 10]),
    "take_over": ({"take_over": 1}, RUNNING, [0.75 * DAY] * 2),
    "take_over_given": ({"wait": 10, "take_over": 1}, RUNNING, [10, 10]),
    "take_over_year": ({"once_per": 366 * DAY, "take_over": 1}, RUNNING, [DAY]),
}


@case("Each round queries, and then waits twice as long, but not past the deadline", waits=WAITS)
async def rounds(s, waits):
    def refuse(acquire):
        if len(s.seen("A")) == len(expected):
            record.before = DONE
        s.answer(acquire, "T")

    options, before, expected = WAITS[waits]
    record = Record(s, before)
    s.on["A"] = refuse
    call = await never_starts((await s.start()).scheduled(**options), "none")
    for acquire, wait in zip(s.seen("A"), expected):
        need(acquire.wait <= wait + 0.002, f"{acquire} should wait for {wait} s")
        need(acquire.wait >= wait - (call.ended - call.began) - 0.1, f"{acquire} should wait for {wait} s", Late)
    need(len(record.requests["query"]) == len(expected) + 1, "the client did not query once per round", Late)


@case("A key that stays held is reported at the deadline", take_over=(0, 1))
async def deadline(s, take_over):
    Record(s, RUNNING if take_over else None)
    s.on["A"] = lambda acquire: asyncio.get_running_loop().call_later(acquire.wait, s.answer, acquire, "T")
    call = (await s.start()).scheduled(once_per=2, take_over=1) if take_over else (await s.start()).scheduled(once_per=3)
    took(await never_starts(call, "held"), 1.5, 1.5)


LAST_LOOKS = {  # the options, the record of a run that begins during the wait, and the result
    "running": ({}, (-0.5, NO_STATUS), "none"),
    "done": ({}, (-0.5, 0), "none"),
    "failed": ({}, (-0.5, 1), "unfinished"),
    "take_over": ({"take_over": 1}, (-0.5, NO_STATUS), "ok"),
    "take_over_given": ({"take_over": 1, "wait": 1}, (-0.5, NO_STATUS), "held"),
}


@case("Before a call reports a held key, it queries once more", look=LAST_LOOKS)
async def last_look(s, look):
    def refuse(acquire):
        record.before, s.on["A"] = before, record.grant
        s.answer(acquire, "T")

    options, before, word = LAST_LOOKS[look]
    record = Record(s)
    s.on["A"] = lambda acquire: asyncio.get_running_loop().call_later(acquire.wait + 0.02, refuse, acquire)
    call = (await s.start()).scheduled(once_per=2, **options)
    await (runs(call) if word == "ok" else never_starts(call, word))


@case("An acquire that ends unknown or unavailable is followed by another round", how=("silence", "outage"))
async def acquire_fails(s, how):
    def fail(acquire):
        if len(record.requests["query"]) > 1:
            record.grant(acquire)
        elif how == "outage":
            acquire.conn.end(frames.SHUTTING_DOWN)
            server.is_down = True
            asyncio.get_running_loop().call_later(1.5, setattr, server, "is_down", False)

    record, client = Record(s), await s.start()
    server, s.on["A"] = s.servers[0], fail
    await runs(client.scheduled())


@case("Any other error of the acquire ends the call", word=("busy", "denied"))
async def acquire_refused(s, word):
    Record(s)
    s.on["A"] = lambda acquire: s.answer(acquire, "B") if word == "busy" else s.fail(acquire, frames.NO_RIGHT)
    await never_starts((await s.start()).scheduled(), word)
    need(len(s.seen("A")) == 1, "the client acquired again")


@case("A query is resent until the deadline, but at least for the usual timeout", wait=(0, 7))
async def query_outage(s, wait):
    Record(s)
    call = (await s.start(is_down=True)).scheduled(wait=wait)
    await never_starts(call, "unavailable")
    took(call, max(wait, REQUEST_TIMEOUT), max(wait, REQUEST_TIMEOUT))


@case("Without take-over, a new instance ends the call, since the record may be gone", take_over=(0, 1))
async def other_instance(s, take_over):
    def answer(query):
        record.instance += 1
        record.answer(query)

    record = Record(s)
    record.on["locked_query"] = answer
    call = (await s.start()).scheduled(take_over=take_over)
    await (runs(call) if take_over else never_starts(call, "unknown"))
    await released(s, record)


@case("A step without a valid response is resent unchanged", stage=("query", "locked_query", "begin", "finish"),
      how=("reset", "E6", "short_answer"))
async def resent(s, stage, how):
    def fail(request):
        if next(attempts):
            record.answer(request)
        elif how == "short_answer":
            request.conn.send(b"r" + request.number.to_bytes(8, "big") + bytes(7) + b"\7\0\0\1\0" + request.key + b"\n")
        elif how == "reset":
            request.conn.cut()
        else:
            request.conn.end(frames.SHUTTING_DOWN)

    record, attempts = Record(s), itertools.count()
    record.on[stage] = fail
    await runs((await s.start(2)).scheduled())
    first, again, *_ = record.requests[stage]
    need((first.token, first.value) == (again.token, again.value), f"{first} was resent as {again}")
    need(len(s.seen("A")) == 1, "the client acquired again")


@case("A begin is resent beyond the usual timeout while the lock is held")
async def slow_begin(s):
    record = Record(s)
    record.withhold("begin")
    call = (await s.start()).scheduled(wait=0)
    await s.next("r")
    await asyncio.sleep(REQUEST_TIMEOUT + 2 * SLACK)
    record.resume("begin")
    await runs(call)


@case("The job does not start once its lock is lost", begin=("answered", "unanswered"))
async def lost_before_start(s, begin):
    record = Record(s)
    record.withhold("begin")
    s.on["K"] = lambda renewal: None
    call = (await s.start()).scheduled(lease=2)
    await s.next("r")
    await asyncio.sleep(2)
    if begin == "answered":
        record.resume("begin")
    await never_starts(call, "lost", "unavailable", "unknown")
    took(call, 0, 2 + REQUEST_TIMEOUT)
    record.expect_statuses()


@case("Closing the client or canceling the call ends a query or a wait at once",
      stage=("query", "acquire", "bystander", "locked_query", "begin"), how=("closed", "cancelled"))
async def ended_early(s, stage, how):
    record, waits = Record(s, RUNNING if stage == "bystander" else None), stage in ("acquire", "bystander")
    if how == "cancelled" and not s.program.can_cancel:
        how = "closed"
    if waits:
        del s.on["A"]
        s.on["C"] = s.succeed
    else:
        record.withhold(stage)
    client = await s.start()
    call = client.scheduled()
    await s.next("A" if waits else "r")
    stop = client.close() if how == "closed" else client.cancel(call)
    await never_starts(call, how, *(["lost"] if how == "closed" and stage in ("locked_query", "begin") else []))
    need(call.ended - stop.began < 0.5 + SLACK, f"the call went on for {call.ended - stop.began:.1f} s", Late)
    await released(s, record)
