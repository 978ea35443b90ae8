"""Finds the first moment at which a cluster grants a lock again.

A new attempt starts every 10 ms, on a new connection and for a new key, without waiting for earlier attempts. The result therefore
depends on the servers alone, and not on the timeouts and backoff of a client library.
"""

import asyncio
import base64
import json
import struct
import time

import clusters

INTERVAL_S = 0.01
ATTEMPT_TIMEOUT_S = 2
TIMEOUT_S = 30


async def acquire_loquet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, key: bytes) -> bool:
    owner = struct.pack(">Q", 1)
    writer.write(b"A" + bytes([ATTEMPT_TIMEOUT_S, 5]) + owner + key + b"\n")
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


async def attempt(protocol: str, address: str, granted: asyncio.Future) -> None:
    writer = None
    try:
        async with asyncio.timeout(ATTEMPT_TIMEOUT_S):
            reader, writer = await asyncio.open_connection(*address.split(":"))
            if await ACQUIRE[protocol](reader, writer, b"failover-%d" % time.monotonic_ns()) and not granted.done():
                granted.set_result(time.monotonic())
    except (OSError, EOFError):
        pass  # expected until there is a leader
    finally:
        if writer:
            writer.close()


async def probe(protocol: str, addresses: list[str]) -> float:
    granted, attempts = asyncio.get_running_loop().create_future(), []
    for number in range(round(TIMEOUT_S / INTERVAL_S)):
        attempts.append(asyncio.create_task(attempt(protocol, addresses[number % len(addresses)], granted)))
        await asyncio.wait([granted], timeout=INTERVAL_S)
        if granted.done():
            return granted.result()
    raise clusters.ClusterTrouble("%s granted no lock within %d s" % (protocol, TIMEOUT_S))


def first_grant(protocol: str, addresses: list[str]) -> float:
    """Returns the time.monotonic() of the first grant through any of `addresses`."""
    return asyncio.run(probe(protocol, addresses))
