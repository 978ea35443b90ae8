"""Finds the first moment at which a cluster grants a lock again, or its longest pause between grants.

New attempts start at a fixed interval, each on a new connection and for a new key, without waiting for earlier ones. The result
therefore depends on the servers alone, and not on the timeouts and backoff of a client library.
"""

import asyncio
import base64
import itertools
import json
import math
import struct
import time

from tests.bench import clusters

INTERVAL_S = 0.01
ATTEMPT_TIMEOUT_S = 2
TIMEOUT_S = 30
LEASE_S = 60  # A grant is delivered only within a part of its lease.


async def acquire_loquet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, key: bytes) -> bool:
    owner = struct.pack(">Q", 1)
    writer.write(b"A" + bytes([TIMEOUT_S, LEASE_S]) + owner + key + b"\n")
    return await reader.readexactly(1) == b"A" and (await reader.readexactly(17 + len(key)))[8:] == owner + key + b"\n"


async def acquire_etcd(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, key: bytes) -> bool:
    """Creates the key if it is absent, through etcd's JSON gateway."""
    name = base64.b64encode(key).decode()
    body = json.dumps({"compare": [{"key": name, "target": "CREATE", "createRevision": 0}], "success": [{"requestPut": {"key": name}}]})
    writer.write(("POST /v3/kv/txn HTTP/1.0\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)).encode())
    head, _, response = (await reader.read()).partition(b"\r\n\r\n")
    return head[9:12] == b"200" and json.loads(response).get("succeeded", False)


async def acquire_zookeeper(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, key: bytes) -> bool:
    """Opens a session and creates an ephemeral node. See zookeeper_wire.c for the messages."""

    def counted(data: bytes) -> bytes:
        return struct.pack(">i", len(data)) + data

    async def call(request: bytes) -> bytes:
        writer.write(counted(request))
        return await reader.readexactly(struct.unpack(">I", await reader.readexactly(4))[0])

    await call(struct.pack(">iqiq", 0, 0, 30_000, 0) + counted(bytes(16)) + b"\0")
    path, acl = counted(b"/" + key), struct.pack(">ii", 1, 31) + counted(b"world") + counted(b"anyone")
    response = await call(struct.pack(">ii", 1, 1) + path + counted(b"") + acl + struct.pack(">i", 1))
    return response[12:] == bytes(4) + path


ACQUIRE = {"loquet": acquire_loquet, "etcd": acquire_etcd, "zookeeper": acquire_zookeeper}


async def attempt(protocol: str, address: str, timeout_s: float, grants: list[float]) -> None:
    writer = None
    try:
        async with asyncio.timeout(timeout_s):
            reader, writer = await asyncio.open_connection(*address.split(":"))
            if await ACQUIRE[protocol](reader, writer, b"failover-%d" % time.monotonic_ns()):
                grants.append(time.monotonic())
    except (OSError, EOFError):
        pass  # expected until there is a leader
    finally:
        if writer:
            writer.close()


async def probe(protocol: str, addresses: list[str], until: float, interval_s: float, timeout_s: float) -> list[float]:
    """Returns the times of all grants, once there is one after `until`, or none at all if that takes over TIMEOUT_S."""
    grants: list[float] = []
    attempts = []
    for address in itertools.cycle(addresses):
        attempts.append(asyncio.create_task(attempt(protocol, address, timeout_s, grants)))
        await asyncio.sleep(interval_s)
        if grants and grants[-1] > until:
            break
        if time.monotonic() > until + TIMEOUT_S:
            return []
    return grants


def first_grant(protocol: str, addresses: list[str]) -> float:
    """Returns the time.monotonic() of the first grant through any of `addresses`."""
    grants = asyncio.run(probe(protocol, addresses, time.monotonic(), INTERVAL_S, ATTEMPT_TIMEOUT_S))
    if not grants:
        raise clusters.ClusterTrouble("%s granted no lock within %d s" % (protocol, TIMEOUT_S))
    return grants[0]


def longest_pause(protocol: str, addresses: list[str], seconds: float, interval_s: float) -> float:
    """Returns the longest time without a grant that begins within the next `seconds`, or infinity if it did not end."""
    began = time.monotonic()
    grants = asyncio.run(probe(protocol, addresses, began + seconds, interval_s, TIMEOUT_S))
    return max((after - before for before, after in itertools.pairwise([began, *grants])), default=math.inf)
