"""The line protocol of tests/clients/conformance/README.md, shared by both Python drivers."""

import gc
import logging
import os
import sys
import threading
from urllib.parse import quote, unquote

import loquet

_output = threading.Lock()
_job_errors = []
logging.getLogger("loquet").addHandler(logging.NullHandler())  # Many cases provoke warnings.
# No full collections. They would scan the clients of all earlier cases, which on a busy machine pauses the running cases for
# most of a second, and the suite does not count a pause of the driver as a stall. Measurements set LQ_DEFAULT_GC.
if not os.environ.get("LQ_DEFAULT_GC"):
    gc.set_threshold(*gc.get_threshold()[:2], 2**30)


def parse(line):
    number, word, *fields = line.decode().rstrip("\n").split(" ")
    return number, word, {name: unquote(value, errors="surrogateescape") for name, value in (each.split("=", 1) for each in fields)}


def write(number, word, **fields):
    with _output:
        sys.stdout.write(" ".join([number, word, *(f"{name}={quote(str(value))}" for name, value in fields.items())]) + "\n")
        sys.stdout.flush()


def write_error(number, error):
    words = {loquet.TlsError: "denied", loquet.Canceled: "cancelled", loquet.PoolMismatch: "mismatch"}
    write(number, "failed" if error in _job_errors else words.get(type(error), type(error).__name__.lower()), text=error)


class Warnings(logging.Handler):
    def __init__(self, client):
        super().__init__(logging.WARNING)
        self.client = client

    def emit(self, record):
        write("*", "warning", client=self.client, text=record.getMessage())


def open_client(kind, fields):
    if fields.get("log") == "1":
        logging.getLogger("loquet").addHandler(Warnings(fields["client"]))
    return kind(**settings(fields))


def settings(fields):
    given = {name: fields[name] for name in ("endpoints", "name", "cert", "key", "ca") if name in fields}
    return {**given, "tls": True} if fields.get("tls") == "1" else given


def value(fields):
    return bytes.fromhex(fields.get("value", ""))


def max_hold(fields):
    return int(fields.get("max_hold", 0)) / 1000 or None


def election(client, fields):
    return client.election(fields["key"], lease=int(fields.get("lease", 30000)) / 1000, max_hold=max_hold(fields))


def acquire_call(client, word, fields):
    """Returns the client method and its arguments for an acquire, acquire_all, try or adopt command."""
    common = {"lease": int(fields["lease"]) / 1000, "renew": fields["keep"] == "1", "max_hold": max_hold(fields)}
    if word == "adopt":
        return client.adopt, {**common, "key": fields["key"], "token": fields["token"]}
    common.update(wait=int(fields.get("wait", 0)) / 1000, value=value(fields), keep_at_least=int(fields.get("keep_at_least", 0)) / 1000)
    common.update({name: int(fields[name]) for name in ("limit", "pool", "count") if name in fields})
    if "items" in fields:
        common["pool"] = fields["items"].split("\n")
    if word == "acquire_all":
        return client.lock_all, {**common, "keys": fields["keys"].split("\n")}
    return client.lock if word == "acquire" else client.try_lock, {**common, "key": fields["key"]}


class JobError(Exception):
    """The failure of a scheduled job."""


def scheduled(client, fields):
    options = {name: int(fields[name]) / 1000 for name in ("once_per", "wait", "lease", "max_hold") if name in fields}
    if "at" in fields:
        options["at"] = fields["at"]
    if time := fields.get("overdue_after"):
        options["overdue_after"] = time if time == "never" else int(time) / 1000
    return client.scheduled(fields["key"], take_over=fields.get("take_over") == "1", **options)


def start_job(number, fields):
    """Reports the start of a scheduled job, and raises its error if it has one. Returns whether it must wait."""
    run = loquet.current_run()
    launched = round(run.launched.timestamp() * 1000)
    write("*", "started", call=number, token=loquet.current_lock().token, launched=launched, attempt=run.attempt)
    if kind := {"fail": JobError, "held": loquet.Held}.get(fields["job"]):
        _job_errors.append(error := kind("the job failed"))
        raise error
    return fields["job"] != "return"


def scheduled_result(has_run):
    return ("ok", {}) if has_run else ("none", {"text": "None"})


def lock_fields(lock, fields):
    if "keys" in fields:
        return {"tokens": ",".join(str(lock.tokens[key]) for key in fields["keys"].split("\n"))}
    return present(token=lock.token, slot=lock.slot, item=lock.item, **pool_fields(lock))


def pool_fields(holder):
    return {"slots": ",".join(map(str, holder.slots)), "items": "\n".join(holder.items)}


def present(**fields):
    return {name: value for name, value in fields.items() if value is not None}


def token_fields(result):
    return present(held=int(bool(result)), left=int(result.remaining * 1000), slot=result.slot)


def state_fields(state):
    leader = {"name": state.leader.name, "value": state.leader.value.hex()} if state.leader else {}
    return {"holders": state.holders, "instance": state.instance, "revision": state.revision, **leader}


def write_event(number, state):
    write("*", "event", call=number, reset=int(state.reset), **state_fields(state))


def check_fields(lock):
    left = lock.remaining
    lock.check()
    return {"left": int(left * 1000)}


def held_fields(locks):
    return {"count": sum(lock.held for lock in locks)}


def status_fields(status):
    holder = status.holder
    details = present(limit=holder.limit, name=holder.name, reservation=holder.reservation, **pool_fields(holder)) if holder else {}
    return {"holders": status.holders, "waiters": status.waiters, **details}
