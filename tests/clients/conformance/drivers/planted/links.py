"""The connections of the mutant client (see client.py)."""

import asyncio
import collections
import itertools
import struct
from time import monotonic as now
from types import SimpleNamespace

TICK = 0.02  # seconds between polls
RESPONSES = {
    "A": ("QQ", "token number"), "E": ("B", "code"), "I": ("BB", "level ready"), "F": ("cBQ", "failed code number"),
    "G": ("QQH", "token number slot"), "H": ("QBIH", "number held left slot"),
    "J": ("QQH", "token number value_len"), "M": ("QH", "number value_len"),
    "W": ("HHHIQIB", "number holders limit waiters held left name_len"),
    "O": ("QQQHBH", "number instance revision holders name_len value_len"), **dict.fromkeys("TBRNKXPDZ", ("Q", "number")),
}
KINDS = {**dict.fromkeys("GJMSVQTB", "A"), **dict.fromkeys("LXRN", "K")}  # These share their numbers.
PROBES = b"Ploquet?3\nPloquet?2\n"


def take_response(buffer):
    """Removes and returns the first response in a bytearray, or None if it is incomplete. Raises KeyError for garbage."""
    layout, names = RESPONSES[chr(buffer[0])]
    size = 1 + struct.calcsize(">" + layout)
    if len(buffer) < size:
        return None
    fields = dict(zip(names.split(), struct.unpack_from(">" + layout, buffer, 1)))
    value_at = size + fields.get("name_len", 0)
    key_at = value_at + fields.get("value_len", 0)
    if (end := buffer.find(b"\n", key_at)) < 0:
        return None
    response = SimpleNamespace(op=chr(buffer[0]), value=bytes(buffer[value_at:key_at]), key=bytes(buffer[key_at:end]), **fields)
    del buffer[:end + 1]
    return response


class Link(asyncio.Protocol):
    def __init__(self, address, is_for_waits, pool):
        self.address, self.is_for_waits, self.pool, self.has = address, is_for_waits, pool, pool.has
        pool.causes.setdefault(address, "no response")
        self.buffer, self.transport, self.expected = bytearray(), None, {}
        self.level, self.instance, self.ready = 1, 0, None  # `ready` stays None with a 0.1.0 server
        self.opened = self.received = self.sent = now()
        self.round_trip, self.unanswered_pings, self.is_closed = None, 0, False
        self.connecting = asyncio.create_task(self._connect())

    async def _connect(self):
        try:
            await asyncio.get_running_loop().create_connection(lambda: self, *self.address)
            self.send(PROBES)
        except OSError:
            self.pool.causes[self.address] = "connection refused"
            self.close()

    def connection_made(self, transport):
        self.transport = transport

    def connection_lost(self, error):
        self.close()

    def data_received(self, data):
        self.received = now()
        self.buffer += data
        try:
            while self.buffer and (response := take_response(self.buffer)):
                self._dispatch(response)
        except KeyError:
            self.close()

    def _dispatch(self, response):
        if response.op == "I":
            self.send(b"Iplanted\n" if self.ready is None else b"")
            self.level, self.ready = response.level, response.ready
            self.pool.causes[self.address] = "not ready"
            self.pool.has_connected |= self.ready == 1
        elif response.op == "D":
            self.instance = response.number
        elif response.op == "P" and self.round_trip:
            self.unanswered_pings -= 1
        elif response.op == "P":
            self.round_trip = now() - self.opened if response.number.to_bytes(8, "big") == b"loquet?2" else None
        elif response.op == "E":
            self.close(response if self.ready is not None or self.has("trusts_any_error") else None)
        else:
            op = response.failed.decode() if response.op == "F" else response.op
            key, responses = self.expected.get((KINDS.get(op, op), response.number), (None, None))
            if responses is not None and (key == response.key or self.has("ignores_key")):
                responses.append(response)

    def send(self, data):
        self.sent = now()
        if not self.is_closed and not self.transport.is_closing():
            self.transport.write(data)

    def ping(self):
        self.unanswered_pings += 1
        self.send(b"P" + bytes(8) + b"\n")

    def request(self, header, number, key):
        """Sends a request, and returns the deque that receives its responses. None in it means that the link has closed."""
        responses = collections.deque([None] if self.is_closed else [])
        op = chr(header[0])
        self.expected[KINDS.get(op, op), number] = key, responses
        self.send(header + key + b"\n")
        return responses

    def close(self, error=None):
        if not self.is_closed:
            self.is_closed = True
            self.connecting.cancel()
            for _, responses in self.expected.values():
                responses.append(error)
            if self.transport:
                self.transport.close()


async def poll(holds, deadline):
    """Returns the first true value of `holds`, or a false one at the deadline."""
    while not (value := holds()) and now() < deadline:
        await asyncio.sleep(TICK)
    return value


class Pool:
    def __init__(self, addresses, has):
        self.has, self.links, self.latest = has, [], {}
        self.causes, self.has_connected = {}, False  # why each address that was dialed is of no use
        self.addresses = itertools.cycle(addresses[:1] if has("one_server") else addresses)

    def live(self):
        self.links = [link for link in self.links if not link.is_closed]
        return self.links

    def _is_usable(self, link):
        has_room = not link.is_for_waits or len(link.expected) < 8 or self.has("crowds_one_link")
        return link.round_trip and has_room and (link.ready != 0 or self.has("ignores_ready"))

    def pick(self, is_for_waits, besides=None):
        """Returns a ready link. If there is none, continues the race for one and returns None."""
        links = [link for link in self.live() if link.is_for_waits == is_for_waits and link is not besides]
        if ready := next(filter(self._is_usable, links), None):
            return ready
        if self.has("no_pause"):  # One dial per poll would be too few on a busy machine.
            self.links += [Link(next(self.addresses), is_for_waits, self) for _ in range(8 if len(links) < 150 else 0)]
        latest = self.latest.get(is_for_waits)
        is_pending = latest in links and not latest.round_trip
        if not latest or now() - latest.opened > (0.05 if not is_pending else 60 if self.has("no_race") else 0.25):
            address = next(self.addresses)
            if not any(link.address == address and (not link.round_trip or link.ready == 0) for link in links):
                self.latest[is_for_waits] = Link(address, is_for_waits, self)
                self.links.append(self.latest[is_for_waits])
        return None

    async def get(self, deadline, is_for_waits=False):
        return await poll(lambda: self.pick(is_for_waits), deadline)

    async def get_probed(self, deadline, is_for_waits):
        while (link := await self.get(deadline, is_for_waits)) and now() - link.received > 1 and not self.has("trusts_idle_link"):
            link.ping()
            if not await poll(lambda: not link.unanswered_pings, now() + 0.25):
                link.close()
        return link

    def close(self):
        for link in self.links:
            link.close()
