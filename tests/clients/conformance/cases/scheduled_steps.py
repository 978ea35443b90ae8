"""What a scheduled call tells the servers about its schedule, and the verdict about zones ("Runs" in docs/internals/protocol.md)."""

import re
import time

from tests.clients.conformance.case_fixture import REQUEST_TIMEOUT, case, took, until
from tests.clients.conformance.driver_process import need
from tests.clients.conformance.scripted_runs import CLOCKS_DIFFER, STAGES, Record, due, never_starts, runs, schedule_of, step_of
from tests.support import frames

HOUR, DAY = 3600, 86400
ZONES = {"UTC": 0, "Asia/Kathmandu": 20700, "America/Phoenix": -25200}  # None of them has daylight saving.


@case("A call without at is refused before anything is sent, and the message names at and any")
async def without_at(s):
    Record(s)
    call = await never_starts((await s.start()).scheduled(at=None), "invalid")
    need(re.search(r"(?i)\bat\b", call.text) and re.search(r"\bany\b", call.text), f"the message has no remedy: {call.text!r}")
    need(not s.seen("r") + s.seen("A"), "the client sent a request")


@case("A catch-up on another day belongs to the latest due day, and every step has the next one and the zone's offset", zone=ZONES)
async def whole_schedule(s, zone):
    launched = due(3 * DAY)[1]
    following = launched + 5000 * DAY
    first, second = (time.gmtime(each / 1000 + ZONES[zone]) for each in (launched, following))
    at = time.strftime("%a,", first) + time.strftime(f"%a %H:%M {zone}", second)
    Record(s)
    await runs((await s.start()).scheduled(at=at))
    found = {step_of(request)[2:] + schedule_of(request) for request in s.seen("r")}
    need(found == {(launched - 300_000, following - 300_000, launched, following, 2 * HOUR, ZONES[zone])}, f"{at} gave {found}")


@case("overdue_after is sent in whole seconds, and never as no next run", at=("due", "any"))
async def overdue_after(s, at):
    Record(s)
    client = await s.start()
    for option, grace in (1, 1), (1.001, 2), (366 * DAY, 366 * DAY), ("never", 2 * HOUR):
        await runs(client.scheduled(f"job-{option}", at=due(0)[0] if at == "due" else "\tAny ", overdue_after=option))
        for request in [each for each in s.seen("r") if each.key == f"job-{option}".encode()]:
            following = 0 if option == "never" else step_of(request).launched + (1000 if at == "due" else 3000) * DAY
            need(schedule_of(request)[:2] == (following, grace), f"with {option}, a step has {schedule_of(request)}")


@case("Below feature level 8, every step is cut", level=(6, 7))
async def cut(s, level):
    Record(s)
    await runs((await s.start(level=level)).scheduled(at=due(0)[0]))
    need([len(each.value) for each in s.seen("r")] == [26] * 4, f"the client sent {', '.join(map(str, s.seen('r')))}")


@case("Each resend of a step is cut or not by the level of its own connection", stage=("query", "begin", "finish"), first=(7, 8))
async def resent_at_other_level(s, stage, first):
    def change_level(request):
        del record.on[stage]
        s.servers[0].level = 15 - first
        for conn in s.connections:
            conn.cut()

    record = Record(s)
    record.on[stage] = change_level
    await runs((await s.start(level=first)).scheduled(at=due(0)[0]))
    short, long = sorted((each.value for each in record.requests[stage][:2]), key=len)
    need(len(long) == 42 and short == long[:26], f"the step was sent as {short} and {long}")


@case("Steps become long once the connection reports feature level 8")
async def raised(s):
    def raise_level(query):
        s.servers[0].level = 8
        s.servers[0].announce(1)
        record.answer(query)

    record = Record(s)
    record.on["query"] = raise_level
    await runs((await s.start(level=7)).scheduled())
    lengths = [len(record.requests[stage][0].value) for stage in STAGES]
    need(lengths == [26, 42, 42, 42], f"the steps have {lengths} bytes")


@case("A call that would repeat another zone's run ends at once, even if it is early", stage=STAGES[:3], due_ago=(0, -240))
async def other_zone(s, stage, due_ago):
    record = Record(s, (HOUR, 0))
    record.on[stage] = lambda request: record.answer(request, CLOCKS_DIFFER)
    call = await never_starts((await s.start()).scheduled(at=due(due_ago)[0], take_over=1), "invalid")
    took(call, 0, 0.5)
    need(all(word in call.text for word in (frames.OTHER_HOLDER, "zone", "tzdata")), f"the message lacks the cause: {call.text!r}")
    record.expect_statuses()
    await until("the lock is released", lambda: not record.tokens, REQUEST_TIMEOUT)
