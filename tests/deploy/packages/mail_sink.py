#!/usr/bin/python3
"""A minimal SMTP server on 127.0.0.1:25 that appends its sessions to FILE until standard input ends.

usage: mail_sink.py FILE        (only in a namespace that a test has created)
"""

import socketserver
import sys
import threading


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        lines = []
        self.wfile.write(b"220 sink\r\n")
        for line in self.rfile:
            lines.append(line)
            if line.upper() == b"DATA\r\n":
                self.wfile.write(b"354 continue\r\n")
                while lines[-1] not in (b".\r\n", b""):
                    lines.append(self.rfile.readline())
                with open(sys.argv[1], "ab") as file:
                    file.write(b"".join(lines))
            self.wfile.write(b"221 bye\r\n" if line.upper() == b"QUIT\r\n" else b"250 ok\r\n")


if __name__ == "__main__":
    server = socketserver.TCPServer(("127.0.0.1", 25), Session)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print("listening", flush=True)
    sys.stdin.read()
