"""Encodes and decodes the frames of docs/protocol.md. Performs no I/O."""

from __future__ import annotations

from struct import Struct, unpack
from typing import NamedTuple

KEY_MAX = 1024
NAME_MAX = 200
VALUE_MAX = 1024
CLAIM_BYTES = 16
NO_SLOT = 65535
ITEM_MAX, COUNT_MAX = 255, 64
LIST_ITEMS_MAX, LIST_BYTES_MAX = 256, 16384  # the longest list that a server keeps, in items and bytes
ACQUIRES = "QJASV"  # the opcodes of all acquires
ATTEMPTS = "QJ"  # those of the acquires with a claim
PROBE = int.from_bytes(b"loquet?2", "big")
PROBE_3 = int.from_bytes(b"loquet?3", "big")

READY_EXPIRED = 2  # the readiness in an INFO frame once the connection's certificate has expired
F_NO_RIGHT, F_RANGE, F_LEVEL, F_NO_LEADER, F_STOPPING, F_QUARANTINE = range(1, 7)
F_MAX_WATCHES, F_SUPERSEDED, F_SILENT, F_OTHER_POOL, F_NEEDS_LIST = range(13, 18)
WATCH_CHANGES, WATCH_FORCED, WATCH_ONCE = range(3)  # the modes of a watch
E_STOPPING, E_NO_LEADER, E_NEEDS_TLS, E_CERTIFICATE, E_CONNECTION_QUOTA = 6, 7, 10, 11, 12
# A FAILED response to an acquire with one of these reasons means busy (B), and names the limit.
LIMITS = {7: "this client's identity has reached its lock quota (lock_quota)",
          8: "the server has reached its limit on keys (max_keys)",
          9: "the key has reached its limit on waiters (max_waiters_per_key)",
          10: "the server has reached its limit on waiters (max_waiters)",
          11: "the server has reached its limit on memory (max_state_bytes)",
          12: "the connection has reached its limit on pending requests (max_requests)"}


def _headers(**layouts: str) -> dict[str, Struct]:
    return {op: Struct(">" + layout) for op, layout in layouts.items()}


REQUESTS = _headers(A="BBQ", R="Q", K="BQ", C="Q", P="Q", I="", S="IIHQ", L="IQ", X="IQ", W="H", V="IIHQH", O="BQ", U="Q",
                    Q="IIHQ16sIQH", Z="Q16sI", H="QQ", J="IIHQ16sIQBBHH", Y="BH")
RESPONSES = _headers(A="QQ", T="Q", B="Q", R="Q", N="Q", K="Q", X="Q", D="Q", P="Q", E="B", I="BB", F="BBQ", W="HHHIQIB", O="QQQHBH",
                     Z="Q", G="QQH", H="QBIH", J="QQH", M="QH", Y="HHHIQIHBBH")
# The longest parts that may stand between the header and the key. The header ends with their sizes.
_PARTS = {"W": (NAME_MAX,), "O": (NAME_MAX, VALUE_MAX), "J": (2 * COUNT_MAX,), "M": (KEY_MAX,),
          "Y": (NAME_MAX, 255, COUNT_MAX * (3 + ITEM_MAX))}
# By the first byte of a response: its opcode, how to unpack its header, the length of both, and its longest key.
_LAYOUTS = {ord(op): (op, header.unpack_from, 1 + header.size, 0 if op in "PD" else KEY_MAX) for op, header in RESPONSES.items()}
_new_tuple = tuple.__new__  # twice as fast as calling Response()


class ProtocolError(Exception):
    """The peer sent data that a Loquet server would never send."""


class Response(NamedTuple):
    op: str
    numbers: tuple[int, ...]  # the header fields, in wire order
    key: bytes  # the key, or the text of an ERROR or INFO frame; valid UTF-8
    name: str  # the holder's name in the response to a holder query (W, Y) and in an event (O), or the text of a mismatch (M)
    value: bytes = b""  # the holder's value in an event, or the reason of a reservation in Y
    slots: tuple[int, ...] = ()  # set only in J and Y
    items: tuple[str, ...] = ()  # for each slot of a Y; empty strings if the server knows no names


def encode(op: str, key: bytes, *fields: int | bytes) -> bytes:
    """For V, Q and J, `key` is all that follows the header: the list, the value and the key."""
    return op.encode() + REQUESTS[op].pack(*fields) + key + b"\n"


# The most frequent requests have encoders of their own, which are faster than `encode`.
_pack_acquire, _pack_release = REQUESTS["A"].pack, REQUESTS["R"].pack
pack_attempt = REQUESTS["Q"].pack


def encode_acquire(key: bytes, wait: int, lease: int, owner: int) -> bytes:
    return b"A" + _pack_acquire(wait, lease, owner) + key + b"\n"


def encode_release(key: bytes, token: int) -> bytes:
    return b"R" + _pack_release(token) + key + b"\n"


def split_claims(data: bytes) -> list[bytes]:
    return list(unpack(f"{CLAIM_BYTES}s" * (len(data) // CLAIM_BYTES), data))


def decode(data: bytes, at: int) -> tuple[Response, int] | None:
    """Decodes the frame at offset `at`. Returns the frame and the offset of the next, or None if it is incomplete."""
    size = len(data)
    if at == size:
        return None
    layout = _LAYOUTS.get(data[at])
    if layout is None:
        raise ProtocolError("an unknown opcode")
    op, unpack_header, header_size, key_max = layout
    # "HTTP/1.1 400" starts like the result of a check, except for its field `held`. It may be too short for a whole one.
    if op == "H" and size > at + 9 and data[at + 9] > 1:
        raise ProtocolError("an unknown opcode")
    key_at = at + header_size
    if size < key_at:
        return None
    numbers = unpack_header(data, at + 1)
    if longest := _PARTS.get(op):
        parts = []
        for part_size, part_max in zip(numbers[-len(longest):], longest):
            if part_size > part_max:
                raise ProtocolError("a field that is too long")
            parts.append(data[key_at:key_at + part_size])
            key_at += part_size
    last = key_at + key_max
    end = data.find(b"\n", key_at, last + 1)
    if end < 0:
        if size > last:
            raise ProtocolError("a frame that is too long")
        return None
    key = data[key_at:end]
    if not key and op not in "PEID":
        raise ProtocolError("an empty key")
    try:
        key.decode()
        if longest:
            return _with_parts(op, numbers, key, parts), end + 1
        return _new_tuple(Response, (op, numbers, key, "", b"", (), ())), end + 1
    except UnicodeDecodeError:
        raise ProtocolError("text that is not UTF-8") from None


def _with_parts(op: str, numbers: tuple[int, ...], key: bytes, parts: list[bytes]) -> Response:
    if op == "J":
        if len(parts[0]) % 2:
            raise ProtocolError("an incomplete slot")
        return Response(op, numbers, key, "", b"", unpack(f">{len(parts[0]) // 2}H", parts[0]))
    name, value, rest = (*parts, b"", b"")[:3]
    slots, items = [], []
    while rest:
        if len(rest) < 3 or len(rest) < (end := 3 + rest[2]):
            raise ProtocolError("an incomplete item")
        slots.append(int.from_bytes(rest[:2], "big"))
        items.append(rest[3:end].decode())
        rest = rest[end:]
    return Response(op, numbers, key, name.decode(), value, tuple(slots), tuple(items))
