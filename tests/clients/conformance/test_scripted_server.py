"""Tests the checks that the scripted servers apply in every case. No correct client triggers them."""

import asyncio

import pytest

from tests.clients.conformance.case_fixture import LEVEL_3, LEVEL_4, LEVEL_5, Scene, until
from tests.support import frames
from tests.support.lqwire import acquire_frame, claim_frame, look_frame, ping_frame, pool_frame, watch_frame

HANDSHAKE = ping_frame(frames.PROBE_3) + ping_frame(frames.PROBE)
CLAIM = bytes(range(16))
WAITING = HANDSHAKE + claim_frame(b"k", 1, CLAIM, wait_ms=1000)

# the expected problem -> the server's traits, and what the client sends
VIOLATIONS = {
    "before the first pong": ({}, acquire_frame(b"k", 1)),
    "a server that does not support it": ({"is_old": True}, HANDSHAKE + look_frame(b"k")),
    "announced feature level 3": ({}, HANDSHAKE + watch_frame(b"k", 1)),
    "announced feature level 4": (LEVEL_3, WAITING),
    "announced feature level 5": (LEVEL_4, HANDSHAKE + pool_frame(b"k", 1, CLAIM, 2)),
    "instead of Q": (LEVEL_4, HANDSHAKE + acquire_frame(b"k", 1)),
    "instead of J": (LEVEL_5, HANDSHAKE + claim_frame(b"k", 1, CLAIM, pool=7)),
    "out of range": (LEVEL_5, HANDSHAKE + pool_frame(b"k", 1, CLAIM, 2, count=3)),
    "used for two keys": (LEVEL_4, WAITING + claim_frame(b"other", 2, CLAIM, attempt=2)),
    "owner of an attempt was used again": (LEVEL_4, WAITING + claim_frame(b"k", 1, CLAIM, attempt=2)),
    "was sent twice": (LEVEL_4, WAITING + claim_frame(b"k", 2, CLAIM)),
    "without a wait": (LEVEL_4, HANDSHAKE + claim_frame(b"k", 1, CLAIM) + claim_frame(b"k", 2, CLAIM, attempt=2)),
}


async def first_problem(traits, data):
    scene = Scene(None, traits)
    async with scene.cleanup:
        await scene.listen()
        _, writer = await asyncio.open_connection(*scene.servers[0].address)
        scene.cleanup.callback(writer.close)
        writer.write(data)
        return str((await until("the server objects", lambda: scene.problems))[0])


@pytest.mark.parametrize("problem", VIOLATIONS)
def test_violation_is_reported(problem):
    assert problem in asyncio.run(first_problem(*VIOLATIONS[problem]))
