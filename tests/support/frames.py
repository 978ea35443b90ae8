"""The server side of docs/internals/protocol.md: decodes requests and encodes responses. Performs no I/O."""

import dataclasses
import struct
import time

PROBE = int.from_bytes(b"loquet?2", "big")
PROBE_3 = int.from_bytes(b"loquet?3", "big")
PROBE_LIST = int.from_bytes(b"loquet?+", "big")
NO_RIGHT, RANGE, LEVEL, NO_LEADER, STOPPING, QUARANTINE = range(1, 7)  # reasons in a FAILED frame
MAX_WATCHES, SUPERSEDED, SILENT, OTHER_POOL, NEEDS_LIST, NOT_LINKED = range(13, 19)  # more such reasons
EVERY_CHANGE, FORCED_RELEASES, ONCE = range(3)  # modes of a watch
VALUE_MAX, LIST_MAX = 1024, 16384
SHUTTING_DOWN, NEEDS_TLS, CERTIFICATE, SINGLE_SERVER = 6, 10, 11, 14  # codes in an ERROR frame
EXPIRED = 2  # the readiness in an INFO frame
OTHER_HOLDER = "web-3/4711 rollout"

HEADERS = {
    "A": (">BBQ", "wait lease number"), "S": (">IIHQ", "wait lease limit number"), "K": (">BQ", "lease number"),
    "L": (">IQ", "lease number"), "R": (">Q", "number"), "C": (">Q", "number"), "P": (">Q", "number"), "W": (">H", "number"), "I": ("", ""),
    "X": (">IQ", "lease number"), "V": (">IIHQH", "wait lease limit number value_len"), "O": (">BQ", "mode number"), "U": (">Q", "number"),
    "Q": (">IIHQ16sIQH", "wait lease limit number claim attempt pool value_len"), "Z": (">Q16sI", "number claim attempt"),
    "H": (">QQ", "token number"), "r": (">QQH", "token number value_len"), "Y": (">BH", "of_reservation number"),
    "J": (">IIHQ16sIQBBHH", "wait lease limit number claim attempt pool count has_list list_len value_len"),
    "n": (">IHQ16sIHH", "lease limit number claim attempt previous_len value_len"),
}


class Malformed(Exception):
    """A client has sent something that is not a request."""


def need(holds, problem):
    if not holds:
        raise Malformed(problem)


@dataclasses.dataclass(eq=False)
class Request:
    """A decoded request, received on `conn` at time `at`. `number` is its owner, token, nonce, index or watch ID.

    Times are in seconds.
    """
    op: str
    key: bytes
    number: int = 0
    wait: float = 0
    lease: float = 0
    limit: int = 1
    mode: int = 0
    value: bytes = b""
    claim: bytes = b""
    attempt: int = 0
    pool: int = 0
    token: int = 0  # of a check or a run, whose step is in `value`
    count: int = 1
    has_list: int = 0
    list: bytes = b""  # as sent: each item is followed by a line feed
    previous: bytes = b""  # the key that a link follows
    of_reservation: int = 0  # the `kind` of a Y
    conn: object = None
    at: float = 0

    @property
    def value_len(self):
        return len(self.value)

    @property
    def list_len(self):
        return len(self.list)

    @property
    def previous_len(self):
        return len(self.previous)

    @property
    def kind(self):
        """The opcode with variants folded together: "A" for any acquire (A, S, V, Q, J), "K" for any renewal (K, L, X)
        and "W" for any holder query (W, Y). A link (n) is a kind of its own.
        """
        return {"S": "A", "V": "A", "Q": "A", "J": "A", "L": "K", "X": "K", "Y": "W"}.get(self.op, self.op)

    def __str__(self):
        shown = self.but(claim=self.claim.hex())
        return " ".join([self.op, *(f"{name}={getattr(shown, name)}" for name in HEADERS[self.op][1].split()), repr(self.key)])

    def but(self, **changes):
        return dataclasses.replace(self, **changes)


def take(buffer):
    """Removes and returns the first request in a bytearray. Returns None if the request is incomplete."""
    if not buffer:
        return None
    op = chr(buffer[0])
    need(op in HEADERS, f"invalid opcode at the start of {bytes(buffer[:20])}")
    layout, names = HEADERS[op]
    size = 1 + struct.calcsize(layout)
    if len(buffer) < size:
        return None
    fields = dict(zip(names.split(), struct.unpack_from(layout, buffer, 1)))
    part = "previous" if op == "n" else "list"  # what precedes the value
    value_at = size + fields.pop(f"{part}_len", 0)
    key_at = value_at + fields.pop("value_len", 0)
    need(value_at - size <= LIST_MAX, f"{value_at - size} bytes of {part}")
    need(key_at - value_at <= VALUE_MAX, f"a value of {key_at - value_at} bytes")
    end = buffer.find(b"\n", key_at)
    if end < 0:
        return None
    fields[part] = bytes(buffer[size:value_at])
    request = Request(op, bytes(buffer[key_at:end]), value=bytes(buffer[value_at:key_at]), **fields)
    del buffer[:end + 1]
    if op in "SVQJLXn":
        request.wait, request.lease = request.wait / 1000, request.lease / 1000
    _check(request)
    return request


def _check(request):
    least, most = {"P": (0, 0), "I": (0, 1024)}.get(request.op, (1, 1024))
    need(least <= len(request.key) <= most, f"{request.op} with {len(request.key)} bytes after its header")
    need(request.lease or request.op not in "AK", f"{request.op} with the lease 0")
    need(request.mode <= ONCE, f"a watch with the mode {request.mode}")
    need(request.of_reservation <= 1, f"a holder query of the kind {request.of_reservation}")
    if request.op == "J":
        need(request.pool and 1 <= request.count <= min(64, request.limit), f"a field is out of range: {request}")
        need(request.has_list == 1 or not (request.has_list or request.list), f"a field is out of range: {request}")
    if request.op in "QJZn":
        need(any(request.claim) and request.attempt, f"a field is out of range: {request}")
    if request.op != "I":
        try:
            request.key.decode()
        except UnicodeDecodeError:
            raise Malformed(f"key is not valid UTF-8: {request}") from None


def slot_grant(request, token, slot):
    return struct.pack(">cQQH", b"G", token, request.number, slot) + request.key + b"\n"


def slots_grant(request, token, slots):
    return struct.pack(f">cQQH{len(slots)}H", b"J", token, request.number, 2 * len(slots), *slots) + request.key + b"\n"


def mismatch(request, text):
    return struct.pack(">cQH", b"M", request.number, len(text)) + text + request.key + b"\n"


def verdict(request, left, slot=None, held=1):
    """Encodes the response to a check. `left` is in seconds, or None if the token does not hold the key."""
    fields = (0, 0) if left is None else (held, round(left * 1000))
    return struct.pack(">cQBIH", b"H", request.number, *fields, 65535 if slot is None else slot) + request.key + b"\n"


def run_answer(request, instance, verdict, launched=0, attempts=0, status=0, name=b"", behind=0):
    record = struct.pack(">BQQQQIH", verdict, int((time.time() - behind) * 1000), launched, 0, 0, attempts, status)
    return struct.pack(">cQQBH", b"r", request.number, instance, len(name), len(record)) + name + record + request.key + b"\n"


def grant(request, token):
    if request.op == "J":
        return slots_grant(request, token, range(request.count))
    if request.pool:
        return slot_grant(request, token, 0)
    return struct.pack(">cQQ", b"A", token, request.number) + request.key + b"\n"


def answer(request, op):
    """Encodes a response that only echoes the request's number and key. `op` is its opcode: T (timeout), B (busy),
    R (released), N (not held), K (renewed), X (lease unchanged), Z (abandoned) or P (ping).
    """
    return struct.pack(">cQ", op.encode(), request.number) + request.key + b"\n"


def failure(request, reason):
    return struct.pack(">ccBQ", b"F", request.op.encode(), reason, request.number) + request.key + b"\n"


def holder(request, name=b"10.1.2.3 " + OTHER_HOLDER.encode(), holders=1, limit=1, waiters=0, held=720_000, left=9000,
           reservations=0, reason=b"", items=()):
    """Encodes the response to a W or Y. Only Y has the last three arguments; `items` are pairs of a slot and its name."""
    header = struct.pack(">cHHHIQI", request.op.encode(), request.number, holders, limit, waiters, held, left)
    if request.op == "W":
        return header + bytes([len(name)]) + name + request.key + b"\n"
    packed = b"".join(struct.pack(">HB", slot, len(item)) + item for slot, item in items)
    return header + struct.pack(">HBBH", reservations, len(name), len(reason), len(packed)) + name + reason + packed + request.key + b"\n"


def event(watch, instance, revision, holders=1, name=b"10.1.2.3 " + OTHER_HOLDER.encode(), value=b""):
    name, value = (name, value) if holders else (b"", b"")
    header = struct.pack(">cQQQHBH", b"O", watch.number, instance, revision, holders, len(name), len(value))
    return header + name + value + watch.key + b"\n"


def info(ready, level=2):
    return bytes([ord("I"), level, ready]) + b"scripted\n"


def instance(number):
    return struct.pack(">cQ", b"D", number) + b"\n"


def error(code, text=b"as the script says"):
    return bytes([ord("E"), code]) + text + b"\n"
