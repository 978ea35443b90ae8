"""Histories of a lock service that was never there: clients and a server in virtual time, all drawn from a seed. The
server is right, unless it is told to lie in one way; a judge must pass the first and catch the second.

It is written from docs/internals/protocol.md for this purpose, and is no model of how any real server works.
"""

import heapq
import random

from tests.support.judge.history import NS

MS = NS // 1000

# Each lie, and the rules of which at least one has to catch it.
LIES = {
    "grants what is held": ("one holder", "certain leases"),
    "ends leases early": ("one holder", "certain leases", "N"),
    "ends leases late": ("late", "T", "R and K"),
    "forgets a hold": ("one holder", "certain leases", "N"),
    "forgets a release": ("T", "late", "R and K"),
    "says K and does not renew": ("one holder", "certain leases", "N"),
    "says N for a holder": ("N",),
    "says R to everybody": ("R and K",),
    "gives tokens that fall": ("tokens",),
    "gives a token twice": ("tokens",),
    "serves the last first": ("fifo",),
    "lets in who does not wait": ("fifo",),
    "tells of old grants": ("fresh", "late"),
    "says T and grants": ("T", "late", "answers"),
    "says T too early": ("T",),
    "grants the cancelled": ("answers",),
    "ignores cancels": ("in time",),
    "ignores the end of waits": ("in time",),
    "answers twice": ("answers",),
    "answers somebody else": ("answers",),
    "closes connections": ("connections",),
    "forgets a request": ("in time", "late", "progress"),
    "falls silent at the end": ("progress", "in time"),
}
# The same about locks with several holders, in histories that have such.
SHARED_LIES = {
    "lets in one too many": ("one holder", "certain leases"),
    "forgets the limits of the others": ("one holder", "certain leases"),
    "lets readers pass a writer": ("fifo",),
    "refuses a reader among readers": ("T", "late"),
    "forgets who waits behind one that left": ("late", "T"),
    "says L and does not renew": ("one holder", "certain leases", "N"),
    "tells of holders that are gone": ("W",),
    "tells of another holder": ("W",),
    "forgets what it knew": ("levels",),
}
# Lies that need an occasion which is rare are told at every one, or at many.
RATES = {"ends leases late": 1, "says K and does not renew": 0.5, "says R to everybody": 0.5, "ends leases early": 0.3,
         "tells of holders that are gone": 1, "tells of another holder": 1, "forgets who waits behind one that left": 1,
         "refuses a reader among readers": 0.5, "says L and does not renew": 0.5,
         "forgets the limits of the others": 1, "lets readers pass a writer": 0.5, "ignores cancels": 0.5, "ignores the end of waits": 0.5}  # fmt: skip


READERS = 65535


class Hold:
    def __init__(self, request, now):
        self.limit, self.lease, self.begin, self.ends = request.limit, request.lease, now, 0
        self.name = request.conn.name


class Key:
    def __init__(self):
        self.holds = {}  # token -> Hold
        self.queue = []  # of requests

    def fits(self, limit):
        return len(self.holds) + 1 <= min([limit] + [hold.limit for hold in self.holds.values()])

    def ends(self):
        return max(hold.ends for hold in self.holds.values())


class Request:
    def __init__(self, conn, event):
        self.conn, self.event = conn, event
        self.op, self.key = event["op"], event["key"]
        self.wait = event.get("wait_ms", 1000 * event.get("wait", 0)) * MS
        self.lease = event.get("lease_ms", 1000 * event.get("lease", 0)) * MS
        self.limit = event.get("limit", 1)
        self.done = False


class Server:
    def __init__(self, world, lie, rate):
        self.world, self.lie, self.rate = world, lie, rate
        self.keys = {}
        self.last_token = 0
        self.lies_told = 0

    def lies(self, lie):
        """Whether to tell this lie now."""
        told = self.lie == lie and self.world.random.random() < self.rate and self.world.now > NS
        self.lies_told += told
        return told

    def key(self, name):
        return self.keys.setdefault(name, Key())

    def arrive(self, request):
        if self.lies("forgets a request"):
            return
        if self.lie == "falls silent at the end" and self.world.calm:
            self.lies_told += 1
            return
        getattr(self, "_" + request.op)(request, self.key(request.key))

    def answer(self, request, op, **fields):
        if request.done or (self.lie == "falls silent at the end" and self.world.calm):
            return
        request.done = op != "A" or self.lie != "says T and grants"
        self.world.answer(request.conn, op, key=request.key, **fields)
        if self.lies("answers twice"):
            self.world.answer(request.conn, op, key=request.key, **fields)
        if self.lies("answers somebody else"):
            other = self.world.random.choice(self.world.conns)
            self.world.answer(other, op, key=request.key, **fields)

    def grant(self, request, key):
        self.last_token += self.world.random.choice((1, 1, 1, 5))
        token = self.last_token
        if self.lies("gives tokens that fall"):
            token -= self.world.random.randint(8, 90)
            if token in self.world.tokens or token <= 0:
                token = self.last_token
                self.lies_told -= 1
        if self.world.tokens and self.lies("gives a token twice"):
            token = self.world.random.choice(sorted(self.world.tokens))
        self.world.tokens.add(token)
        key.holds[token] = Hold(request, self.world.now)
        self.hold(request.key, key, token, request.lease)
        if self.lies("tells of old grants"):
            request.done = True
            fields = {"key": request.key, "token": token, "owner": request.event["owner"]}
            self.world.after(3 * NS, lambda: self.world.answer(request.conn, "A", **fields))
        else:
            self.answer(request, "A", token=token, owner=request.event["owner"])
        if self.lies("forgets a hold"):
            key.holds.pop(token)

    def hold(self, name, key, token, lease):
        key.holds[token].lease = lease
        if self.lies("ends leases early"):
            lease = int(lease * 0.7)
        if self.lies("ends leases late"):
            lease += 2 * NS
        key.holds[token].ends = self.world.now + lease
        self.world.after(lease, lambda: self.expire(name, token))

    def expire(self, name, token):
        key = self.key(name)
        if token in key.holds and key.holds[token].ends <= self.world.now:
            self.free(key, token)

    def free(self, key, token):
        key.holds.pop(token)
        self.admit(key)

    def admit(self, key):
        """Whoever waits, in order, as long as there is room."""
        while key.queue:
            at = -1 if len(key.queue) > 1 and self.lies("serves the last first") else 0
            first = key.queue[at]
            if not first.done or self.lie == "says T and grants":
                if not key.fits(first.limit):
                    return
                key.queue.pop(at)
                self.grant(first, key)
            else:
                key.queue.pop(at)

    def has_room(self, request, key):
        if key.fits(request.limit):
            is_among_readers = key.holds and not key.queue and self.lies("refuses a reader among readers")
            return not is_among_readers and (not key.queue or self.lies("lets readers pass a writer"))
        is_near = len(key.holds) < request.limit or key.fits(request.limit - 1)
        return not key.queue and (
            (request.limit > 1 and self.lies("lets in one too many"))
            or (is_near and request.limit > 1 and self.lies("forgets the limits of the others")))  # fmt: skip

    def _S(self, request, key):
        if self.world.is_late() and self.lies("forgets what it knew"):
            self.answer(request, "F", owner=request.event["owner"], code=3, failed="S")
        else:
            self._A(request, key)

    def _L(self, request, key):
        token = request.event["token"]
        if token in key.holds:
            self.answer(request, "K", token=token)
            if not self.lies("says L and does not renew"):
                self.hold(request.key, key, token, request.lease or key.holds[token].lease)
        else:
            self.answer(request, "N", token=token)

    def _W(self, request, key):
        now, index = self.world.now, request.event["index"]
        holds = list(key.holds.values())
        told = {"index": index, "holders": len(holds), "limit": 0, "held": 0, "left": 0, "name": "",
                "waiters": len(key.queue)}  # fmt: skip
        if self.lies("tells of holders that are gone"):
            told["holders"] += 2
        if len(holds) > index:
            hold = holds[index]
            told.update(limit=min(each.limit for each in holds), held=(now - hold.begin) // MS, left=(hold.ends - now) // MS,
                        name="127.0.0.1 " + hold.name)  # fmt: skip
            if self.lies("tells of another holder"):
                told["name"] += "x"
        self.answer(request, "W", **told)

    def _A(self, request, key):
        wait = request.wait
        if self.has_room(request, key) or self.lies("grants what is held"):
            self.grant(request, key)
        elif key.queue and self.lies("lets in who does not wait"):
            key.queue.insert(0, request)
        elif wait == 0 or request.conn.closed:
            self.answer(request, "T", owner=request.event["owner"])
            if self.lies("says T and grants"):
                request.done = False
                key.queue.insert(0, request)
        else:
            key.queue.append(request)
            if self.lies("says T too early"):
                wait //= 2
            self.world.after(wait, lambda: self.time_out(request, key))

    def time_out(self, request, key):
        if request in key.queue and not self.lies("ignores the end of waits"):
            if not self.lies("says T and grants"):
                key.queue.remove(request)
            self.answer(request, "T", owner=request.event["owner"])
            self.left(key)

    def left(self, key):
        """Somebody left the queue, and may have stood in the way."""
        if not self.lies("forgets who waits behind one that left"):
            self.admit(key)

    def _C(self, request, key):
        if self.lies("ignores cancels"):
            return
        for waiting in key.queue:
            if waiting.event["owner"] == request.event["owner"]:
                self.answer(waiting, "T", owner=waiting.event["owner"])
                if self.lies("grants the cancelled"):
                    self.world.answer(waiting.conn, "A", key=waiting.key, owner=waiting.event["owner"], token=self.last_token + 1)
                    self.last_token += 1
                key.queue.remove(waiting)
                self.left(key)
                return

    def _R(self, request, key):
        token = request.event["token"]
        if token in key.holds and not self.lies("says N for a holder"):
            self.answer(request, "R", token=token)
            if not self.lies("forgets a release"):
                self.free(key, token)
        else:
            self.answer(request, "R" if self.lies("says R to everybody") else "N", token=token)

    def _K(self, request, key):
        token = request.event["token"]
        if token in key.holds:
            self.answer(request, "K", token=token)
            if not self.lies("says K and does not renew"):
                self.hold(request.key, key, token, request.lease)
        else:
            self.answer(request, "N", token=token)

    def closed(self, conn):
        for key in self.keys.values():
            count = len(key.queue)
            key.queue = [waiting for waiting in key.queue if waiting.conn is not conn]
            if len(key.queue) < count:
                self.left(key)


class Conn:
    def __init__(self, number, client, node):
        self.number, self.client, self.node = number, client, node
        self.closed = False
        self.name = "client-%s" % client
        self.open = []  # requests
        self.there = self.back = 0  # times of the last arrival at either end: streams keep their order


class World:
    def __init__(self, seed, lie=None, seconds=30, clients=12, keys=6, shares=False):
        """`shares`: keys have several holders, and times are in milliseconds."""
        self.random, self.shares = random.Random(seed), shares
        self.now, self.seconds, self.calm = 0, seconds, False
        self.events, self.heap, self.conns, self.tokens = [], [], [], set()
        self.counter = 0
        self.closing = self.random.choice((0, 0.001, 0.01))
        self.keys = ["key-%d" % n for n in range(keys)]
        self.server = Server(self, lie, RATES.get(lie, 0.05))
        for client in range(clients):
            self.connect(client)
        self.at(int((seconds - 8) * NS), self._calm)

    def at(self, time, act):
        self.counter += 1
        heapq.heappush(self.heap, (time, self.counter, act))

    def after(self, delay, act):
        self.at(self.now + delay, act)

    def event(self, kind, **fields):
        self.events.append({"t": self.now, "e": kind, **fields})

    def run(self):
        while self.heap and self.heap[0][0] <= self.seconds * NS:
            self.now, _, act = heapq.heappop(self.heap)
            act()
        self.now = self.seconds * NS
        self.event("end")
        return self.events

    def _calm(self):
        self.calm = True
        self.event("calm", within_s=3)

    # Wires

    def latency(self):
        return int(self.random.expovariate(1 / 2.0) * MS) + MS // 10

    def connect(self, client):
        conn = Conn(len(self.conns), client, self.random.randint(1, 3))
        self.conns.append(conn)
        self.event("open", conn=conn.number, client=client, node=conn.node)
        if self.shares:
            self.event("send", conn=conn.number, op="I", name=conn.name)
        self.after(self.random.randint(1, NS), lambda: self.act(conn))

    def send(self, conn, op, key, **fields):
        self.event("send", conn=conn.number, op=op, key=key, **fields)
        request = Request(conn, self.events[-1])
        conn.there = max(conn.there + 1, self.now + self.latency())
        self.at(conn.there, lambda: self.server.arrive(request))

    def answer(self, conn, op, **fields):
        conn.back = max(conn.back + 1, self.now + self.latency())
        self.at(conn.back, lambda: self.receive(conn, op, fields))

    def receive(self, conn, op, fields):
        if conn.closed:
            return
        self.event("recv", conn=conn.number, op=op, **fields)
        if op == "A":
            self.granted(conn, fields["key"], fields["token"])

    def close(self, conn, why):
        if not conn.closed:
            conn.closed = True
            self.event("close", conn=conn.number, why=why)
            self.after(self.latency(), lambda: self.server.closed(conn))
            self.after(self.random.randint(1, NS), lambda: self.connect(conn.client))

    # What clients do

    def act(self, conn):
        if conn.closed:
            return
        draw = self.random.random()
        key = self.random.choice(self.keys)
        self.counter += 1
        owner = self.counter
        if draw < self.closing:
            self.close(conn, "own")
            return
        if self.server.lies("closes connections"):
            self.close(conn, "eof")
            return
        wait = self.random.choice((0, 0, 1, 3, 10)) if not self.calm else self.random.choice((0, 1))
        lease = self.random.choice((1, 2, 5))
        if self.shares and (limit := self.limit(key)) is not None:
            self.send(conn, "S", key, owner=owner, wait_ms=1000 * wait, lease_ms=1000 * lease + self.random.randrange(999), limit=limit)
        else:
            self.send(conn, "A", key, owner=owner, wait=wait, lease=lease)
        if self.shares and self.random.random() < 0.2:
            self.send(conn, "W", key, index=self.random.choice((0, 0, 1, 3)))
        if wait and draw > 0.9:
            self.after(self.random.randint(1, NS), lambda: conn.closed or self.send(conn, "C", key, owner=owner))
        self.after(int(self.random.expovariate(1 / 150) * MS) + 1, lambda: self.act(conn))

    def is_late(self):
        return self.now > (self.seconds - 12) * NS

    def limit(self, key):
        """Readers and a few writers on some keys, "at most three" that becomes four on others; None: a plain acquire."""
        draw = self.random.random()
        kind = self.keys.index(key) % 3
        if draw < 0.1 or (kind == 0 and draw < 0.25):
            return None
        if kind == 2:
            return self.random.choice((1, 2, READERS))
        return READERS if kind == 0 else 3 + (self.now > self.seconds * NS // 2)

    def granted(self, conn, key, token):
        draw = self.random.random()
        hold = int(self.random.expovariate(1 / 120) * MS)
        if draw < 0.07:
            return  # it dies with the lock
        if draw < 0.2:
            self.after(hold // 2, lambda: conn.closed or self.renew(conn, key, token))
            hold += 2 * NS
        releaser = self.random.choice(self.conns) if draw > 0.8 else conn
        self.after(hold, lambda: releaser.closed or self.send(releaser, "R", key, token=token))
        if draw > 0.93:
            self.after(2 * hold, lambda: conn.closed or self.send(conn, "R", key, token=token))

    def renew(self, conn, key, token):
        if self.shares and self.random.random() < 0.7:
            self.send(conn, "L", key, token=token, lease_ms=self.random.choice((0, 1500, 3000)))
        else:
            self.send(conn, "K", key, token=token, lease=self.random.choice((1, 3)))
