"""The conformance driver of loquet.Client."""

import ctypes
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import line_protocol
import loquet

clients, locks, elections = {}, {}, {}
jobs = {}  # for each scheduled job that has started, the command that ends it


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


def hold(client, fields):
    def caller(first):
        numbers = range(first, int(fields["count"]), callers)
        return [client.lock(f"{fields['key']}{number}", lease=int(fields["lease"]) / 1000) for number in numbers]

    callers = int(fields["callers"])
    with ThreadPoolExecutor(callers) as pool:
        locks[fields["lock"]] = [lock for some in pool.map(caller, range(callers)) for lock in some]


def block(lock, fields):
    for _ in range(0, int(fields["time"]), int(fields["step"])):
        ctypes.PyDLL(None).usleep(int(fields["step"]) * 1000)  # PyDLL keeps the GIL, like a C extension that computes.
        lock.check()


def report_loss(fields):
    return lambda error: line_protocol.write("*", "lost", lock=fields["lock"], text=error)


def elect(number, word, fields):
    def term(leadership):
        line_protocol.write("*", "elected", call=number, token=leadership.token)
        leadership.lost.wait()
        line_protocol.write("*", "deposed", call=number)

    if word == "campaign":
        lock = locks[fields["lock"]] = elections[number].campaign(line_protocol.value(fields), on_lost=report_loss(fields))
        return "ok", {"token": lock.token}
    if word == "lead":
        elections[number].run(line_protocol.value(fields), term)
    else:
        for state in elections[number].observe():
            line_protocol.write_event(number, state)
    return "cancelled", {"text": "returned"}


def scheduled(number, client, fields):
    @line_protocol.scheduled(client, fields)
    def job():
        jobs[number], lock = None, loquet.current_lock()
        if line_protocol.start_job(number, fields):
            while not jobs[number] and not lock.lost.wait(0.02):
                pass
            if jobs[number] != "end":
                line_protocol.write("*", "stopped", call=number)
            if jobs[number] == "cancel":
                raise KeyboardInterrupt()
            if fields["job"] == "obey":
                lock.check()
        return True

    try:
        return line_protocol.scheduled_result(job())
    except KeyboardInterrupt:
        return "cancelled", {"text": "KeyboardInterrupt"}


def do(number, word, fields):
    client, lock = clients.get(fields.get("client")), locks.get(fields.get("lock"))
    if word in ("acquire", "acquire_all", "try", "adopt"):
        method, arguments = line_protocol.acquire_call(client, word, fields)
        if arguments["renew"]:
            arguments["on_lost"] = report_loss(fields)
        lock = locks[fields["lock"]] = method(**arguments)
        return ("ok", line_protocol.lock_fields(lock, fields)) if lock else ("none", {"text": "None"})
    if number in elections:
        return elect(number, word, fields)
    if word == "scheduled":
        return scheduled(number, client, fields)
    if word in ("end", "cancel") and fields["call"] in jobs:
        jobs[fields["call"]] = word
        return "ok", {}
    if word == "cancel":
        if fields["call"] not in elections:
            return "unsupported", {"text": "only a signal interrupts a blocking acquire"}
        elections[fields["call"]].cancel()
        return "ok", {}
    return "ok", {
        "open": lambda: clients.update({fields["client"]: line_protocol.open_client(loquet.Client, fields)}),
        "close": lambda: client.close(),
        "release": lambda: lock.release(),
        "renew": lambda: lock.renew(int(fields["lease"]) / 1000),
        "check": lambda: line_protocol.check_fields(lock),
        "check_token": lambda: line_protocol.token_fields(client.check(fields["key"], fields["token"])),
        "block": lambda: block(lock, fields),
        "who": lambda: line_protocol.status_fields(client.status(fields["key"])),
        "leader": lambda: line_protocol.state_fields(line_protocol.election(client, fields).leader()),
        "pairs": lambda: {"pairs": pairs(client, fields)},
        "hold": lambda: hold(client, fields),
        "held": lambda: line_protocol.held_fields(lock),
    }[word]() or {}


def run(number, word, fields):
    try:
        result, values = do(number, word, fields)
        line_protocol.write(number, result, **values)
    except (loquet.LoquetError, line_protocol.JobError) as error:
        line_protocol.write_error(number, error)


def start(number, word, fields):
    try:
        if word in ("campaign", "lead", "observe"):  # The next command may cancel this one.
            elections[number] = line_protocol.election(clients[fields["client"]], fields)
        threading.Thread(target=run, args=(number, word, fields), daemon=True).start()
    except loquet.LoquetError as error:
        line_protocol.write_error(number, error)


for line in sys.stdin.buffer:
    start(*line_protocol.parse(line))
os._exit(0)
