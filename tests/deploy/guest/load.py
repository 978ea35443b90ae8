"""The client of test_power_cuts.py, which runs in the guest. FILE is JSON: {port: {key: token}}.

usage: python3 -m tests.deploy.guest.load check FILE          prints, as JSON, how many of these locks each server has lost
       python3 -m tests.deploy.guest.load grant FILE PREFIX   acquires new keys, and prints "PORT KEY TOKEN" for each grant
"""

import json
import os
import pathlib
import sys

from tests.support import lqwire

PATIENCE_S = 300
LEASE_MS = 3600_000  # outlasts the test
IN_FLIGHT = 4  # per server, so that a cut is likely to interrupt a write
MAX_GRANTS = 200_000


def connect(port: str) -> lqwire.Connection:
    return lqwire.Connection(("127.0.0.1", int(port)), patience=PATIENCE_S)


def count_lost(port: str, tokens: dict[str, int]) -> int:
    with connect(port) as server:
        server.send(b"".join(lqwire.check_frame(key.encode(), token, owner) for owner, (key, token) in enumerate(tokens.items())))
        answers = server.receive_many(len(tokens))
    assert all(answer.op == "H" for answer in answers), answers
    return sum(not answer.held for answer in answers)


def grant(ports: list[str], prefix: str) -> None:
    servers = {connect(port): port for port in ports}
    frames = (lqwire.share_frame(f"{prefix}-{n}".encode(), n, PATIENCE_S * 1000, LEASE_MS) for n in range(MAX_GRANTS))
    for server in IN_FLIGHT * list(servers):
        server.send(next(frames))
    for number, frame in enumerate(frames):
        first = number % len(ports)  # Take turns, or the first server would starve the others.
        server, answer = lqwire.next_answer(list(servers)[first:] + list(servers)[:first], PATIENCE_S)
        assert answer.op == "A", (servers[server], answer)
        os.write(1, f"{servers[server]} {answer.key.decode()} {answer.token}\n".encode())
        server.send(frame)


if __name__ == "__main__":
    grants = json.loads(pathlib.Path(sys.argv[2]).read_text())
    if sys.argv[1] == "check":
        print(json.dumps({port: count_lost(port, tokens) for port, tokens in grants.items()}))
    else:
        grant(list(grants), sys.argv[3])
