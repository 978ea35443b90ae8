"""Elections, early notice and key sets against a real loquetd."""

import asyncio
from time import monotonic as now

from .early_notice import KEPT, WATCH_AFTER
from .leases import lost, still_held
from .observers import shown
from .real_server import Observer, serve
from .values import VALUES

from tests.clients.conformance.case_fixture import SLACK, between, case, each_to_its_end, until
from tests.clients.conformance.driver_process import need
from tests.support import lqadmin
from tests.support.lqproxy import Proxy


async def serve_with_admin(s):
    server = lqadmin.Single()
    s.cleanup.push_async_callback(asyncio.to_thread, server.kill)
    return await asyncio.to_thread(server.start)


async def force(server, key, token):
    """Releases a lock through the admin API. Returns the time of the response."""
    need(await asyncio.to_thread(server.force, key, token) == (200, "released"), "the forced release failed")
    return now()


async def converge(observers, value):
    await until(f"all observers report {value}", lambda: all(each.notices and shown(each.notices[-1].fields)[1] == value
                                                             for each in observers))


@case("A forced release is noticed long before the next renewal", kind=("exclusive", "shared", "leader", "set"))
async def forced_release(s, kind):
    server = await serve_with_admin(s)
    client = await s.client([server.address])
    lock = await KEPT[kind](client).gives("ok")
    # In the exclusive case this is a successor with the same name, so the key looks unchanged.
    other = client.acquire(wait=20, lease=60, keep=1, limit=2 if kind == "shared" else 1)
    await asyncio.sleep(WATCH_AFTER + SLACK)
    await still_held(client, lock)
    forced = await force(server, "job", lock.fields.get("token") or lock.fields["tokens"].split(",")[0])
    reported = await lost(client, lock)
    await still_held(client, await other.gives("ok"))
    between("the loss was reported", max(0, reported - forced), 0, 0.1)


@case("Callers that name overlapping keys in opposite orders never deadlock or overlap")
async def opposite_orders(s):
    async def work(client, keys):
        for _ in range(15):
            lock = await client.acquire_all(keys, wait=10).gives("ok")
            need(held.isdisjoint(keys), f"{keys} were granted while {held} are held")
            held.update(keys)
            await asyncio.sleep(0.005)
            held.difference_update(keys)
            await client.release(lock).gives("ok")

    held, address = set(), await serve(s)
    sets = (["a", "b", "c"], ["c", "b", "a"], ["c", "a"], ["b", "a", "b"])
    await each_to_its_end([work(await s.client([address]), keys) for keys in sets])


@case("A set that cannot be acquired leaves its other keys free")
async def rollback(s):
    observer = await Observer().connect(s, await serve(s))
    await (await s.client([observer.address], name="the other")).acquire("zulu").gives("ok")
    call = await (await s.client([observer.address])).acquire_all(["zulu", "job"], wait=1).gives("held")
    need("zulu" in call.text and "the other" in call.text, f"the message is {call.text!r}")
    await observer.wait_until("the key is free", lambda seen: not seen.holders)


@case("Observers follow the leader through resignations and a forced release")
async def election(s):
    server = await serve_with_admin(s)
    queue = await Observer().connect(s, server.address)
    clients = [await s.client([server.address], name=f"candidate {i}") for i in range(3)]
    values = [VALUES["longest"], VALUES["frame"], VALUES["text"]]
    observers = [client.observe() for client in clients]
    await converge(observers, None)
    calls = []
    for client, value in zip(clients, values):
        calls.append(client.campaign(value=value, lease=60))
        await queue.wait_until("the candidate has arrived", lambda seen: seen.holders + seen.waiters == len(calls))
    for i, (client, call, value) in enumerate(zip(clients, calls, values)):
        await call.gives("ok")
        need(not any(each.word for each in calls[i + 1:]), "there are two leaders")
        leader = await clients[i - 1].leader().gives("ok")
        need(shown(leader.fields)[1] == value and f"candidate {i}" in leader.fields["name"], f"the leader is {leader.fields}")
        await converge(observers, value)
        if i == 1:
            await force(server, "job", call["token"])
            await lost(client, call)
        else:
            await client.release(call).gives("ok")
    await converge(observers, None)
    for observer in observers:
        states = [shown(each.fields) for each in observer.notices]
        need([value for _, value in sorted(dict(states).items())] == [None, *values, None] and len(states) == 5, f"reported {states}")


@case("When an in-memory server is replaced, observers report a reset and the candidate wins again")
async def replaced_server(s):
    proxy = await s.cleanup.enter_async_context(Proxy(await serve(s)))
    client = await s.client([proxy.address])
    observer, candidate = client.observe(), client.lead(lease=3)
    await converge([observer], b"me")
    count, instance = len(observer.notices), observer.notices[-1].fields["instance"]
    proxy.target = await serve(s)
    proxy.cut()
    await candidate.notice(2)
    need([each.word for each in candidate.notices] == ["elected", "deposed", "elected"], f"the terms were {candidate.notices}")
    first = (await observer.notice(count)).fields
    need(first["reset"] == "1" and first["instance"] != instance, f"reported {first}")
    await converge([observer], b"me")
    need(sum(each.fields["reset"] == "1" for each in observer.notices) == 1, "more than one reset was reported")
