"""Tests the checks that the scripted servers apply in every case. No correct client triggers them."""

import asyncio

import pytest

from tests.clients.conformance.case_fixture import Scene, until
from tests.support import frames
from tests.support.lqwire import acquire_frame, claim_frame, ping_frame, pool_frame

HANDSHAKE = ping_frame(frames.PROBE_3)
CLAIM = bytes(range(16))
WAITING = HANDSHAKE + claim_frame(b"k", 1, CLAIM, wait_ms=1000)

# the expected problem -> what the client sends
VIOLATIONS = {
    "before the first pong": acquire_frame(b"k", 1),
    "instead of Q": HANDSHAKE + acquire_frame(b"k", 1),
    "instead of J": HANDSHAKE + claim_frame(b"k", 1, CLAIM, pool=7),
    "out of range": HANDSHAKE + pool_frame(b"k", 1, CLAIM, 2, count=3),
    "used for two keys": WAITING + claim_frame(b"other", 2, CLAIM, attempt=2),
    "owner of an attempt was used again": WAITING + claim_frame(b"k", 1, CLAIM, attempt=2),
    "was sent twice": WAITING + claim_frame(b"k", 2, CLAIM),
    "without a wait": HANDSHAKE + claim_frame(b"k", 1, CLAIM) + claim_frame(b"k", 2, CLAIM, attempt=2),
}


async def first_problem(data):
    scene = Scene(None)
    async with scene.cleanup:
        await scene.listen()
        _, writer = await asyncio.open_connection(*scene.servers[0].address)
        scene.cleanup.callback(writer.close)
        writer.write(data)
        return str((await until("the server objects", lambda: scene.problems))[0])


@pytest.mark.parametrize("problem", VIOLATIONS)
def test_violation_is_reported(problem):
    assert problem in asyncio.run(first_problem(VIOLATIONS[problem]))
