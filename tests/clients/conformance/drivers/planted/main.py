"""The driver for the mutant client. Its `open` command takes an extra field, `mistake`, which selects the bug to enable."""

import asyncio
import gc
import sys
from time import monotonic as now
from urllib.parse import quote, unquote

from acquisition import CallFailed
from client import Client
from locks import KeySet
from slots import Slots

clients, locks = {}, {}
gc.set_threshold(*gc.get_threshold()[:2], 2**30)  # No full collections; see ../python/line_protocol.py.


def write(*words, **fields):
    print(*words, *(f"{name}={quote(str(value), safe=',')}" for name, value in fields.items()), flush=True)


async def acquire(client, verb, fields):
    def keep(held):
        if fields.get("keep") != "0":
            held.keep(lambda text: write("*", "lost", lock=fields["lock"], text=text), max_hold)

    wait, lease, max_hold = (int(fields.get(name, 0)) / 1000 for name in ("wait", "lease", "max_hold"))
    key, value = fields.get("key", "").encode(), bytes.fromhex(fields.get("value", ""))
    if verb == "acquire_all":
        keys = fields["keys"].encode().split(b"\n")
        key_set = locks[fields["lock"]] = KeySet(client)
        await key_set.acquire(keys, wait, lease)
        keep(key_set)
        return {"tokens": ",".join(str(key_set.locks[each].token) for each in keys)}
    if "pool" in fields or "items" in fields:
        slots = Slots(fields, client.has)
        lock = locks[fields["lock"]] = await client.acquire(key, wait, lease, slots.size, value, slots)
        items = [slots.items[slot] for slot in lock.slots if slot < len(slots.items)]
        named = {"item": items[0], "items": "\n".join(items)} if items else {}
        return {"token": lock.token, "slot": min(lock.slots, default=None), "slots": ",".join(map(str, lock.slots)), **named}
    if "count" in fields:
        raise CallFailed("invalid", "a count needs a pool")
    call = client.campaign(key, lease, value) if verb == "campaign" else client.acquire(key, wait, lease, int(fields["limit"]), value)
    lock = locks[fields["lock"]] = await call
    keep(lock)
    return {"token": lock.token}


async def execute(number, verb, fields):
    """Returns the fields of the result "ok"."""
    def report(event, is_reset):
        write("*", "event", call=number, holders=event.holders, instance=event.instance, revision=event.revision,
              value=event.value.hex(), reset=int(is_reset))

    client, lock = clients.get(fields.get("client")), locks.get(fields.get("lock"))
    if verb == "open":
        addresses = [(host, int(port)) for host, port in (each.split(":") for each in fields["endpoints"].split(","))]
        client = clients[fields["client"]] = Client(addresses, fields.get("mistake"))
        if fields.get("log") == "1":
            client.start(client.warn_without_server(lambda text: write("*", "warning", client=fields["client"], text=text)))
    elif verb == "close":
        await client.close()
    elif verb in ("acquire", "acquire_all", "campaign"):
        return await client.start(acquire(client, verb, fields))
    elif verb == "observe":
        await client.start(client.observe(fields["key"].encode(), report))
    elif verb == "release":
        await lock.release()
    elif verb == "renew":
        await lock.renew(int(fields["lease"]) / 1000)
    elif verb == "check":
        if (left := lock.ends - now()) <= 0:
            raise CallFailed("lost")
        return {"left": int(left * 1000)}
    elif verb == "check_token":
        if not (holder := await client.check(fields["key"].encode(), int(fields["token"]))):
            return {"held": 0}
        return {"held": 1, "left": int(holder[0] * 1000), **({} if holder[1] == 65535 else {"slot": holder[1]})}
    elif verb == "who":
        response = await client.who(fields["key"].encode())
        return {"holders": response.holders, "waiters": response.waiters}
    else:
        raise CallFailed("unsupported")
    return {}


async def answer(number, verb, *words):
    try:
        write(number, "ok", **await execute(number, verb, dict(unquote(word).split("=", 1) for word in words)))
    except CallFailed as failure:
        write(number, failure.args[0], text=failure.args[-1])
    except asyncio.CancelledError:
        write(number, "closed", text="closed")


async def main():
    lines, tasks = asyncio.StreamReader(), []
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async for line in lines:
        tasks.append(asyncio.create_task(answer(*line.decode().split())))


asyncio.run(main())
