"""The "record the truth" rule of a scheduled call."""

import asyncio

from tests.clients.conformance.case_fixture import REQUEST_TIMEOUT, SLACK, between, case, until
from tests.clients.conformance.driver_process import need
from tests.clients.conformance.scripted_runs import NO_STATUS, NOT_HOLDER, Record, runs

CLOSE_TIMEOUT = 2
ENDS = {"return": (0, "ok"), "fail": (1, "failed"), "held": (1, "failed"), "wait": (143, "cancelled"), "obey": (143, "cancelled")}


async def end_job(client, job, **options):
    """Starts a call, and cancels it if its job waits."""
    call = client.scheduled(job=job, **options)
    await call.notice(0)
    if job in ("wait", "obey"):
        client.cancel(call)
    return call


@case("The end of the job is recorded before the release, and passed to the caller", job=ENDS)
async def recorded(s, job):
    record, (status, word) = Record(s), ENDS[job]
    record.withhold("finish")
    call = await end_job(await s.start(), job)
    await s.next("r")
    await s.only(0, "R", 0.3)
    record.resume("finish")
    await runs(call, word)
    record.expect_statuses(status)
    await until("the lock is released", lambda: s.seen("R"), REQUEST_TIMEOUT)


@case("A job's own error is never taken for that of the acquire")
async def own_error(s):
    record = Record(s, (1, NO_STATUS))
    await runs((await s.start()).scheduled(job="held", take_over=1), "failed")
    need(len(s.seen("A")) == 1, "the client acquired again")
    record.expect_statuses(1)


@case("The lock is renewed while the job runs")
async def renewed(s):
    record, client = Record(s), await s.start()
    call = client.scheduled(job="wait", lease=2)
    await call.notice(0)
    await asyncio.sleep(2.3)
    need(s.seen("A")[0].lease == 2 and not s.seen("R"), "the client did not hold the lock with the given lease")
    record.expect_statuses()
    client.end(call)
    await runs(call)
    record.expect_statuses(0)


@case("A job that loses its lock is told, and gets no finish even if it returns", job=("wait", "obey"), why=("N", "max_hold"))
async def lost(s, job, why):
    record = Record(s)
    call = (await s.start()).scheduled(job=job, **({"lease": 3} if why == "N" else {"max_hold": 1}))
    await call.notice(0)
    if why == "N":
        s.on["K"] = lambda renewal: s.answer(renewal, "N")
    need((await call.notice(1)).word == "stopped", "the job started again")
    await runs(call, "lost")
    await asyncio.sleep(0.2)
    record.expect_statuses()
    if why == "max_hold":
        await until("the lock is released", lambda: s.seen("R"), REQUEST_TIMEOUT)


@case("A loss during the finish neither cancels it nor changes the result", job=("return", "fail"))
async def lost_during_finish(s, job):
    record = Record(s)
    record.withhold("finish")
    call = await end_job(await s.start(), job, lease=3)
    finish, renewals = await s.next("r"), len(s.seen("K"))
    s.on["K"] = s.on["R"] = lambda request: s.answer(request, "N")
    await until("a renewal", lambda: len(s.seen("K")) > renewals)
    await asyncio.sleep(0.3)
    del record.on["finish"]
    finish.conn.cut()
    await runs(call, ENDS[job][1])
    need(len(record.requests["finish"]) > 1, "the finish was not resent")


@case("Neither a refused finish nor a refused release fails the call", refused=("finish", "release"))
async def refused_afterward(s, refused):
    record = Record(s)
    if refused == "finish":
        record.on["finish"] = lambda finish: record.answer(finish, NOT_HOLDER)
    else:
        s.on["R"] = lambda release: s.answer(release, "N")
    await runs((await s.start()).scheduled())


@case("A success is resent beyond the wait, the lease and the usual timeout")
async def success_persists(s):
    record = Record(s)
    record.withhold("finish")
    call = await end_job(await s.start(), "return", wait=0, lease=3)
    await s.next("r")
    s.servers[0].crash()
    await asyncio.sleep(REQUEST_TIMEOUT + 2 * SLACK)
    need(call.word is None, f"the call gave {call.word} before its finish was recorded")
    attempts, s.servers[0].is_down = len(record.requests["finish"]), False
    del record.on["finish"]
    await runs(call)
    need(len(record.requests["finish"]) > attempts, "the finish was not resent")


@case("A failure is resent for the usual timeout, and a cancellation for 2 s", job=("fail", "obey"))
async def gives_up(s, job):
    record = Record(s)
    record.withhold("finish")
    call = await end_job(await s.start(), job)
    finish = await s.next("r")
    await runs(call, ENDS[job][1])
    release = (await until("the lock is released", lambda: s.seen("R"), REQUEST_TIMEOUT))[0]
    seconds = REQUEST_TIMEOUT if job == "fail" else CLOSE_TIMEOUT
    between("the finish was given up", release.at - finish.at, seconds, seconds)


@case("Closing the client gives a finish in progress 2 s", finish=("resent", "unanswered"))
async def closed_during_finish(s, finish):
    record, client = Record(s), await s.start()
    record.withhold("finish")
    call = await end_job(client, "return")
    request, close = await s.next("r"), client.close()
    if finish == "resent":
        await asyncio.sleep(0.5)
        del record.on["finish"]
        request.conn.cut()
    await runs(call)
    await close.gives("ok")
    if finish == "resent":
        need(len(record.requests["finish"]) > 1, "the finish was not resent")
    else:
        between("the call ended", call.ended - close.began, CLOSE_TIMEOUT, CLOSE_TIMEOUT + SLACK)
