"""A second of load on a fresh loquetd in a few shapes: does every request get a right answer, does the server end well?
Not a measurement."""

import pytest

from tests.bench import lqbench
from tests.support import lqserver

SHAPES = {
    "own keys, depth 1": ("--connections", 8, "--depth", 1),
    "own keys, depth 16": ("--connections", 8, "--depth", 16),
    "with names": ("--connections", 8, "--name", "web-3/4711 deploy"),
    "with claims and values": ("--connections", 8, "--depth", 4, "--claims", "--with-value"),
    "one shared key": ("--connections", 8, "--keys", "shared"),
}


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_load(shape):
    with lqserver.Server() as server:
        report = lqbench.run(
            "--target", "%s:%d" % server.address, "--server-pid", server.pid, "--warmup", 0.1, "--duration", 0.5, *shape
        )
        server.stop()
    assert report["pairs"] >= 10, report
