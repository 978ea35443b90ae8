"""Finds and runs lq_bench for the scripts of this folder."""

import json
import os
import re
import socket
import subprocess

from tests.support import lqprograms

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))


class BenchTrouble(Exception):
    """lq_bench is missing, or a run of it failed; the message says why."""


def find_bench():
    return lqprograms.find("LQ_BENCH")


def claim_options(address):
    """The options that make lq_bench acquire as the client libraries do from the plaintext Loquet server at `address`."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as connection, connection.makefile("rb") as stream:
        connection.sendall(b"Ploquet?3\n")
        connection.shutdown(socket.SHUT_WR)
        info = re.match(rb"(?s)D.{8}\nI(.)", stream.read())
    return ("--claims",) if info and info[1][0] >= 4 else ()


def run(*options, timeout=600, variables=None):
    """One run with --json; the report as a dict. A run that saw errors raises BenchTrouble."""
    command = [find_bench(), "--json"] + [str(o) for o in options]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout,
                          env={**os.environ, **(variables or {})})
    if done.returncode != 0:
        why = json.loads(done.stdout).get("first_error", "a lock was refused") if done.stdout.endswith("}\n") else done.stderr.strip()
        raise BenchTrouble("%s\n%s: exit status %d\n%s" % (why, " ".join(command), done.returncode, done.stdout))
    return json.loads(done.stdout)
