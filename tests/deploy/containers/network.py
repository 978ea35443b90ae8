"""The container network inside a test's namespace: a bridge, a DNS server, and published ports."""

import contextlib
import itertools
import socket
import struct
import subprocess
import threading

from tests.deploy.site.lqshell import run
from tests.support.lqproxy import Proxy

GATEWAY, GATEWAY_V6 = "10.88.0.1", "fd88::1"


def in_background(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


class Network:
    """`look_up` returns the addresses for a name. `unknown` collects the queried names that had no address.

    With AF_INET6, only that address of a host is published. It keeps the other to reach the DNS server.
    """

    def __init__(self, look_up, family=socket.AF_INET):
        self.look_up, self.family, self.unknown, self.numbers = look_up, family, set(), itertools.count(2)
        run("ip", "-batch", "-", input=f"link add name br0 up type bridge\nlink set br0 address 02:00:00:00:00:01\n"
                                       f"address add {GATEWAY}/24 dev br0\n")  # fmt: skip
        if family == socket.AF_INET6:
            run("ip", "address", "add", f"{GATEWAY_V6}/64", "dev", "br0", "nodad")
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((GATEWAY, 53))
        in_background(self.serve_names, server)

    def serve_names(self, server):
        while True:
            query, asker = server.recvfrom(512)
            server.sendto(self.answer(query), asker)

    def answer(self, query):
        """Returns the response to a DNS query (RFC 1035, section 4.1)."""
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        addresses = self.look_up(".".join(labels))
        if not addresses:
            self.unknown.add(".".join(labels))
        kind = 28 if self.family == socket.AF_INET6 else 1  # AAAA or A
        packed = [socket.inet_pton(self.family, each) for each in addresses if query[at + 1:at + 3] == bytes([0, kind])]
        records = [struct.pack(">HHHIH", 0xC00C, kind, 1, 0, len(each)) + each for each in packed]
        return query[:2] + struct.pack(">5H", 0x8580 if addresses else 0x8583, 1, len(records), 0, 0) + query[12:at + 5] + b"".join(records)


class Host:
    """A network namespace attached to the bridge, with an address that has not been used before."""

    def __init__(self, network):
        number = next(network.numbers)
        self.address, self.proxies = f"10.88.0.{number}", contextlib.ExitStack()
        self.keeper = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"], stdout=subprocess.PIPE)
        self.keeper.stdout.readline()
        self.enter = ["/usr/bin/nsenter", f"--net=/proc/{self.keeper.pid}/ns/net"]
        run(*f"ip link add name veth{number} up master br0 type veth peer name eth0 netns {self.keeper.pid}".split())
        run(*self.enter, "ip", "-batch", "-", input=f"link set lo up\nlink set eth0 up\naddress add {self.address}/24 dev eth0\n")
        if network.family == socket.AF_INET6:
            self.address = f"fd88::{number}"
            run(*self.enter, "ip", "address", "add", f"{self.address}/64", "dev", "eth0", "nodad")

    def publish(self, outer_address, outer_port, port):
        self.proxies.enter_context(Proxy((self.address, int(port)), (outer_address, int(outer_port)))).passes_half_close = True

    def close(self):
        self.proxies.close()
        self.keeper.kill()
        self.keeper.wait()
