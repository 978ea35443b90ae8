"""A raw client of the Loquet protocol, written from docs/internals/protocol.md alone: it shares no code with the project.

Three layers, each usable without the next:

* ``acquire_frame()`` and its neighbours give the bytes of one request;
* ``AnswerParser`` turns any pieces of the answer stream into ``Answer`` tuples; it knows no socket, so it also serves
  under asyncio or a selector;
* ``Connection`` is a blocking socket on which every operation has a deadline.

Whatever breaks the protocol raises ``ProtocolViolation``; an answer that does not come raises ``Silence``; a connection
that ends where it should not raises ``Ended``. All three are AssertionErrors, so that a test fails rather than errs.
"""

import collections
import select
import socket
import struct
import time
from typing import NamedTuple, Optional

from tests.support import lqtls

MAX_KEY_BYTES = 1024
PATIENCE = 10.0  # seconds in which whatever must come has to come; costs time only when a test fails

ERROR_UNKNOWN_OP = 1
ERROR_EMPTY_KEY = 2
ERROR_KEY_TOO_LONG = 3
ERROR_KEY_NOT_UTF8 = 4
ERROR_LEASE_ZERO = 5
ERROR_SHUTTING_DOWN = 6
ERROR_NO_LEADER = 7
ERROR_LEASE_TOO_LONG = 8
ERROR_NO_RIGHT = 9
ERROR_NEEDS_TLS = 10
ERROR_CERTIFICATE = 11
ERROR_VALUE_TOO_LONG = 13
ERROR_SINGLE_SERVER = 14

REASON_NO_RIGHT = 1
REASON_OUT_OF_RANGE = 2
REASON_LEVEL = 3
REASON_NO_LEADER = 4
REASON_STOPPING = 5
REASON_QUARANTINE = 6
REASON_MAX_STATE_BYTES = 11
REASON_MAX_WATCHES = 13
REASON_SUPERSEDED = 14
REASON_SILENT = 15
REASON_OTHER_POOL = 16
REASON_NEEDS_LIST = 17
REASON_NOT_LINKED = 18

NO_SLOT = 65535  # in H: the holder has no slot, or there is no holder

WATCH_CHANGES, WATCH_FORCED, WATCH_ONCE = 0, 1, 2  # the modes of O

UNKNOWN_AGE = (1 << 64) - 1  # in W: nobody knows for how long the key was held

PROBE = int.from_bytes(b"loquet?2", "big")  # the nonce of a ping that asks for the frames I and F


class ProtocolViolation(AssertionError):
    """The server sent bytes that are no answer."""


class Silence(AssertionError):
    """An expected answer did not come in time."""


class Ended(AssertionError):
    """The connection ended (how: "eof" or "reset") where an answer was expected."""

    def __init__(self, how, detail=""):
        super().__init__("connection ended (%s) %s" % (how, detail))
        self.how = how


# Requests. Keys are bytes, as no test wants them checked or encoded on the way.


def acquire_frame(key, owner, wait=0, lease=30):
    """A wait(u8) lease(u8) owner(u64) key LF"""
    return b"A" + bytes((wait, lease)) + owner.to_bytes(8, "big") + key + b"\n"


def release_frame(key, token):
    """R token(u64) key LF"""
    return b"R" + token.to_bytes(8, "big") + key + b"\n"


def renew_frame(key, token, lease=30):
    """K lease(u8) token(u64) key LF"""
    return b"K" + bytes((lease,)) + token.to_bytes(8, "big") + key + b"\n"


def cancel_frame(key, owner):
    """C owner(u64) key LF"""
    return b"C" + owner.to_bytes(8, "big") + key + b"\n"


def ping_frame(nonce):
    """P nonce(u64) LF"""
    return b"P" + nonce.to_bytes(8, "big") + b"\n"


def name_frame(text):
    """I text LF"""
    return b"I" + text + b"\n"


def share_frame(key, owner, wait_ms=0, lease_ms=30000, limit=1):
    """S wait(u32) lease(u32) limit(u16) owner(u64) key LF"""
    numbers = wait_ms.to_bytes(4, "big") + lease_ms.to_bytes(4, "big") + limit.to_bytes(2, "big")
    return b"S" + numbers + owner.to_bytes(8, "big") + key + b"\n"


def value_frame(key, owner, value, wait_ms=0, lease_ms=30000, limit=1):
    """V wait(u32) lease(u32) limit(u16) owner(u64) value_len(u16) value key LF"""
    return b"V" + struct.pack(">IIHQH", wait_ms, lease_ms, limit, owner, len(value)) + value + key + b"\n"


def claim_frame(key, owner, claim, attempt=1, wait_ms=0, lease_ms=30000, limit=1, value=b"", pool=0):
    """Q wait(u32) lease(u32) limit(u16) owner(u64) claim(16 bytes) attempt(u32) pool(u64) value_len(u16) value key LF"""
    return b"Q" + struct.pack(">IIHQ16sIQH", wait_ms, lease_ms, limit, owner, claim, attempt, pool, len(value)) + value + key + b"\n"


def link_frame(previous, key, owner, claim, attempt=1, lease_ms=30000, limit=1, value=b""):
    """n lease(u32) limit(u16) owner(u64) claim(16 bytes) attempt(u32) previous_len(u16) value_len(u16) previous value key LF"""
    header = struct.pack(">IHQ16sIHH", lease_ms, limit, owner, claim, attempt, len(previous), len(value))
    return b"n" + header + previous + value + key + b"\n"


def chain_frames(keys, owner, claim, wait_ms=0, **fields):
    """An attempt for the first key, and a link for each of the others."""
    links = (link_frame(previous, key, owner, claim, **fields) for previous, key in zip(keys, keys[1:]))
    return claim_frame(keys[0], owner, claim, wait_ms=wait_ms, **fields) + b"".join(links)


def pool_digest(limit, items=()):
    """The `pool` of a Q: FNV-1a of the limit and of the items, which are bytes."""
    digest = 0xCBF29CE484222325
    for byte in limit.to_bytes(2, "big") + b"".join(item + b"\n" for item in items):
        digest = (digest ^ byte) * 0x100000001B3 % 2**64
    return digest or 1


def pool_frame(key, owner, claim, pool, count=1, attempt=1, wait_ms=0, lease_ms=30000, value=b"", sends_list=True):
    """J wait(u32) lease(u32) limit(u16) owner(u64) claim(16 bytes) attempt(u32) pool(u64) count(u8) has_list(u8)
    list_len(u16) value_len(u16) list value key LF. `pool` is a size, or a list of items as bytes."""
    limit, items = (pool, ()) if isinstance(pool, int) else (len(pool), pool)
    listed = b"".join(item + b"\n" for item in items)
    has_list = 0 < len(items) <= 256 and len(listed) <= 16384
    listed = listed if has_list and sends_list else b""
    numbers = (wait_ms, lease_ms, limit, owner, claim, attempt, pool_digest(limit, items), count, has_list)
    return b"J" + struct.pack(">IIHQ16sIQBBHH", *numbers, len(listed), len(value)) + listed + value + key + b"\n"


def details_frame(key, index=0, kind=0):
    """Y kind(u8) index(u16) key LF"""
    return b"Y" + struct.pack(">BH", kind, index) + key + b"\n"


def check_frame(key, token, owner):
    """H token(u64) owner(u64) key LF"""
    return b"H" + struct.pack(">QQ", token, owner) + key + b"\n"


def begin_run_frame(key, token, owner, launched_ms):
    """r token(u64) owner(u64) value_len(u16) step key LF. The step is a begin, in a window of one millisecond."""
    step = struct.pack(">BBQQQ", 1, 0, launched_ms, launched_ms + 1, launched_ms)
    return b"r" + struct.pack(">QQH", token, owner, len(step)) + step + key + b"\n"


def abandon_frame(key, owner, claim, attempt=1):
    """Z owner(u64) claim(16 bytes) attempt(u32) key LF"""
    return b"Z" + struct.pack(">Q16sI", owner, claim, attempt) + key + b"\n"


def prolong_frame(key, token, lease_ms=0):
    """L lease(u32) token(u64) key LF"""
    return b"L" + lease_ms.to_bytes(4, "big") + token.to_bytes(8, "big") + key + b"\n"


def look_frame(key, index=0):
    """W index(u16) key LF"""
    return b"W" + index.to_bytes(2, "big") + key + b"\n"


def watch_frame(key, watch_id, mode=WATCH_CHANGES):
    """O mode(u8) id(u64) key LF"""
    return b"O" + bytes((mode,)) + watch_id.to_bytes(8, "big") + key + b"\n"


def unwatch_frame(key, watch_id):
    """U id(u64) key LF"""
    return b"U" + watch_id.to_bytes(8, "big") + key + b"\n"


# Answers.


class Answer(NamedTuple):
    """One answer; the fields that its op does not have are None.

    op A: token, owner, key    T, B, Z: owner, key    R, N, K: token, key    P: nonce    E: code, text
    I: level, ready, text    F: failed (the op of the request), code, owner, token or index, key
    W: index, holders, limit, waiters, held, left (ms), name, key
    O: owner (the ID of the watch), instance, revision, holders, name, value, key
    G: token, owner, slot, key    H: owner, held (0 or 1), left (ms), slot, key
    J: token, owner, slots, slot (the lowest), key    M: owner, text, key
    Y: those of W, and reservations, reason, slots, items
    r: owner, instance, name, code (the verdict), value, key
    """

    op: str
    token: Optional[int] = None
    owner: Optional[int] = None
    key: Optional[bytes] = None
    nonce: Optional[int] = None
    code: Optional[int] = None
    text: Optional[bytes] = None
    level: Optional[int] = None
    ready: Optional[int] = None
    failed: Optional[str] = None
    index: Optional[int] = None
    holders: Optional[int] = None
    limit: Optional[int] = None
    waiters: Optional[int] = None
    held: Optional[int] = None
    left: Optional[int] = None
    name: Optional[bytes] = None
    instance: Optional[int] = None
    revision: Optional[int] = None
    value: Optional[bytes] = None
    slot: Optional[int] = None
    slots: Optional[tuple] = None
    items: Optional[tuple] = None
    reservations: Optional[int] = None
    reason: Optional[bytes] = None


def granted(key, owner, token):
    return Answer("A", token=token, owner=owner, key=key)


def timed_out(key, owner):
    return Answer("T", owner=owner, key=key)


def busy(key, owner):
    return Answer("B", owner=owner, key=key)


def released(key, token):
    return Answer("R", token=token, key=key)


def not_held(key, token):
    return Answer("N", token=token, key=key)


def renewed(key, token):
    return Answer("K", token=token, key=key)


def pong(nonce):
    return Answer("P", nonce=nonce)


def not_done(op, reason, number, key):
    """F: `number` is the owner of an acquire, the ID of a watch, the index of a question, the token of anything else."""
    if op in "ASVQJZOHrn":
        return Answer("F", failed=op, code=reason, owner=number, key=key)
    if op in "WY":
        return Answer("F", failed=op, code=reason, index=number, key=key)
    return Answer("F", failed=op, code=reason, token=number, key=key)


class AnswerParser:
    """Pure incremental parser: feed() takes any piece of the stream and returns the answers completed by it."""

    # op byte -> size of the binary header with it; a byte of the header may be 0A, so it is consumed by its size
    HEADER_BYTES = {0x41: 17, 0x54: 9, 0x42: 9, 0x52: 9, 0x4E: 9, 0x4B: 9, 0x50: 9, 0x45: 2, 0x49: 3, 0x46: 11,
                    0x57: 24, 0x44: 9, 0x4F: 30, 0x5A: 9, 0x47: 19, 0x48: 16, 0x4A: 19, 0x4D: 11, 0x59: 29,
                    0x72: 20}  # fmt: skip
    # op byte -> the lengths that end the header, of the parts that precede the key
    PART_LENGTHS = {0x57: ">B", 0x4F: ">BH", 0x4A: ">H", 0x4D: ">H", 0x59: ">BBH", 0x72: ">BH"}

    def __init__(self):
        self._buffer = bytearray()

    @property
    def pending(self):
        """The bytes of an answer that is not complete yet."""
        return bytes(self._buffer)

    def feed(self, data):
        buffer = self._buffer
        buffer += data
        answers = []
        start = 0
        while start < len(buffer):
            header = self.HEADER_BYTES.get(buffer[start])
            if header is None:
                raise ProtocolViolation("no answer begins with %r" % bytes(buffer[start : start + 40]))
            lengths = self.PART_LENGTHS.get(buffer[start])
            if lengths and len(buffer) - start >= header:
                header += sum(struct.unpack_from(lengths, buffer, start + header - struct.calcsize(lengths)))
            end = buffer.find(b"\n", start + header)
            if end < 0:
                if len(buffer) - start - header > MAX_KEY_BYTES:
                    raise ProtocolViolation("an answer without an end: %r..." % bytes(buffer[start : start + 60]))
                break
            answers.append(self._decode(bytes(buffer[start : start + header]), bytes(buffer[start + header : end])))
            start = end + 1
        del buffer[:start]
        return answers

    @staticmethod
    def _decode(header, tail):
        op = chr(header[0])
        if op in "EI":
            try:
                tail.decode("utf-8")
            except UnicodeDecodeError:
                raise ProtocolViolation("the text of %s is not UTF-8: %r" % (op, tail)) from None
            if op == "I":
                return Answer("I", level=header[1], ready=header[2], text=tail)
            return Answer("E", code=header[1], text=tail)
        if op == "W":
            return AnswerParser._decode_holder(header, tail)
        if op == "O":
            return AnswerParser._decode_event(header, tail)
        number = int.from_bytes(header[1:9], "big")
        if op == "D":
            return Answer("D", owner=number)
        if op == "P":
            if tail:
                raise ProtocolViolation("a pong with %r after its nonce" % tail)
            return Answer("P", nonce=number)
        if not 1 <= len(tail) <= MAX_KEY_BYTES:
            raise ProtocolViolation("%s with a key of %d bytes" % (op, len(tail)))
        if op == "A":
            return Answer("A", token=number, owner=int.from_bytes(header[9:17], "big"), key=tail)
        if op == "G":
            owner, slot = struct.unpack(">QH", header[9:])
            return Answer("G", token=number, owner=owner, slot=slot, key=tail)
        if op == "J":
            slots = struct.unpack(">%dH" % (len(header[19:]) // 2), header[19:])
            return Answer("J", token=number, owner=int.from_bytes(header[9:17], "big"), slots=slots, slot=slots[0], key=tail)
        if op == "M":
            return Answer("M", owner=number, text=header[11:], key=tail)
        if op == "Y":
            return AnswerParser._decode_details(header, tail)
        if op == "r":
            instance, name_len = struct.unpack_from(">QB", header, 9)
            name, value = header[20 : 20 + name_len], header[20 + name_len :]
            return Answer("r", owner=number, instance=instance, name=name, code=value[0], value=value, key=tail)
        if op == "H":
            held, left, slot = struct.unpack(">BIH", header[9:])
            return Answer("H", owner=number, held=held, left=left, slot=slot, key=tail)
        if op == "F":
            return not_done(chr(header[1]), header[2], int.from_bytes(header[3:11], "big"), tail)
        if op in "TBZ":
            return Answer(op, owner=number, key=tail)
        return Answer(op, token=number, key=tail)

    @staticmethod
    def _decode_event(header, key):
        watch_id, instance, revision, holders, name_len, _ = struct.unpack(">QQQHBH", header[1:30])
        name, value = header[30 : 30 + name_len], header[30 + name_len :]
        if instance == 0 or (holders == 0 and (name or value)) or not 1 <= len(key) <= MAX_KEY_BYTES:
            raise ProtocolViolation("O with the header %r and a key of %d bytes" % (header, len(key)))
        return Answer("O", owner=watch_id, instance=instance, revision=revision, holders=holders, name=name,
                      value=value, key=key)  # fmt: skip

    @staticmethod
    def _decode_details(header, key):
        reservations, name_len, reason_len = struct.unpack_from(">HBB", header, 23)
        reason_at = 29 + name_len
        at, items = reason_at + reason_len, {}
        while at < len(header):
            slot, size = struct.unpack_from(">HB", header, at)
            items[slot] = header[at + 3 : at + 3 + size]
            at += 3 + size
        return AnswerParser._decode_holder(header[:24] + header[29:reason_at], key)._replace(
            op="Y", reservations=reservations, reason=header[reason_at : reason_at + reason_len],
            slots=tuple(items), items=tuple(items.values()))  # fmt: skip

    @staticmethod
    def _decode_holder(header, key):
        index, holders, limit, waiters, held, left, _ = struct.unpack(">HHHIQIB", header[1:24])
        name = header[24:]
        if any(byte < 0x20 or byte == 0x7F for byte in name) or not 1 <= len(key) <= MAX_KEY_BYTES:
            raise ProtocolViolation("W with the name %r and a key of %d bytes" % (name, len(key)))
        return Answer(
            "W", index=index, holders=holders, limit=limit, waiters=waiters, held=held, left=left, name=name, key=key)  # fmt: skip


# Connections.


class Connection:
    """One connection with deadlines. Answers are handed out in the order of their arrival, except that match() takes
    the first fitting one and leaves the others for later. `when` is the monotonic arrival time of the last answer
    handed out. Not for use by several threads at once."""

    def __init__(self, address, receive_buffer=None, patience=PATIENCE, tls=lqtls.CONTEXT, source=None):
        self.patience = patience
        self.when = None
        self._arrived = collections.deque()  # (time, Answer)
        self._parser = AnswerParser()
        self._ended = None  # "eof" or "reset"
        family = socket.AF_INET6 if ":" in address[0] else socket.AF_INET
        self.sock = lqtls.Socket(family, socket.SOCK_STREAM)
        try:
            if receive_buffer is not None:
                self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
            if source is not None:
                self.sock.bind((source, 0))
            self.sock.settimeout(patience)
            self.sock.connect(address)
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls is not None:
                self.sock.start(tls, address[0])
                self.sock.shake()
                if tls is lqtls.CONTEXT:
                    self.ping()  # so that it is through the gate, and no later connection overtakes it
        except BaseException:
            self.sock.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.close()

    def fileno(self):
        return self.sock.fileno()

    # Sending

    def send(self, data):
        """Sends all of data, or raises Ended/Silence."""
        try:
            self.sock.sendall(data)
        except (BrokenPipeError, ConnectionResetError) as e:
            raise Ended("reset", str(e)) from None
        except TimeoutError:
            raise Silence("the server did not take %d bytes in %.1f s" % (len(data), self.patience)) from None

    def send_in_one_write(self, data):
        """Gives data to the kernel with a single write(2)."""
        seconds = int(self.patience)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("@ll", seconds, 0))
        self.sock.settimeout(None)
        try:
            count = self.sock.send(data)
        finally:
            self.sock.settimeout(self.patience)
        if count != len(data):
            raise Silence("the server took only %d of %d bytes in %d s" % (count, len(data), seconds))

    def send_what_fits(self, data, offset=0):
        """Sends without blocking from offset on; returns how many bytes went, 0 when none fits now."""
        self.sock.settimeout(0)
        try:
            return self.sock.send(memoryview(data)[offset:])
        except BlockingIOError:
            return 0
        except (BrokenPipeError, ConnectionResetError) as e:
            raise Ended("reset", str(e)) from None
        finally:
            self.sock.settimeout(self.patience)

    def shutdown_write(self):
        """Half-close: our side has nothing more to say."""
        self.sock.shutdown(socket.SHUT_WR)

    def abort(self):
        """Ends the connection with a reset; over loopback it has reached the other socket when this returns."""
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("@ii", 1, 0))
        self.sock.close()

    def close(self):
        self.sock.close()

    # Receiving

    def poll(self, timeout):
        """Waits at most timeout for bytes and parses them; True if any answer is at hand afterwards."""
        if self._arrived or self._ended is not None:
            return bool(self._arrived)
        readable = select.poll()
        readable.register(self.sock, select.POLLIN)
        if readable.poll(max(0.0, timeout) * 1000):
            self._read_once()
        return bool(self._arrived)

    def _read_once(self):
        try:
            data = self.sock.recv(1 << 18)
        except BlockingIOError:
            return
        except ConnectionResetError:
            self._ended = "reset"
            return
        now = time.monotonic()
        if not data:
            self._ended = "eof"
            if self._parser.pending:
                raise ProtocolViolation("the stream ends inside an answer: %r" % self._parser.pending)
        for answer in self._parser.feed(data):
            self._arrived.append((now, answer))

    def receive(self, timeout=None):
        """The next answer."""
        answer = self.try_receive(self.patience if timeout is None else timeout)
        if answer is None:
            if self._ended is not None:
                raise Ended(self._ended)
            raise Silence("no answer in %.1f s" % (self.patience if timeout is None else timeout))
        return answer

    def try_receive(self, timeout):
        """The next answer, or None if none came in time or the connection ended."""
        deadline = time.monotonic() + timeout
        while not self._arrived and self._ended is None:
            left = deadline - time.monotonic()
            self.poll(left)
            if left <= 0:
                break
        if not self._arrived:
            return None
        self.when, answer = self._arrived.popleft()
        return answer

    def receive_many(self, count):
        return [self.receive() for _ in range(count)]

    def match(self, fits, timeout=None):
        """The first answer for which fits(answer) holds; the others stay at hand in their order."""
        passed = collections.deque()
        deadline = time.monotonic() + (self.patience if timeout is None else timeout)
        try:
            while True:
                answer = self.receive(max(0.0, deadline - time.monotonic()))
                if fits(answer):
                    return answer
                passed.append((self.when, answer))
        finally:
            passed.extend(self._arrived)
            self._arrived = passed

    def receive_to_end(self):
        """All answers up to the end of the stream, which has to be an end of file: a reset raises Ended."""
        answers = []
        deadline = time.monotonic() + self.patience
        while True:
            answer = self.try_receive(max(0.0, deadline - time.monotonic()))
            if answer is not None:
                answers.append(answer)
            elif self._ended == "eof":
                return answers
            elif self._ended is not None:
                raise Ended(self._ended, "after %r" % answers[-3:])
            elif time.monotonic() >= deadline:
                raise Silence("the server does not close; after %r" % answers[-3:])

    @property
    def ended(self):
        """None, "eof" or "reset", as far as was read."""
        return self._ended

    # Round trips

    def acquire(self, key, owner, wait=0, lease=30):
        self.send(acquire_frame(key, owner, wait, lease))
        return self.match(lambda a: a.op in "ATBE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def release(self, key, token):
        self.send(release_frame(key, token))
        return self.match(lambda a: a.op in "RNE" and (a.op == "E" or (a.token, a.key) == (token, key)))

    def renew(self, key, token, lease=30):
        self.send(renew_frame(key, token, lease))
        return self.match(lambda a: a.op in "KNE" and (a.op == "E" or (a.token, a.key) == (token, key)))

    def share(self, key, owner, wait_ms=0, lease_ms=30000, limit=1):
        """An acquire as one of at most `limit` holders."""
        self.send(share_frame(key, owner, wait_ms, lease_ms, limit))
        return self.match(lambda a: a.op in "ATBFE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def acquire_with(self, key, owner, value, wait_ms=0, lease_ms=30000, limit=1):
        """An acquire with a value."""
        self.send(value_frame(key, owner, value, wait_ms, lease_ms, limit))
        return self.match(lambda a: a.op in "ATBFE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def prolong(self, key, token, lease_ms=0):
        self.send(prolong_frame(key, token, lease_ms))
        return self.match(lambda a: a.op in "KNFE" and (a.op == "E" or (a.token, a.key) == (token, key)))

    def look(self, key, index=0):
        self.send(look_frame(key, index))
        return self.match(lambda a: a.op in "WFE" and (a.op == "E" or (a.index, a.key) == (index, key)))

    def claim(self, key, owner, claim, **fields):
        """An attempt of a claim, with the fields of claim_frame()."""
        self.send(claim_frame(key, owner, claim, **fields))
        return self.match(lambda a: a.op in "AGTBFE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def chain(self, keys, owner, claim, **fields):
        """An attempt with links, with the fields of chain_frames(). Returns the answers in the order of the keys."""
        self.send(chain_frames(keys, owner, claim, **fields))
        return self.chain_answers(keys, owner)

    def chain_answers(self, keys, owner):
        return [self.match(lambda a, key=key: a.op in "ATBF" and (a.owner, a.key) == (owner, key)) for key in keys]

    def take(self, key, owner, claim, pool, **fields):
        """An attempt of a claim in a pool, with the fields of pool_frame()."""
        self.send(pool_frame(key, owner, claim, pool, **fields))
        return self.match(lambda a: a.op in "JMTBFE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def details(self, key, index=0, kind=0):
        self.send(details_frame(key, index, kind))
        return self.match(lambda a: a.op in "YFE" and (a.op == "E" or (a.index, a.key) == (index, key)))

    def check(self, key, token, owner=0x636865636B):
        self.send(check_frame(key, token, owner))
        return self.match(lambda a: a.op in "HFE" and (a.op == "E" or (a.owner, a.key) == (owner, key)))

    def watch(self, key, watch_id, mode=WATCH_CHANGES):
        """Starts a watch; returns its first event, or F."""
        self.send(watch_frame(key, watch_id, mode))
        return self.event(key, watch_id)

    def event(self, key, watch_id, timeout=None):
        """The next event of a watch, or the F that ends it."""
        return self.match(
            lambda a: a.op == "E" or ("O" in (a.op, a.failed) and (a.owner, a.key) == (watch_id, key)), timeout)

    def probe(self):
        """Asks for the frames I and F; returns the I that comes ahead of the pong."""
        self.send(ping_frame(PROBE))
        news = self.match(lambda a: a.op in "IEP")
        if news.op == "I":
            self.match(lambda a: a == pong(PROBE))
        return news

    def probe_level_3(self):
        """Returns the instance id."""
        self.send(ping_frame(PROBE + 1))
        instance = self.match(lambda a: a.op == "D").owner
        self.match(lambda a: a == pong(PROBE + 1))
        return instance

    def ping(self, nonce=0x70696E67):
        self.send(ping_frame(nonce))
        return self.match(lambda a: a.op == "E" or (a.op == "P" and a.nonce == nonce))


def next_answer(connections, timeout=PATIENCE):
    """(connection, answer): the next answer on any of these connections."""
    deadline = time.monotonic() + timeout
    poller = select.poll()
    by_fd = {}
    for c in connections:
        if c.poll(0):
            return c, c.receive()
        if c.ended is not None:
            raise Ended(c.ended, "while waiting on %d connections" % len(connections))
        by_fd[c.fileno()] = c
        poller.register(c.fileno(), select.POLLIN)
    while True:
        left = deadline - time.monotonic()
        for fd, _ in poller.poll(max(0.0, left) * 1000):
            if by_fd[fd].poll(0):
                return by_fd[fd], by_fd[fd].receive()
            if by_fd[fd].ended is not None:
                raise Ended(by_fd[fd].ended, "while waiting on %d connections" % len(connections))
        if left <= 0:
            raise Silence("no answer on any of %d connections in %.1f s" % (len(connections), timeout))
