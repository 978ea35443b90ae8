"""Clients of the HTTP API (docs/programs/http.md). They contend for the keys of the binary clients.

Their requests and responses are recorded as the equivalent frames, so the same rules apply to both protocols.
"""

import base64
import collections
import json
import socket
import time
from urllib.parse import quote

from tests.support import lqwire
from tests.support.judge.driver import PATIENCE_S, QUIET_S, Wire
from tests.support.judge.election_workloads import Candidate, Observer, Resident
from tests.support.judge.history import EVERY_CHANGE, ONCE
from tests.support.judge.workloads import Hot, Long

REASONS = {"unavailable": lqwire.REASON_NO_LEADER, "busy": lqwire.REASON_MAX_WATCHES}


def as_executed(op, key, fields):
    """The server executes an HTTP acquire as an S, which has a margin, and never as an A."""
    if op != "A":
        return op, key, fields
    return "S", key, {"owner": fields["owner"], "wait_ms": 1000 * fields["wait"], "lease_ms": 1000 * fields["lease"], "limit": 1}


def body_of(op, key, fields, name):
    """Returns the path and the JSON body for an acquire, a renewal or a release."""
    times = {each + "_ms": fields.get(each + "_ms", 1000 * fields.get(each, 0)) for each in ("wait", "lease")}
    if op == "R":
        return "/v1/release", {"key": key, "token": str(fields["token"])}
    if op in "KL":
        # The default is extend-only. It has the effect of L as long as a workload never changes its lease.
        return "/v1/renew", {"key": key, "token": str(fields["token"]), "lease_ms": times["lease_ms"], "shorten": op == "K"}
    value = fields.get("value", "")
    value = {"value": value} if value.isascii() else {"value_base64": base64.b64encode(value.encode("latin-1")).decode()}
    return "/v1/acquire", {"key": key, "name": name, "limit": fields.get("limit", 1), **times, **value}


def event_of(number, state):
    holder = state["holder"] or {"name": "", "value": ""}
    value = holder["value"].encode() if "value" in holder else base64.b64decode(holder["value_base64"])
    return lqwire.Answer("O", owner=number, key=state["key"].encode(), instance=int(state["instance"], 16), revision=int(state["revision"]),
                         holders=state["holders"], name=holder["name"].encode(), value=value)


def answer_of(request, body):
    """Translates the JSON of a response or an event. Returns None if it says that the outcome is unknown."""
    op, key, fields = request
    number, error = next(fields[name] for name in ("owner", "token", "watch") if name in fields), body.get("error")
    if error in REASONS:
        return lqwire.not_done(op, REASONS[error], number, key.encode())
    if error == "unknown":
        return None
    if op == "O" and error is None:
        return event_of(number, body)
    if op in "SV" and error in (None, "held"):
        return lqwire.timed_out(key.encode(), number) if error else lqwire.granted(body["key"].encode(), number, int(body["token"]))
    if op in "RKL" and error in (None, "not_held"):
        return (lqwire.not_held if error else lqwire.released if op == "R" else lqwire.renewed)(key.encode(), number)
    raise lqwire.ProtocolViolation(f"{op} got {body}")


class ResponseParser:
    """Like lqwire.AnswerParser, for the responses to `requests`. `end` says why the connection is of no further use."""

    def __init__(self):
        self.requests = collections.deque()
        self.pending = self.text = b""  # what is incomplete: of the response or chunk, and of the event
        self.is_streaming, self.end, self.last_event_id = False, None, None

    def feed(self, data):
        self.pending += data
        answers = []
        while not self.end and (bodies := self._chunk() if self.is_streaming else self._response()) is not None:
            for body in bodies:
                answer = answer_of(self.requests[0] if self.is_streaming else self.requests.popleft(), body)
                answers += [answer] if answer else []
                if answer is None or (answer.op == "F" and self.is_streaming):
                    self.end = "own" if answer else "unknown"
        return answers

    def _response(self):
        head, found, rest = self.pending.partition(b"\r\n\r\n")
        if not found:
            return None
        status, *lines = head.decode().lower().split("\r\n")
        headers = dict(line.split(": ", 1) for line in lines)
        if headers["content-type"] == "text/event-stream":
            self.pending, self.is_streaming = rest, True
            return []
        size = int(headers["content-length"])
        if len(rest) < size:
            return None
        self.pending, body = rest[size:], json.loads(rest[:size])
        if not self.requests or (status.split()[1] == "200") == ("error" in body):
            raise lqwire.ProtocolViolation(f"unexpected response: {status} {body}")
        if headers.get("connection") == "close":
            self.end = "query_timeout" if body.get("error") == "held" and "holders" not in body else "closed by the server"
        return [body]

    def _chunk(self):
        size, found, rest = self.pending.partition(b"\r\n")
        if not found or len(rest) < int(size, 16) + 2:
            return None
        self.pending = rest[int(size, 16) + 2:]
        *events, self.text = (self.text + rest[:int(size, 16)]).split(b"\n\n")
        events = [dict(line.split(": ", 1) for line in event.decode().split("\n")) for event in events]
        self.last_event_id = events[-1]["id"] if events else self.last_event_id
        return [json.loads(event["data"]) for event in events]


class HttpWire(Wire):
    """One HTTP connection. It has no pings, so timeouts and TCP keepalive detect a dead server."""

    takes_strangers = False

    def __init__(self, driver, client, node):
        super().__init__(driver, client, node)
        self.parser, self.deadline = ResponseParser(), 0
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option, value in ((socket.TCP_KEEPIDLE, QUIET_S), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, PATIENCE_S)):
            self.sock.setsockopt(socket.IPPROTO_TCP, option, value)

    def address(self):
        return self.driver.http_nodes[self.node]

    def greet(self):
        self.driver.recorder.event("send", conn=self.number, op="I", name=self.client.name)

    def _watch(self):
        if not self.is_open:
            self.drop(None)
        elif self.parser.requests and not self.parser.is_streaming and time.monotonic() > self.deadline:
            self.drop("silent")
        elif not self.is_dead:
            self.driver.after(1, self._watch)

    def ask(self, *requests):
        if requests[0][0] in "CU":  # HTTP ends a wait or a watch by disconnecting.
            self.driver.after(0, lambda: self.drop("own"))
        else:
            super().ask(*(as_executed(*request) for request in requests))

    def encode(self, op, key, fields):
        self.parser.requests.append((op, key, fields))
        self.deadline = time.monotonic() + fields.get("wait", fields.get("wait_ms", 0) / 1000) + QUIET_S + PATIENCE_S
        host = "Host: %s:%d\r\n" % self.address()
        if op == "O":
            resume = f"Last-Event-ID: {self.client.last_event_id}\r\n" if self.client.last_event_id else ""
            return f"GET /v1/{'holders' if fields['mode'] == ONCE else 'watch'}?key={quote(key)} HTTP/1.1\r\n{host}{resume}\r\n".encode()
        path, body = body_of(op, key, fields, self.client.name)
        body = json.dumps(body)
        return f"POST {path} HTTP/1.1\r\n{host}Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()

    def ready(self, events):
        super().ready(events)
        if self.parser.end:
            self.drop(self.parser.end)


class HttpHot(Hot):
    """Acquires hot keys, with and without a wait."""

    wire_class = HttpWire
    waits = (0, 2, 5)
    pause_s = 0.1


class HttpLong(Long):
    """Keeps a lock for several leases."""

    wire_class = HttpWire


class HttpCandidate(Candidate):
    """A candidate that sometimes disconnects while it waits."""

    wire_class = HttpWire

    def acquire(self, key):
        request = super().acquire(key)
        owner = request[2]["owner"]
        if self.random.random() < 0.05:
            self.driver.after(self.random.uniform(0, 0.05), lambda: owner in self.asking and self.wire.drop("own"))
        return request


class HttpObserver(Observer):
    """Reads the leader of one key and then follows it as server-sent events. It resumes with Last-Event-ID."""

    wire_class = HttpWire

    def __init__(self, driver, name):
        super().__init__(driver, name)
        self.election_key, self.last_event_id = self.random.choice(driver.election_keys), None

    def act(self):
        if not self.wire.watches:
            self.watch(self.election_key, self.random.choice((ONCE, ONCE, EVERY_CHANGE)))
        elif self.random.random() < 0.02:
            self.wire.drop("own")

    def disconnected(self):
        self.last_event_id = self.wire.parser.last_event_id or self.last_event_id
        super().disconnected()


class HttpResident(Resident):
    """Follows the quiet key on one node."""

    wire_class = HttpWire
    last_event_id = None

    def keys(self):
        return [self.driver.quiet_key]
