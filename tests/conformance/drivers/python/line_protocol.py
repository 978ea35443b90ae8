"""The line protocol of docs/writing-a-client.md, shared by both Python drivers."""

import sys
import threading
from urllib.parse import quote, unquote

import loquet

_output = threading.Lock()


def parse(line):
    number, word, *fields = line.decode().rstrip("\n").split(" ")
    return number, word, {name: unquote(value, errors="surrogateescape") for name, value in (each.split("=", 1) for each in fields)}


def write(number, word, **fields):
    with _output:
        sys.stdout.write(" ".join([number, word, *(f"{name}={quote(str(value))}" for name, value in fields.items())]) + "\n")
        sys.stdout.flush()


def write_error(number, error):
    write(number, "denied" if isinstance(error, loquet.Denied) else type(error).__name__.lower(), text=error)


def settings(fields):
    given = {name: fields[name] for name in ("endpoints", "name", "cert", "key", "ca") if name in fields}
    return {**given, "tls": True} if fields.get("tls") == "1" else given


def acquire_call(client, word, fields):
    """Returns the client method and its arguments for an acquire, try or adopt command."""
    common = {"key": fields["key"], "lease": int(fields["lease"]) / 1000, "renew": fields["keep"] == "1"}
    if word == "adopt":
        return client.adopt, {**common, "token": fields["token"]}
    method = client.lock if word == "acquire" else client.try_lock
    return method, {**common, "wait": int(fields.get("wait", 0)) / 1000, "limit": int(fields["limit"])}


def check_fields(lock):
    left = lock.remaining
    lock.check()
    return {"left": int(left * 1000)}


def status_fields(status):
    holder = {"limit": status.holder.limit, "name": status.holder.name} if status.holder else {}
    return {"holders": status.holders, "waiters": status.waiters, **holder}
