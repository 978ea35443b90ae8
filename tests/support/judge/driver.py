"""Drives a lock service with many clients from one loop, and records what they ask and are told (see history.py).

    python3 -m tests.support.judge.driver --node 1=HOST:PORT [--node 2=...] --out HISTORY [--seconds 10] [--seed N] [--rate 2000]
                          [--mix hot=16,churn=16,...] [--keys 512] [--hot-keys 3] [--store PORT] [--name NAME]
                          [--http 1=HOST:PORT ...]

The workloads of --mix are in all_workloads.py. A client whose connection ends goes to another node, and takes what it holds
along. --rate bounds the requests of all clients in a second. At the end, or when stdin ends, nobody asks for more, what is
held is released, and what is open is waited for. Several drivers can run side by side with different names; their
histories are judged together.
"""

import argparse
import collections
import heapq
import random
import selectors
import socket
import struct
import sys
import time

from tests.support import lqtls, lqwire
from tests.support.judge.history import NS, ONCE, OTHER_POOL, Recorder

DRAIN_S = 12  # for what is open at the end
# As docs/internals/protocol.md wants it of a client: P after so much silence, and the end of the connection after so much more. TCP
# alone is silent behind a cut network for as long again as that was cut.
QUIET_S, PATIENCE_S, CONNECT_S = 2, 5, 3
PROBE_2, PROBE_3 = int.from_bytes(b"loquet?2", "big"), int.from_bytes(b"loquet?3", "big")
QUIET_KEY = "quiet"  # Observers watch it, but no workload acquires it.


class Wire:
    """One connection. It is recorded as open once it is connected."""

    takes_strangers = True  # Other clients may send their releases on it.

    def __init__(self, driver, client, node):
        self.driver, self.client, self.node = driver, client, node
        count = driver.count()
        self.number = "%s%d" % (driver.name, count)
        self.probe = client.probes[count % len(client.probes)]
        self.is_ready, self.ready_changed_at = False, time.monotonic()  # as the server last reported
        self.watches = {}  # ID -> (key, mode), of those that can have further events
        self.parser = lqwire.AnswerParser()
        self.out = bytearray()
        self.is_open = self.is_dead = self.is_stalled = self.is_shut = False
        self.asked = {}  # what is open: (op, id, key) -> [fields of the event]
        self.heard_at, self.pinged_at = time.monotonic(), None
        self.sent_at = time.monotonic()
        self.sock = lqtls.Socket(socket.AF_INET, socket.SOCK_STREAM)
        self.sock.setblocking(False)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if client.receive_bytes:
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, client.receive_bytes)
        self.sock.connect_ex(self.address())
        driver.selector.register(self.sock, selectors.EVENT_WRITE, self)
        driver.after(CONNECT_S, self._watch)

    def address(self):
        return self.driver.nodes[self.node]

    def encode(self, op, key, fields):
        return encode(op, key, fields)

    def _watch(self):
        now = time.monotonic()
        if self.is_dead:
            return
        if not self.is_open:
            self.drop(None)
            return
        if self.is_stalled or self.is_shut or not (self.asked or self.watches):
            self.heard_at, self.pinged_at = now, None  # nothing to hear of
        elif self.pinged_at is not None and now > self.pinged_at + PATIENCE_S:
            self.drop("silent")
            return
        elif self.pinged_at is None and now > self.heard_at + QUIET_S:
            self.ping()
        self.driver.after(1, self._watch)

    def ping(self):
        self.sent_at = time.monotonic()
        self.pinged_at = self.pinged_at or self.sent_at
        nonce = self.driver.owner()
        self.driver.recorder.event("send", conn=self.number, op="P", nonce=nonce)
        self.out += lqwire.ping_frame(nonce)
        self.flush()

    def ask(self, *requests):
        """Sends requests in one piece: ("A", key, {"owner": ..}), and so on."""
        data = b"".join(self.encode(op, key, fields) for op, key, fields in requests)
        now = time.monotonic_ns()  # before the first byte can leave
        self.sent_at = now / NS
        for op, key, fields in requests:
            self.driver.recorder.event("send", now, conn=self.number, op=op, key=key, **fields)
            self.driver.asked += 1
            if op == "O":
                self.watches[fields["watch"]] = key, fields["mode"]
            elif op == "U":
                del self.watches[fields["watch"]]
            elif op not in "CI":
                self.asked.setdefault((*_ident(fields), key), []).append((op, key, fields))
        self.out += data
        self.flush()

    def flush(self):
        try:
            sent = self.sock.send(self.out) if self.out else 0
            del self.out[:sent]
        except BlockingIOError:
            pass
        except OSError:
            self.out.clear()  # reading tells the rest
        if self.is_open and not self.is_stalled:
            events = selectors.EVENT_READ | (selectors.EVENT_WRITE if self.out else 0)
            self.driver.selector.modify(self.sock, events, self)

    def stall(self, seconds):
        """Neither reads nor writes for so long."""
        self.is_stalled = True
        self.driver.recorder.event("stall", conn=self.number)
        self.driver.selector.unregister(self.sock)
        self.driver.after(seconds, self._go_on)

    def _go_on(self):
        if not self.is_dead:
            self.is_stalled = False
            self.driver.selector.register(self.sock, selectors.EVENT_READ, self)
            self.flush()

    def half_close(self):
        """Nothing more is sent; the answers still come."""
        self.is_shut = True
        self.driver.recorder.event("shut", conn=self.number)
        try:
            self.sock.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # it is gone: reading tells

    def reset(self, unfinished=b""):
        """Ends it with a reset, perhaps behind a frame that is not whole."""
        try:
            self.sock.send(unfinished)
        except OSError:
            pass  # it is gone anyway
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.drop("own")

    def ready(self, events):
        if not self.is_open:
            self._connected()
            return
        if events & selectors.EVENT_WRITE:
            self.flush()
        if events & selectors.EVENT_READ:
            self._read()

    def _has_shaken(self):
        if self.sock.tls is None:
            self.sock.start(lqtls.CONTEXT, self.address()[0])
            self.driver.selector.modify(self.sock, selectors.EVENT_READ, self)
        try:
            self.sock.shake()
            return True
        except BlockingIOError:
            return False
        except OSError:
            self.drop(None)
            return False

    def _connected(self):
        if self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) != 0:
            self.drop(None)
            return
        if lqtls.CONTEXT is not None and not self._has_shaken():
            return
        self.is_open = True
        self.heard_at = self.ready_changed_at = time.monotonic()
        self.driver.recorder.event("open", conn=self.number, client=self.client.name, node=self.node)
        self.driver.selector.modify(self.sock, selectors.EVENT_READ, self)
        self.greet()
        self.client.connected()

    def greet(self):
        if self.probe is not None:
            self.driver.recorder.event("send", conn=self.number, op="I", name=self.client.name)
            self.out[:0] = lqwire.ping_frame(self.probe) + lqwire.name_frame(self.client.name.encode("ascii"))
            self.flush()

    def _read(self):
        try:
            data = self.sock.recv(1 << 16)
        except BlockingIOError:
            return
        except OSError:
            self.drop("reset")
            return
        now = time.monotonic_ns()
        self.heard_at, self.pinged_at = time.monotonic(), None
        if not data:
            self.drop("eof" if not self.parser.pending else "eof inside an answer")
            return
        try:
            answers = self.parser.feed(data)
        except lqwire.ProtocolViolation as problem:
            self.drop("no answer: %s" % problem)
            return
        news = [a for a in answers if a.op == "I"]
        if news and self.is_ready != bool(news[-1].ready):
            self.is_ready, self.ready_changed_at = not self.is_ready, time.monotonic()
        answers = [_as_recorded(a) for a in answers]
        answers = [a for a in answers if a.op not in "ID" and a.nonce not in (PROBE_2, PROBE_3)]
        for answer in answers:
            self._record(answer, now)
        for answer in answers:
            self.client.answered(_in_old_words(answer))
        if news and self.is_ready and not self.is_dead:
            self.client.server_ready()

    def _record(self, answer, now):
        fields = {name: value for name, value in answer._asdict().items() if value is not None and name != "text"}
        fields.update({name: fields[name].decode("latin-1") for name in ("key", "name", "value") if name in fields})
        if "O" in (answer.op, answer.failed):
            fields["watch"] = fields.pop("owner")
            if answer.op == "F" or self.watches.get(answer.owner) == (fields["key"], ONCE):
                self.watches.pop(answer.owner, None)
        elif "key" in fields:
            place = (*_ident(fields), fields["key"])
            waiting = self.asked.get(place)
            if waiting:
                waiting.pop(0)
                if not waiting:
                    del self.asked[place]
        self.driver.answered += 1
        self.driver.recorder.event("recv", now, conn=self.number, **fields)

    def drop(self, why):
        """Ends it. `why` None: it never was there."""
        if self.is_dead:
            return
        self.is_dead = True
        if self.is_open:
            self.driver.recorder.event("close", conn=self.number, why=why)
            for requests in self.asked.values():
                for op, key, fields in requests:
                    self.driver.recorder.event("unknown", conn=self.number, op=op, key=key, **fields)
        if not self.is_stalled:
            self.driver.selector.unregister(self.sock)
        self.sock.close()
        self.client.disconnected()


def _as_recorded(answer):
    if answer.op == "M":
        return answer._replace(op="F", failed="J", code=OTHER_POOL)
    return answer._replace(op="A") if answer.op in "GJ" else answer


def _in_old_words(answer):
    """To a client F is a B, or the end of what it did with a token: its lease ends that."""
    if answer.op != "F" or answer.index is not None:
        return answer
    return answer._replace(op="N" if answer.owner is None else "B")


def _ident(fields):
    """What an answer to a request can be known by, beside its key."""
    return next((name, fields[name]) for name in ("owner", "token", "index") if name in fields)


def encode(op, key, fields):
    raw = key.encode("latin-1")
    if op == "S":
        return lqwire.share_frame(raw, fields["owner"], fields["wait_ms"], fields["lease_ms"], fields["limit"])
    if op == "V":
        value = fields["value"].encode("latin-1")
        return lqwire.value_frame(raw, fields["owner"], value, fields["wait_ms"], fields["lease_ms"], fields["limit"])
    if op == "Q":
        claim, value = bytes.fromhex(fields["claim"]), fields.get("value", "").encode("latin-1")
        terms = {name: fields[name] for name in ("attempt", "wait_ms", "lease_ms", "limit")}
        if "count" in fields:
            size = terms.pop("limit")
            pool = [item.encode() for item in fields.get("items", ())] or size
            sends_list = fields.get("with_list", False)
            return lqwire.pool_frame(raw, fields["owner"], claim, pool, fields["count"], value=value, sends_list=sends_list, **terms)
        return lqwire.claim_frame(raw, fields["owner"], claim, value=value, pool=fields.get("pool", 0), **terms)
    if op == "H":
        return lqwire.check_frame(raw, fields["token"], fields["owner"])
    if op == "Z":
        return lqwire.abandon_frame(raw, fields["owner"], bytes.fromhex(fields["claim"]), fields["attempt"])
    if op == "O":
        return lqwire.watch_frame(raw, fields["watch"], fields["mode"])
    if op == "U":
        return lqwire.unwatch_frame(raw, fields["watch"])
    if op == "L":
        return lqwire.prolong_frame(raw, fields["token"], fields["lease_ms"])
    if op == "W":
        return lqwire.look_frame(raw, fields["index"])
    if op == "A":
        return lqwire.acquire_frame(raw, fields["owner"], fields["wait"], fields["lease"])
    if op == "R":
        return lqwire.release_frame(raw, fields["token"])
    if op == "K":
        return lqwire.renew_frame(raw, fields["token"], fields["lease"])
    return lqwire.cancel_frame(raw, fields["owner"])


class StoreLink:
    """The driver's connection to the fenced store; answers come in order."""

    def __init__(self, driver, port):
        self.waiting, self.pending = [], b""
        self.sock = socket.create_connection(("127.0.0.1", port))
        driver.selector.register(self.sock, selectors.EVENT_READ, self)

    def write(self, key, token, limit, done):
        """done(taken) is called with the answer."""
        self.waiting.append(done)
        self.sock.sendall(b"%s %d %d %d\n" % (key.encode("latin-1"), token, limit, time.monotonic_ns()))

    def ready(self, _):
        *lines, self.pending = (self.pending + self.sock.recv(1 << 16)).split(b"\n")
        for line in lines:
            self.waiting.pop(0)(line == b"yes")


class Driver:
    def __init__(self, nodes, recorder, seed, **options):
        """nodes: {number: (host, port)}. Options: rate, keys, hot_keys, store (a port), name, prefix, http_nodes."""
        self.nodes, self.recorder = nodes, recorder
        self.http_nodes = options.get("http_nodes")
        self.random = random.Random(seed)
        self.name = options.get("name") or ""
        self.step_ns = NS // (options.get("rate") or 2000)
        prefix = self.prefix = options.get("prefix") or ""
        self.keys = ["%skey-%d" % (prefix, n) for n in range(options.get("keys") or 512)]
        self.hot_keys = ["%shot-%d" % (prefix, n) for n in range(options.get("hot_keys") or 3)]
        self.crowd_key, self.sleepers_key, self.brinks_key = prefix + "crowd", prefix + "sleepers", prefix + "brinks"
        self.brink_delay_s = 0.99  # from a grant to its renewal; the Brink clients adjust it together
        self.read_keys = ["%sread-%d" % (prefix, n) for n in range(2)]
        self.slots_keys = ["%sslots-%d" % (prefix, n) for n in range(2)]
        self.election_keys = ["%selection-%d" % (prefix, n) for n in range(3)]  # The last one may have two holders.
        self.incumbents_key, self.quiet_key = prefix + "incumbents", prefix + QUIET_KEY
        self.long_key = prefix + "long-" + 900 * "x"
        self.selector = selectors.DefaultSelector()
        self.store = StoreLink(self, options["store"]) if options.get("store") else None
        self.timers, self.clients = [], []
        self.asked = self.answered = self._count = 0
        self.owner_base = random.Random("%s-%s" % (seed, self.name)).getrandbits(40) << 20
        self.next_slot = 0
        self.doubted_at = {}  # node -> when a client last left it because it did not work
        self.tokens_to_check = collections.deque(maxlen=6)  # (key, token) of the latest grants in pools
        self.ending = False

    def count(self):
        self._count += 1
        return self._count

    def owner(self):
        return self.owner_base + self.count()

    def after(self, seconds, act):
        heapq.heappush(self.timers, (time.monotonic_ns() + int(seconds * NS), self.count(), act))

    def in_turn(self, seconds, act):
        """Like after, and not before the rate allows for one more request."""
        at = max(time.monotonic_ns() + int(seconds * NS), self.next_slot)
        self.next_slot = max(self.next_slot, time.monotonic_ns()) + self.step_ns
        heapq.heappush(self.timers, (at, self.count(), act))

    def add(self, kind, count):
        for _ in range(count):
            name = "%s%s-%d" % (self.name, kind.__name__.lower(), len(self.clients))
            client = kind(self, name)
            self.clients.append(client)
            client.connect()

    def turn(self, longest_s=0.1):
        now = time.monotonic_ns()
        wait = min(longest_s, max(0, self.timers[0][0] - now) / NS) if self.timers else longest_s
        for key, events in self.selector.select(wait):
            if key.data is self:
                self.ending = True
                self.selector.unregister(key.fileobj)  # It stays readable, so the loop would spin.
            elif not getattr(key.data, "is_dead", False):
                key.data.ready(events)
        now = time.monotonic_ns()
        while self.timers and self.timers[0][0] <= now:
            heapq.heappop(self.timers)[2]()

    def run(self, seconds):
        """Runs that long, or until stop_when says so; then lets everything come to its end."""
        end = time.monotonic() + seconds
        while time.monotonic() < end and not self.ending:
            self.turn()
        self.ending = True
        for client in self.clients:
            client.give_up()
        end = time.monotonic() + DRAIN_S
        while time.monotonic() < end and any(client.is_busy() for client in self.clients):
            self.turn()
        for client in self.clients:
            client.leave()
        self.selector.close()

    def stop_when(self, file):
        """Readable: it is time to end."""
        self.selector.register(file, selectors.EVENT_READ, self)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--node", action="append", required=True, metavar="N=HOST:PORT")
    parser.add_argument("--http", action="append", default=[], metavar="N=HOST:PORT", help="the nodes' HTTP APIs, for the HTTP workloads")
    parser.add_argument("--out", required=True)
    parser.add_argument("--seconds", type=float, default=10)
    parser.add_argument("--seed", type=int, default=time.time_ns() % (1 << 32))
    parser.add_argument("--rate", type=int, default=2000)
    parser.add_argument("--mix", default="hot=12,churn=12,poll=4,long=4,dying=2,burst=4,cancel=4,stranger=4")
    parser.add_argument("--keys", type=int, default=512)
    parser.add_argument("--hot-keys", type=int, default=3)
    parser.add_argument("--store", type=int)
    parser.add_argument("--name", default="")
    parser.add_argument("--prefix", default="", help="of all keys, for one run after the other on a service that goes on")
    return parser.parse_args()


def parse_nodes(texts):
    nodes = {}
    for text in texts:
        number, _, address = text.partition("=")
        host, _, port = address.rpartition(":")
        nodes[int(number)] = (host, int(port))
    return nodes


def main():
    from tests.support.judge import all_workloads  # it needs this module

    options = parse_options()
    with open(options.out, "w", encoding="ascii") as file:
        driver = Driver(parse_nodes(options.node), Recorder(file), options.seed, rate=options.rate, keys=options.keys,
                        hot_keys=options.hot_keys, store=options.store, name=options.name,
                        prefix=options.prefix, http_nodes=parse_nodes(options.http))  # fmt: skip
        for part in options.mix.split(","):
            kind, _, count = part.partition("=")
            driver.add(all_workloads.KINDS[kind], int(count))
        driver.stop_when(sys.stdin)
        began = time.monotonic()
        driver.run(options.seconds)
        driver.recorder.event("end")
    seconds = time.monotonic() - began
    print("seed %d: %d requests, %d answers in %.1f s" % (options.seed, driver.asked, driver.answered, seconds))


if __name__ == "__main__":
    main()
