"""A second of load on a fresh loquetd in a few shapes: does every request get a right answer, does the server end well?
Then bench_replica, which is beside lq_bench, in a few shapes: it checks its answers and compares the three replicas.
Not a measurement."""

import json
import pathlib

import pytest

from tests.bench import lqbench
from tests.support import lqserver
from tests.support.lqprocess import run

SHAPES = {
    "own keys, depth 1": ("--connections", 8, "--depth", 1),
    "own keys, depth 16": ("--connections", 8, "--depth", 16),
    "with names": ("--connections", 8, "--name", "web-3/4711 deploy"),
    "with values": ("--connections", 8, "--depth", 4, "--with-value"),
    "with claims and values": ("--connections", 8, "--depth", 4, "--claims", "--with-value"),
    "a pool": ("--connections", 8, "--claims", "--pool", "--limit", 100, "--hold", 96, "--then-load"),
    "a pool of named items": ("--connections", 8, "--claims", "--pool", "--items", "--limit", 256, "--hold", 252, "--then-load"),
    "one shared key": ("--connections", 8, "--keys", "shared"),
    "over 20,000 held locks": ("--connections", 8, "--hold", 20000, "--then-load"),
}

HEART_SHAPES = {
    "heart, from the leader": (),
    "heart, from all nodes": ("--from", "all", "--batch", "96"),
    "heart, through sessions": ("--from", "all", "--through", "sessions"),
    "heart, keys held, snapshots": ("--keys", "2000", "--held", "--snapshot-entries", "100", "--profile"),
}


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_load(shape):
    with lqserver.Server() as server:
        report = lqbench.run(
            "--target", "%s:%d" % server.address, "--server-pid", server.pid, "--warmup", 0.1, "--duration", 0.5, *shape
        )
        server.stop()
    assert report["pairs"] >= 10, report


@pytest.mark.parametrize("shape", HEART_SHAPES.values(), ids=HEART_SHAPES)
def test_replica(shape):
    program = pathlib.Path(lqbench.find_bench()).with_name("bench_replica")
    report = json.loads(run(program, "--json", "--repeat", 1, "--pairs", 10000, *shape, timeout=60))
    assert report["pairs_per_s"] >= 10 and ("--snapshot-entries" in shape) == (report["snapshots"] > 0), report
