"""The conformance driver of loquet.Client."""

import ctypes
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import line_protocol
import loquet

clients, locks = {}, {}


def pairs(client, fields):
    def caller(number):
        count = 0
        while time.monotonic() < end:
            client.lock(f"{fields['key']}{number}").release()
            count += 1
        return count

    end = time.monotonic() + int(fields["time"]) / 1000
    with ThreadPoolExecutor(int(fields["callers"])) as pool:
        return sum(pool.map(caller, range(int(fields["callers"]))))


def block(lock, fields):
    for _ in range(0, int(fields["time"]), int(fields["step"])):
        ctypes.PyDLL(None).usleep(int(fields["step"]) * 1000)  # PyDLL keeps the GIL, like a C extension that computes.
        lock.check()


def do(word, fields):
    client, lock = clients.get(fields.get("client")), locks.get(fields.get("lock"))
    if word in ("acquire", "try", "adopt"):
        method, arguments = line_protocol.acquire_call(client, word, fields)
        if arguments["renew"]:
            arguments["on_lost"] = lambda error: line_protocol.write("*", "lost", lock=fields["lock"], text=error)
        lock = locks[fields["lock"]] = method(**arguments)
        return ("ok", {"token": lock.token}) if lock else ("none", {"text": "None"})
    if word == "cancel":
        return "unsupported", {"text": "only a signal interrupts a blocking call"}
    return "ok", {
        "open": lambda: clients.update({fields["client"]: loquet.Client(**line_protocol.settings(fields))}),
        "close": lambda: client.close(),
        "release": lambda: lock.release(),
        "renew": lambda: lock.renew(int(fields["lease"]) / 1000),
        "check": lambda: line_protocol.check_fields(lock),
        "block": lambda: block(lock, fields),
        "who": lambda: line_protocol.status_fields(client.status(fields["key"])),
        "pairs": lambda: {"pairs": pairs(client, fields)},
    }[word]() or {}


def run(number, word, fields):
    try:
        result, values = do(word, fields)
        line_protocol.write(number, result, **values)
    except loquet.LoquetError as error:
        line_protocol.write_error(number, error)


for line in sys.stdin.buffer:
    threading.Thread(target=run, args=line_protocol.parse(line), daemon=True).start()
os._exit(0)
