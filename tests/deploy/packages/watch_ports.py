#!/usr/bin/python3
"""Watches the listening TCP sockets of this network namespace until standard input ends, and probes each new one as a
client without a certificate. It ignores loopback addresses and SSH. It prints one line per socket: the port and
"protected", "unprotected", or "unknown" if the socket is still open but no probe was conclusive.

usage: watch_ports.py        (only in a namespace that a test has created)
"""

import ipaddress
import select
import socket
import ssl
import struct
import sys

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, DUMP_REQUEST, TCP_LISTEN = 4, 20, 0x301, 10
NONCE = b"watching"
PING = b"P" + NONCE + b"\n"
GET = b"GET /v1/status HTTP/1.0\r\n\r\n"


def listening_sockets(family):
    """Yields (inode, host, port). It uses sock_diag(7), because reading /proc/net/tcp scans every connection of the machine."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:
        kernel.send(struct.pack("=IHH8xBB2xI48x", 72, SOCK_DIAG_BY_FAMILY, DUMP_REQUEST, family, socket.IPPROTO_TCP, 1 << TCP_LISTEN))
        data = b""
        while True:
            data = data or kernel.recv(65536)
            length, kind = struct.unpack_from("=IH", data)
            if kind != SOCK_DIAG_BY_FAMILY:
                return
            host = ipaddress.ip_address(data[24:28 if family == socket.AF_INET else 40])
            yield data[84:88], host, int.from_bytes(data[20:22], "big")
            data = data[length:]


def listeners():
    """Returns {inode: (host, port)}. A socket on all addresses is probed through loopback."""
    return {inode: ("127.0.0.1" if host.is_unspecified else str(host), port)
            for family in (socket.AF_INET, socket.AF_INET6) for inode, host, port in listening_sockets(family)
            if not host.is_loopback and port != 22}


def exchange(address, request, context=None):
    """Returns the start of the response, or the text of the error."""
    try:
        with socket.create_connection(address, 5) as plain, context.wrap_socket(plain) if context else plain as connection:
            connection.sendall(request)
            return connection.recv(100)
    except OSError as error:
        return str(error).encode()


def verdict(address):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    responses = [exchange(address, request, tls) for tls in (None, context) for request in (PING + GET, GET)]
    if any(NONCE in response or b" 200 " in response for response in responses):
        return "unprotected"
    return "protected" if b"CERTIFICATE_REQUIRED" in responses[-1] or b" 403 " in responses[-1] else "unknown"


def main():
    verdicts = {}
    print("watching", flush=True)
    for is_last in iter(lambda: bool(select.select([sys.stdin], [], [], 0.02)[0]), None):
        current = listeners()
        for inode, address in current.items():
            if verdicts.get(inode, (0, "unknown"))[1] == "unknown":
                verdicts[inode] = address[1], verdict(address)
        if is_last:
            break
    for inode, (port, result) in verdicts.items():
        if result != "unknown" or inode in current:
            print(port, result)


if __name__ == "__main__":
    main()
