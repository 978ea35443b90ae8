"""Tests a reconnection storm. Clients are connected to the leader, which is killed just before they renew. They all
reconnect to the other nodes at once, directly or through one HAProxy address, and no lock may be lost.

Handshakes are limited by the CPU, so the lease leaves as much time as OpenSSL needs for one per client, on one core of this
machine. On two cores, the storm takes up to half of that. No code of Loquet takes part in the measurement, so a much slower server
or client loses locks. The lease is at least 10 s.

Intended for LQ_TLS=1. LQ_STORM_CLIENTS sets the number of clients.
"""

import contextlib
import math
import os
import socket
import ssl
import subprocess
import time

from tests.clients.c.librarycase import ClusterCase
from tests.server.http.proxycase import installed
from tests.support import lqpki, lqprograms

CLIENTS = int(os.environ.get("LQ_STORM_CLIENTS") or 100)
IN_A_PROCESS = min(250, 1 + CLIENTS // 8)
KILL_AFTER = 0.32  # of the lease; just before the renewals, which are due after a third
HAPROXY = """
global
    maxconn {connections}
listen loquet
    bind fd@{descriptor}
    timeout connect 2s
    timeout client 10m
    timeout server 10m
    option redispatch 1
    option allbackups
    default-server check inter 100ms fall 1
    server leader 127.0.0.1:{0}
    server second 127.0.0.1:{1} backup
    server third 127.0.0.1:{2} backup
"""


def reference_handshake_seconds(folder, rounds=300):
    """Times both ends of a mutual TLS handshake, in memory and on one thread."""
    ca = lqpki.Authority(folder)
    client, server = ca.client("reference").context(), ca.node().context(ssl.PROTOCOL_TLS_SERVER)
    server.num_tickets = 0
    began = time.monotonic()
    for _ in range(rounds):
        up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
        ends = client.wrap_bio(down, up, server_hostname="localhost"), server.wrap_bio(up, down, server_side=True)
        for end in ends:
            with contextlib.suppress(ssl.SSLWantReadError):
                end.do_handshake()
        for end in ends:
            end.do_handshake()
    return (time.monotonic() - began) / rounds


def lease_for(seconds):
    """A client reports a loss 1 s before 98% of its lease has passed."""
    return max(10, math.ceil((seconds + 1) / (0.98 - KILL_AFTER)))


class Storm(ClusterCase):
    alone = True
    seconds = 240

    def gather(self, addresses, count):
        command = [lqprograms.find("LQ_CROWD"), ",".join("%s:%d" % address for address in addresses), str(count)]
        crowd = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1))
        self.addCleanup(crowd.kill)
        return crowd

    def balancer(self, nodes):
        """Returns an address that leads to the first node while it is up, and then to the others."""
        config = os.path.join(self.cluster.folder, "haproxy.cfg")
        with socket.create_server(("127.0.0.1", 0), backlog=4 * CLIENTS) as listener:
            with open(config, "w") as file:
                file.write(HAPROXY.format(*(node.client[1] for node in nodes), connections=4 * CLIENTS, descriptor=listener.fileno()))
            proxy = self.enterContext(subprocess.Popen([installed("haproxy"), "-q", "-db", "-f", config], pass_fds=[listener.fileno()]))
            self.addCleanup(proxy.kill)
            return listener.getsockname()

    def test_no_lock_is_lost(self):
        self.storm(lambda nodes: [node.client for node in nodes])

    def test_no_lock_is_lost_behind_one_address(self):
        self.storm(lambda nodes: [self.balancer(nodes)])

    def storm(self, addresses_of):
        handshake_s = reference_handshake_seconds(self.cluster.folder)
        lease = lease_for(CLIENTS * handshake_s)
        leader, others = self.cluster.wait_for_leader(), self.cluster.followers()
        addresses = addresses_of([leader, *others])
        crowds = [self.gather(addresses, min(IN_A_PROCESS, CLIENTS - first)) for first in range(0, CLIENTS, IN_A_PROCESS)]
        self.assertEqual({crowd.stdout.readline() for crowd in crowds}, {"ready\n"})
        began = time.monotonic()
        for crowd in crowds:
            crowd.stdin.write("%d\n" % lease)
        self.assertEqual({crowd.stdout.readline() for crowd in crowds}, {"kept\n"})
        self.assertGreater(len(os.listdir("/proc/%d/fd" % leader.pid)), CLIENTS, "they are not all at one node")
        time.sleep(max(0, began + KILL_AFTER * lease - time.monotonic()))
        leader.kill()
        released, lost, least_ms = zip(*(map(int, crowd.stdout.readline().split()) for crowd in crowds), strict=True)
        self.note("%d clients, %s TLS: at least %d ms were left of each %d s lease; reference: %.2f ms; CPU of the other nodes: %s" % (
            CLIENTS, "with" if "LOQUET_TLS_CA" in os.environ else "without", min(least_ms), lease, 1000 * handshake_s,
            ", ".join("%.1f s" % node.cpu_seconds() for node in others)))
        self.assertEqual({"released": sum(released), "lost": sum(lost)}, {"released": CLIENTS, "lost": 0})
