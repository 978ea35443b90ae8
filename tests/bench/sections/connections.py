"""Throughput of three-node clusters with very many connections, each with one request in flight."""

from tests.bench.harness import Harness, Shape
from tests.bench.reports import NAMES, cell, figure, latency_ms, rate, table

CONNECTIONS = 18_000  # fits a limit of 20,000 file descriptors per process
LAST_ROUND_S = 130  # ZooKeeper needs so long to connect and drain that a third round may not fit
SYSTEMS = ("loquet", "zookeeper")  # etcd fails requests under this load, which says nothing about its speed

# With one source address, connect() becomes slow once half of the ephemeral ports are taken.
SOURCES = "127.0.0.2,127.0.0.3,127.0.0.4,127.0.0.5"


def measure(harness: Harness) -> dict:
    shapes = [Shape(harness.size(CONNECTIONS), 1, place) for place in ("leader", "all nodes")]
    plan = {
        system: harness.variants(system, shapes[:1] if system == "loquet" else shapes, 2, "--source", SOURCES)
        for system in harness.selected(*SYSTEMS)
    }
    return harness.alternate(plan, 3, most_s=LAST_ROUND_S)


def render(data: dict) -> str:
    rows = [
        [NAMES[system], cell(data, system, lambda runs: figure(runs, rate)), cell(data, system, lambda r: latency_ms(r, "p50", "p99")),
         data.get(system, {}).get("variant", ""), cell(data, system, lambda runs: str(len(runs)))]
        for system in SYSTEMS
    ]  # fmt: skip
    return table(["", "Pairs/s", "Acquire p50 / p99, ms", "Variant", "Runs"], rows)
