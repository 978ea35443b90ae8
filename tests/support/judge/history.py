"""Histories: what clients of a lock service asked and were told, when. Written by a Recorder while it happens, read back
as operations for the judge.

A history is a file of JSON lines, each an event with "t", nanoseconds of CLOCK_MONOTONIC (one machine), and "e":

    open      conn, client, node                       a connection is there
    send      conn, op A: key owner wait lease / R: key token / K: key token lease / C: key owner / P: nonce / I: name
              S: key owner wait_ms lease_ms limit / L: key token lease_ms / W: key index
              V: as S, and value; campaign, if a client repeats it until it is granted / O: key watch mode / U: key watch
              Q: as S or V, and claim attempt; pool, if it has one, and items, if that is a list / Z: key owner claim attempt
              J is recorded as Q with count; with_list, if it has its list / H: key owner token
              persistent, in an acquire: its client survives all faults, so nothing excuses a grant that it does not receive
    recv      conn, op and fields of an answer         E: code; A, K: until, if the client says how long it is certain
              O: key watch instance revision holders name value / H: key owner held left slot / G is recorded as A with slot
              J is recorded as A with slot and slots, and M as F 16
    shut      conn                                     the client says that it will send nothing more
    stall     conn                                     the client does not read for a while
    close     conn, why                                own: the client closed it; else eof, reset, refused, ...
    unknown   conn, op and fields of a request         it was open when its connection closed: nobody knows
    fault     id, what, nodes                          begins; nodes: whose connections it excuses; detail, if it has one
              mild                                     true: it must not change anything, so it excuses nothing
              slow                                     true: what goes by these nodes takes long, whoever asked for it
              quiet                                    true: what these nodes said may reach their clients late
              down                                     true: these nodes do nothing at all, and the others are unharmed
              sync_ms                                  a quorum keeps working, and each of its syncs takes this much longer
    healed    id                                       that fault has ended
    reserve   id, key                                  an operator asks; for an item also item, slot, pool, limit, items
    unreserve id, key                                  likewise; for an item also item
    decided   id, confirmed                            its response: true, false if it had no effect, or null if unknown
    lead      node, term                               a node says that it leads in that term
    snapshot  node                                     a node says that it has installed a snapshot
    store     key, token, ok                           the fenced store took or refused a write
    calm      within_s                                 from now on all is well, and everybody makes progress within that
    end                                                nothing was left out up to here
    torn     file                                      said by load(): that file breaks off, so everything ends here

A send is stamped before its bytes go to the kernel, an answer after they came. So a request takes effect after its `send`,
and before the answer's `recv`. Owners are used once in a history. Keys are text, one character for each byte. Clients of
libloquet, which goes to any node, are at node 0; they don't know when it sends C, and record it beside the acquire.
They record a whole call as one acquire without a claim, however many attempts the library makes.
"""

import json
import os
import time

from tests.support.judge.operations import (  # noqa: F401
    MS, NS, Abandon, Acquire, Change, Check, Claim, Connection, Fault, Look, Touch, Watch
)

ANY_NODE = 0  # of clients that go where they like
LEVEL = 3  # reason of F: the feature level is too low
SUPERSEDED, SILENT, OTHER_POOL, NEEDS_LIST = 14, 15, 16, 17  # reasons of F for an attempt of a claim
NO_SLOT = 65535  # in the result of a check
EVERY_CHANGE, ONCE = 0, 2  # modes of a watch
TORN_NS = NS  # so long a thread may take from the time in a line to its writing

_encode = json.JSONEncoder(separators=(",", ":")).encode


class BadHistory(Exception):
    """The history itself is wrong, so nothing can be said of the service."""


class Recorder:
    """Appends events to a file; for several threads."""

    def __init__(self, file):
        self._file = file
        self._write = file.write

    def event(self, kind, t=None, **fields):
        fields["t"] = time.monotonic_ns() if t is None else t
        fields["e"] = kind
        self._write(_encode(fields) + "\n")  # one call: lines of threads do not mix

    def flush(self):
        self._file.flush()

    def close(self):
        self.event("end")
        self._file.close()


def load(paths):
    """The events of some files, in the order of their times. Where a file breaks off within its last line, its writer was
    killed: its clients went on for a while, and nobody knows with what. So nothing is left of the other files either from
    there on, and a `torn` event tells it."""
    events, torn, ends = [], [], []
    for path in paths:
        found, is_torn = _read(path)
        events += found
        if is_torn:
            torn.append(os.path.basename(path))
            ends.append(max((event["t"] for event in found), default=0) - TORN_NS)
    events.sort(key=lambda event: event["t"])
    if torn:
        end = min(ends)
        events = [event for event in events if event["t"] <= end]
        if not events:
            raise BadHistory("nothing is left of it, as %s breaks off so soon" % ", ".join(torn))
        events += [{"t": end, "e": "torn", "file": name} for name in torn]
    return events


def _read(path):
    """The events of a file, and whether it breaks off."""
    events, line = [], "\n"
    with open(path, encoding="ascii") as file:
        for number, line in enumerate(file, 1):
            try:
                event = json.loads(line)
                event["t"], event["e"]
            except (ValueError, KeyError, TypeError):
                if not line.endswith("\n"):
                    break  # only the last one can be without
                raise BadHistory("%s:%d is no event: %.80s" % (path, number, line)) from None
            events.append(event)
    return events, not line.endswith("\n")


class History:
    """Events, sorted into operations. What does not fit becomes a complaint: (text, events)."""

    def __init__(self, events):
        self.events = events
        self.connections = {}
        self.acquires, self.touches, self.looks = [], [], []
        self.faults, self.stores, self.leads = [], [], []
        self.watches, self.snapshots = [], []
        self.claims = {}  # (key, claim) -> Claim
        self.abandons, self.checks = [], []
        self.changes = {}  # id -> Change
        self.complaints = []
        self.calm = None  # event
        self.torn = []  # events
        self.begin = events[0]["t"] if events else 0
        self.end = events[-1]["t"] if events else 0
        self._owners = {}  # owner -> Acquire, Abandon or Check
        self._open_touches = {}  # (conn, token, key) -> [Touch]
        self._open_looks = {}  # (conn, index, key) -> [Look]
        self._watches = {}  # (conn, ID, key) -> Watch
        self._faults = {}
        for event in events:
            handler = getattr(self, "_on_" + event["e"], None)
            if handler is None:
                raise BadHistory("unknown event %r" % (event,))
            try:
                handler(event)
            except KeyError as missing:
                raise BadHistory("%s is missing, or not known, in %r" % (missing, event)) from None
        self.touches = [touch for touch in self.touches if touch.outcome != "F"]

    def _complain(self, text, *events):
        self.complaints.append((text, list(events)))

    def _on_open(self, event):
        if event["conn"] in self.connections:
            raise BadHistory("connection %s was opened twice" % event["conn"])
        self.connections[event["conn"]] = Connection(event)

    def _on_send(self, event):
        conn = self.connections[event["conn"]]
        op = event["op"]
        conn.sends.append(event["t"])
        if op in "ASVQ":
            self.acquires.append(self._add_owner(Acquire(event, conn)))
        elif op == "Z":
            self.abandons.append(self._add_owner(Abandon(event, conn)))
        elif op == "H":
            self.checks.append(self._add_owner(Check(event, conn)))
        elif op in "RKL":
            touch = Touch(event, conn)
            self.touches.append(touch)
            conn.operations.append(touch)
            self._open_touches.setdefault((event["conn"], touch.token, touch.key), []).append(touch)
        elif op == "C":
            acquire = self._owners.get(event["owner"])
            if isinstance(acquire, Acquire) and acquire.conn is conn and acquire.key == event["key"]:
                acquire.cancelled = acquire.cancelled or event["t"]
                if conn.node != ANY_NODE:
                    acquire.given_up = acquire.given_up or event["t"]
        elif op == "P":
            conn.pings.append(event["nonce"])
        elif op == "I":
            conn.name = event["name"]
        elif op == "W":
            look = Look(event, conn)
            self.looks.append(look)
            self._open_looks.setdefault((event["conn"], look.index, look.key), []).append(look)
        elif op == "O":
            self.watches.append(Watch(event, conn))
            self._watches[event["conn"], event["watch"], event["key"]] = self.watches[-1]
        elif op == "U":
            self._watches[event["conn"], event["watch"], event["key"]].unwatched = event["t"]
        else:
            raise BadHistory("unknown request %r" % (event,))

    def _add_owner(self, request):
        if self._owners.setdefault(request.owner, request) is not request:
            raise BadHistory("owner %d was used twice" % request.owner)
        request.conn.operations.append(request)
        if request.event["op"] in "QZ":
            claim = self.claims.setdefault((request.key, request.event["claim"]), Claim())
            if not claim.add(request):
                raise BadHistory("the attempts of a claim were not sent in order: %r" % (request.event,))
        return request

    def _on_recv(self, event):
        conn = self.connections[event["conn"]]
        op = event["op"]
        conn.last_answer = event["t"]
        if conn.closed is not None:
            raise BadHistory("an answer on a closed connection: %r" % (event,))
        if conn.error is not None:
            self._complain("an answer behind an error", conn.error, event)
        if op == "E":
            conn.error = event
        elif "watch" in event:
            self._watch_answered(event)
        elif (asked := event.get("failed", op)) in "ZH":
            self._owner_answered(event, conn, Abandon if asked == "Z" else Check)
        elif op in "ATB":
            self._acquire_answered(event, conn)
        elif op in "RKN":
            self._touch_answered(event, conn)
        elif op == "F" and "owner" in event:
            self._acquire_answered({**event, "op": "B"}, conn)  # it says the same, and why
        elif op == "W" or (op == "F" and "index" in event):
            self._look_answered(event)
        elif op == "F":
            self._touch_answered(event, conn)
        elif op == "P" and event["nonce"] in conn.pings:
            conn.pings.remove(event["nonce"])
        else:
            self._complain("an answer to nothing that was asked", event)

    def _acquire_answered(self, event, conn):
        acquire = self._owners.get(event["owner"])
        if not isinstance(acquire, Acquire) or acquire.conn is not conn or acquire.key != event["key"]:
            self._complain("an answer to an acquire that was never sent on this connection", event)
        elif acquire.outcome is not None:
            self._complain("an acquire was answered twice", acquire.event, acquire.answer, event)
        else:
            acquire.answer, acquire.answered, acquire.outcome = event, event["t"], event["op"]
            acquire.token = event.get("token")

    def _owner_answered(self, event, conn, kind):
        request = self._owners.get(event["owner"])
        if not isinstance(request, kind) or request.conn is not conn or request.key != event["key"] or request.outcome:
            self._complain("a response to an abandon or check that was never sent on this connection, or that had its response", event)
        else:
            request.answer, request.answered, request.outcome = event, event["t"], event["op"]

    def _touch_answered(self, event, conn):
        """R and K with the same token on one connection are answered in their order, so an answer belongs to the
        oldest; a service that swaps them is caught, as R never answers a K, nor K an R. After F it is as if that one had
        never been sent."""
        waiting = self._open_touches.get((event["conn"], event["token"], event["key"]))
        if not waiting:
            self._complain("an answer to a release or renewal that was never sent, or that had its answer", event)
            return
        asked = [event.get("failed")] if event["op"] == "F" else []
        touch = next((touch for touch in waiting if touch.event["op"] in asked), waiting[0])  # F says what it is about
        waiting.remove(touch)
        if event["op"] not in (touch.op, "N", "F"):
            self._complain("%s is no answer to %s" % (event["op"], touch.op), touch.event, event)
        touch.answer, touch.answered, touch.outcome = event, event["t"], event["op"]

    def _look_answered(self, event):
        waiting = self._open_looks.get((event["conn"], event["index"], event["key"]))
        if not waiting:
            self._complain("an answer to a question that was never sent, or that had its answer", event)
            return
        look = waiting.pop(0)
        look.answer, look.answered, look.outcome = event, event["t"], event["op"]

    def _watch_answered(self, event):
        watch = self._watches.get((event["conn"], event["watch"], event["key"]))
        if watch is None or watch.failure or (watch.mode == ONCE and watch.events):
            self._complain("a response to a watch that was never started, or that had ended", event)
        elif event["op"] == "F":
            watch.failure = event
        else:
            watch.events.append(event)

    def _on_shut(self, event):
        conn = self.connections[event["conn"]]
        conn.shut = event["t"]
        for operation in conn.operations:
            if isinstance(operation, Acquire):
                operation.given_up = operation.given_up or event["t"]

    def _on_close(self, event):
        conn = self.connections[event["conn"]]
        conn.closed, conn.close_event = event["t"], event

    def _on_stall(self, event):
        self.connections[event["conn"]].reads_late = True

    def _on_unknown(self, event):
        """Said for readers; what is open at the end of its connection is unknown anyway."""

    def _on_fault(self, event):
        fault = Fault(event)
        self._faults[event["id"]] = fault
        if not event.get("mild"):
            self.faults.append(fault)

    def _on_healed(self, event):
        self._faults[event["id"]].end = event["t"]

    def _on_reserve(self, event):
        self.changes[event["id"]] = Change(event)

    _on_unreserve = _on_reserve

    def _on_decided(self, event):
        change = self.changes[event["id"]]
        change.answer, change.answered, change.is_confirmed = event, event["t"], event["confirmed"]

    def _on_lead(self, event):
        self.leads.append(event)

    def _on_snapshot(self, event):
        self.snapshots.append(event)

    def _on_store(self, event):
        self.stores.append(event)

    def _on_calm(self, event):
        self.calm = event

    def _on_torn(self, event):
        self.torn.append(event)

    def _on_end(self, event):
        self.end = event["t"]

    def operations(self):
        return len(self.acquires) + len(self.touches) + len(self.abandons)
