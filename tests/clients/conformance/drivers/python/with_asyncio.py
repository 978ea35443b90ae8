"""The conformance driver of loquet.AsyncClient."""

import asyncio
import functools
import os
import sys
import time

import line_protocol
import loquet

clients, locks, calls, bodies, jobs = {}, {}, {}, {}, {}
closed = set()


async def work(name, client, lock, done, has_max_hold):
    """Holds the lock in an `async with` block, so that a loss is detected as in an application: by cancellation."""
    try:
        async with lock:
            try:
                await done.wait()
            except asyncio.CancelledError:
                if not (has_max_hold or isinstance(lock, loquet.AsyncLockSet) or client in closed):
                    raise
                await outlast_loss(name, lock, done)
    except loquet.Lost as error:
        if not done.is_set():
            line_protocol.write("*", "lost", lock=name, text=error)


async def outlast_loss(name, locks, done):
    """Stays in the block after a loss, because leaving it would release keys that are still held before the suite asks for that."""
    try:
        locks.check()
    except loquet.Lost as error:
        line_protocol.write("*", "lost", lock=name, text=error)
    await done.wait()


async def take(client, word, fields):
    if word == "campaign":
        method, arguments = line_protocol.election(client, fields).campaign, {"value": line_protocol.value(fields)}
    else:
        method, arguments = line_protocol.acquire_call(client, word, fields)
    lock = locks[fields["lock"]] = await method(**arguments)
    if lock is None:
        return "none", {"text": "None"}
    if arguments.get("renew", True):
        done = asyncio.Event()
        bodies[lock] = done, asyncio.create_task(work(fields["lock"], client, lock, done, line_protocol.max_hold(fields)))
    return "ok", line_protocol.lock_fields(lock, fields)


async def lead(number, client, fields):
    async def term(leadership):
        line_protocol.write("*", "elected", call=number, token=leadership.token)
        try:
            await asyncio.Event().wait()
        finally:
            line_protocol.write("*", "deposed", call=number)

    await line_protocol.election(client, fields).run(line_protocol.value(fields), term)


async def observe(number, client, fields):
    async for state in line_protocol.election(client, fields).observe():
        line_protocol.write_event(number, state)


async def scheduled(number, client, fields):
    @line_protocol.scheduled(client, fields)
    async def job():
        jobs[number] = asyncio.Event()
        try:
            if line_protocol.start_job(number, fields):
                await jobs[number].wait()
        except asyncio.CancelledError:
            line_protocol.write("*", "stopped", call=number)
            if fields["job"] == "obey":
                raise
        return True

    return line_protocol.scheduled_result(await job())


async def pairs(client, fields):
    async def caller(number):
        count = 0
        while time.monotonic() < end:
            await (await client.lock(f"{fields['key']}{number}")).release()
            count += 1
        return count

    end = time.monotonic() + int(fields["time"]) / 1000
    return sum(await asyncio.gather(*map(caller, range(int(fields["callers"])))))


async def hold(client, fields):
    async def caller():
        for number in numbers:
            many.append(await client.lock(f"{fields['key']}{number}", lease=int(fields["lease"]) / 1000))

    many, numbers = [], iter(range(int(fields["count"])))
    await asyncio.gather(*(caller() for _ in range(int(fields["callers"]))))
    locks[fields["lock"]] = many


async def do(number, word, fields):
    client, lock = clients.get(fields.get("client")), locks.get(fields.get("lock"))
    if word in ("acquire", "acquire_all", "try", "adopt", "campaign"):
        return await take(client, word, fields)
    if word == "scheduled":
        return await scheduled(number, client, fields)
    if word == "check":
        return "ok", line_protocol.check_fields(lock)
    if word == "check_token":
        return "ok", line_protocol.token_fields(await client.check(fields["key"], fields["token"]))
    if word == "who":
        return "ok", line_protocol.status_fields(await client.status(fields["key"]))
    if word == "leader":
        return "ok", line_protocol.state_fields(await line_protocol.election(client, fields).leader())
    if word == "pairs":
        return "ok", {"pairs": await pairs(client, fields)}
    if word == "held":
        return "ok", line_protocol.held_fields(lock)
    if word == "open":
        clients[fields["client"]] = line_protocol.open_client(loquet.AsyncClient, fields)
    elif word == "close":
        closed.add(client)
        await client.aclose()
    elif word == "end":
        jobs[fields["call"]].set()
    elif word == "hold":
        await hold(client, fields)
    elif word == "lead":
        await lead(number, client, fields)
    elif word == "observe":
        await observe(number, client, fields)
    elif word == "block":
        for _ in range(0, int(fields["time"]), int(fields["step"])):
            time.sleep(int(fields["step"]) / 1000)
            await asyncio.sleep(0)
            lock.check()
    elif word == "renew":
        await lock.renew(int(fields["lease"]) / 1000)
    elif word == "release":
        await lock.release()
        if lock in bodies:
            bodies.pop(lock)[0].set()
    elif word != "cancel":
        raise ValueError(f"unknown command {word}")
    elif fields["call"] in calls:
        calls[fields["call"]].cancel()
    return "ok", {}


def report(number, task):
    del calls[number]
    try:
        result, values = task.result()
        line_protocol.write(number, result, **values)
    except asyncio.CancelledError:
        line_protocol.write(number, "cancelled", text="CancelledError")
    except (loquet.LoquetError, line_protocol.JobError) as error:
        line_protocol.write_error(number, error)


async def main():
    reader = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        number, word, fields = line_protocol.parse(line)
        calls[number] = asyncio.create_task(do(number, word, fields))
        calls[number].add_done_callback(functools.partial(report, number))
    os._exit(0)


asyncio.run(main())
