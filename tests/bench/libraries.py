"""The client libraries, and etcd's, as conformance drivers (tests/clients/conformance/README.md)."""

import asyncio
import pathlib
from collections.abc import Coroutine, Iterator
from contextlib import contextmanager
from typing import Any

from tests.bench import lqbench
from tests.clients.conformance.driver_process import Call, Client, Driver, Failure, Program, drivers

__all__ = ["FIVE", "NAMES", "Call", "Client", "Driver", "Program", "build", "build_etcd", "run"]

NAMES = {"c": "C", "python": "Python", "python-asyncio": "Python, asyncio", "node": "Node.js", "go": "Go", "java": "Java"}
FIVE = ("c", "python", "node", "go", "java")


@contextmanager
def as_trouble() -> Iterator[None]:
    """A driver that cannot be built or misbehaves must not end the other measurements."""
    try:
        yield
    except (SystemExit, Failure) as failure:
        if isinstance(failure, SystemExit) and not isinstance(failure.code, str):
            raise  # a signal
        raise lqbench.BenchTrouble(str(failure)) from None


def run(measurement: Coroutine) -> Any:
    with as_trouble():
        return asyncio.run(measurement)


def build(name: str) -> Driver:
    with as_trouble():
        driver = drivers([name])[0]
    driver.environment["LQ_DEFAULT_GC"] = "1"  # see line_protocol.py of the Python drivers
    return driver


def build_etcd() -> Driver:
    entry = {"build": ["env", "GOTOOLCHAIN=auto", "go", "build", "-buildvcs=false", "-o", "{out}/driver", "."], "run": ["{out}/driver"]}
    with as_trouble():
        return Driver("etcd", pathlib.Path(lqbench.HERE, "etcd_driver"), entry).build()
