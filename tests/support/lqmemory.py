"""The sizing guide's formula for peak memory, and measurements of a server's memory."""

import pathlib
import re

from tests.support import lqmanual
from tests.support.lqprocess import memory_bytes

MIB = 1 << 20
UNITS = {"": 1, "K": 1 << 10, "M": MIB, "G": 1 << 30}


def size(text):
    """Parses a size as loquetd, Kubernetes, Compose, systemd and the manual write it."""
    number, unit = re.fullmatch(r"(\d+) ?(?:([KMG])i?B?)?", text, re.I).groups("")
    return int(number) * UNITS[unit.upper()]


def formula():
    """Returns the factor of each option in the manual's formula. The constant term has the name ""."""
    text = lqmanual.block("docs/operate/sizing.md", "Peak memory", "peak = ").text.removeprefix("peak = ")
    terms = [re.fullmatch(r"(\d+(?: \w+B)?)?(?: × )?([a-z_]*)", term.strip()) for term in text.split("+")]
    return {term[2]: size(term[1] or "1") for term in terms}


def peak(options):
    """Evaluates the formula. `options` must have every option that it names."""
    return sum(factor * (size(options[name]) if name else 1) for name, factor in formula().items())


def peak_resident(server):
    return memory_bytes(server.pid, "VmHWM")


def socket_queues(*addresses):
    """Returns the bytes in the kernel's send and receive queues of the connections to these IPv4 listeners."""
    ports = {f"{port:04X}" for _, port in addresses}
    rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]]
    queues = [row[4].split(":") for row in rows if row[1][-4:] in ports and row[3] != "0A"]
    return tuple(sum(int(queue[side], 16) for queue in queues) for side in (0, 1))
