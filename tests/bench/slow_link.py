"""Delays the traffic between programs on one machine, in a network namespace of their own.

A server listens on NEAR and is dialed at FAR. Packets for FAR leave through a TAP device, and come back late with their addresses
swapped. Loopback is not delayed. Unlike a proxy, this also delays TCP's acknowledgments, and unlike netem, it works on most kernels.
"""

import contextlib
import os
import pickle
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable

from tests.bench import lqbench
from tests.cluster.jepsen.wire import FRAMES_MAX, Wire, open_tap
from tests.support import lqnamespaces

DEVICE, NEAR, FAR = "slow", "10.77.0.1", "10.77.0.2"
IPV4 = b"\x08\x00"


class SlowLink(Wire):
    """A wire with both ends in one device. It delays each direction by `delay_s`."""

    def __init__(self) -> None:
        if socket.if_nameindex() != [(1, "lo")]:
            raise OSError("a slow link needs a new network namespace")
        tap = open_tap(DEVICE)
        super().__init__(tap, tap, delay_s=0, jitter_s=0, reorder=0, duplicate=0)
        # Without ARP, frames are addressed to the device itself.
        settings = f"arp off mtu 9000 txqueuelen {FRAMES_MAX}"
        for words in ("link set lo up", f"address add {NEAR}/30 dev {DEVICE}", f"link set {DEVICE} {settings} up"):
            subprocess.run(["ip", *words.split()], check=True)

    def read_interface(self) -> None:
        """Leaves the frames to read_tap()."""

    def take(self, to_tap: bool, frame: bytes) -> None:
        if frame[12:14] == IPV4:  # the checksums do not depend on the order of the addresses
            super().take(True, frame[:26] + frame[30:34] + frame[26:30] + frame[34:])

    def run(self) -> None:
        with contextlib.suppress(PermissionError):
            os.nice(-15)  # only this thread, so that busy servers do not lengthen the delay
        super().run()


def call(function: Callable[..., dict], *arguments: object) -> dict:
    """Returns function(link, *arguments) from a process in new namespaces. Whatever it starts ends with it, or with this process."""
    if (way := lqnamespaces.way()) is None:
        raise OSError("cannot delay packets without a network namespace: run as root, or allow user namespaces")
    with tempfile.NamedTemporaryFile() as result:
        command = ["setpriv", "--pdeathsig=KILL", "unshare", *way, *lqnamespaces.NAMESPACES, sys.executable, "-Bm", __name__, result.name]
        subprocess.run(command, input=pickle.dumps((function, arguments)), env={**os.environ, "PYTHONPATH": lqbench.ROOT}, check=True)
        return pickle.load(result)


def main() -> None:
    function, arguments = pickle.load(sys.stdin.buffer)
    link = SlowLink()
    threading.Thread(target=link.run, daemon=True).start()
    with open(sys.argv[1], "wb") as result:
        pickle.dump(function(link, *arguments), result)


if __name__ == "__main__":
    main()
