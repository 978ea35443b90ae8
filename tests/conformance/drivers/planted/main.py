"""The driver for the mutant client. Its `open` command takes an extra field, `mistake`, which selects the bug to enable."""

import os
import sys
import threading
from time import monotonic as now
from urllib.parse import unquote

from planted import Client, CallFailed

clients, locks = {}, {}


def execute(verb, fields):
    wait, lease = (int(fields.get(name, 0)) / 1000 for name in ("wait", "lease"))
    client, lock = clients.get(fields.get("client")), locks.get(fields.get("lock"))
    if verb == "open":
        clients[fields["client"]] = Client([each.split(":") for each in fields["endpoints"].split(",")], fields.get("mistake"))
    elif verb == "close":
        client.is_closed = True
    elif verb == "acquire":
        lock = locks[fields["lock"]] = client.acquire(fields["key"].encode(), wait, lease)
        return f"ok token={lock.token}"
    elif verb == "release":
        lock.release()
    elif verb == "renew":
        lock.renew(lease)
    elif verb == "check":
        left = lock.ends - now()
        return f"ok left={int(left * 1000)}" if left > 0 else "lost text=over"
    elif verb == "who":
        answer = client.who(fields["key"].encode())
        return f"ok holders={answer.holders} waiters={answer.waiters}"
    else:
        return "unsupported"
    return "ok"


def answer_line(number, verb, *words):
    try:
        result = execute(verb, dict(unquote(word).split("=", 1) for word in words))
    except CallFailed as failure:
        result = f"{failure} text={failure}"
    os.write(1, f"{number} {result}\n".encode())


for line in sys.stdin:
    threading.Thread(target=answer_line, args=line.split(), daemon=True).start()
