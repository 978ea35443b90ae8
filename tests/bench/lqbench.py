"""Finds and runs lq_bench for the scripts of this folder."""

import json
import os
import re
import socket
import subprocess

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.dirname(os.path.dirname(HERE))


class BenchTrouble(Exception):
    """lq_bench is missing, or a run of it failed; the message says why."""


def find_bench():
    """The program named by the environment variable LQ_BENCH, else the one of the release build."""
    program = os.environ.get("LQ_BENCH", os.path.join(ROOT, "build", "release", "tests", "bench", "lq_bench"))
    if not os.access(program, os.X_OK) or os.path.isdir(program):
        raise BenchTrouble(
            "no lq_bench at %s: set LQ_BENCH to its path, or build it with"
            " cmake --preset release -DLOQUET_BENCH=ON && cmake --build --preset release" % program
        )
    return os.path.abspath(program)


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
