"""Scheduled calls of several replicas against a real server."""

from .real_server import Observer, serve

from tests.clients.conformance.case_fixture import case, until
from tests.clients.conformance.driver_process import need
from tests.clients.conformance.scripted_runs import due, never_starts, require_call, runs


async def replicas(s):
    require_call(s)
    address = await serve(s)
    return await Observer().connect(s, address), [await s.client([address]) for _ in range(3)]


@case("One of three replicas runs the job, and the others return before it ends")
async def once(s):
    observer, clients = await replicas(s)
    calls = [client.scheduled(job="wait", lease=2) for client in clients]
    await until("two replicas skip", lambda: sum(call.word is not None for call in calls) >= 2, 10)
    running, *others = sorted(calls, key=lambda call: call.word is not None)
    for call in others:
        await never_starts(call, "none")
    await running.notice(0)
    clients[0].end(running)
    await runs(running)
    await never_starts(clients[0].scheduled(), "none")
    await observer.wait_until("the key is free", lambda seen: not seen.holders)


@case("Replicas that call while a dead runner's lease lasts, or together afterward, all report the run as unfinished")
async def runner_killed(s):
    require_call(s)
    address, at = await serve(s), due(0)[0]
    clients, runner = [await s.client([address]) for _ in range(3)], await s.client([address])
    await runner.scheduled(job="wait", lease=2, at=at).notice(0)
    await runner.close()  # Its lock expires, as after a crash.
    for _ in range(2):
        for call in [client.scheduled(lease=2, at=at) for client in clients]:
            await never_starts(call, "unfinished")


@case("A replica in another time zone does not repeat the run")
async def other_zone(s):
    _, (one, two, _) = await replicas(s)
    at = due(3600)[0]
    await runs(one.scheduled(at=at))
    call = await never_starts(two.scheduled(at=at.replace("UTC", "Atlantic/Cape_Verde")), "invalid")  # an hour behind UTC, all year
    need("tzdata" in call.text, f"the message does not name the cause: {call.text!r}")


@case("A failed run is unfinished, until replicas take it over in turn")
async def taken_over(s):
    observer, (one, two, three) = await replicas(s)
    first = await runs(one.scheduled(job="fail"), "failed")
    await never_starts(two.scheduled(), "unfinished")
    stopped = two.scheduled(job="obey", take_over=1)
    await stopped.notice(0)
    waiting = three.scheduled(take_over=1)
    await observer.wait_until("a waiter", lambda seen: seen.waiters)
    two.cancel(stopped)
    starts = [first, await runs(stopped, "cancelled"), await runs(waiting)]
    need([(each["launched"], each["attempt"]) for each in starts] == [(first["launched"], attempt) for attempt in (1, 2, 3)],
         f"the attempts saw {starts}")
    await never_starts(one.scheduled(take_over=1), "none")
