"""What history.py sorts events into: connections, requests with their responses, claims and faults."""

NS = 1_000_000_000
MS = NS // 1000


class Connection:
    def __init__(self, event):
        self.open_event = event
        self.client = event["client"]
        self.node = event["node"]
        self.opened = event["t"]
        self.closed = None  # time
        self.close_event = None
        self.shut = None  # time of the half-close
        self.reads_late = False
        self.error = None  # the E that came
        self.operations = []  # in the order sent
        self.sends = []  # times of all frames, pings included
        self.pings = []  # nonces without their answer
        self.name = ""  # what the client said with I
        self.last_answer = None


def _span(event, name):
    """Of a request, in ns: seconds of A and K, or milliseconds of S and L."""
    return event[name] * NS if name in event else event[name + "_ms"] * MS


def longest(lease):
    """What a lease may become: one that is no whole number of seconds up to 255 may be up to 1/64 longer."""
    return lease if lease % NS == 0 and lease <= 255 * NS else lease + lease // 64 + MS


class Acquire:
    """An acquire and what came of it: outcome A, T, B, or None (unknown, or still open at the end)."""

    __slots__ = (
        "event", "answer", "conn", "key", "owner", "wait", "lease", "longest", "limit", "name", "sent", "answered", "outcome",
        "token", "cancelled", "given_up", "value", "is_campaign", "is_persistent", "claim", "attempt",
    )  # fmt: skip

    def __init__(self, event, conn):
        self.event, self.conn, self.answer = event, conn, None
        self.key, self.owner = event["key"], event["owner"]
        self.wait, self.lease = _span(event, "wait"), _span(event, "lease")
        self.longest, self.limit, self.name = longest(self.lease), event.get("limit", 1), conn.name
        self.value, self.is_campaign = event.get("value", ""), bool(event.get("campaign"))
        self.sent, self.answered = event["t"], None
        self.outcome = self.token = None
        self.cancelled = None  # when the first C was sent, at the earliest
        self.given_up = None  # when it was sent for certain, or the connection shut
        self.is_persistent = bool(event.get("persistent"))
        self.claim, self.attempt = None, event.get("attempt", 1)

    @property
    def since(self):
        """When its client first asked. A later attempt may inherit the position or the grant of an earlier one."""
        return self.claim.requests[0].sent if self.claim else self.sent

    @property
    def reason(self):
        """Of the F that it received, or None."""
        return self.answer and self.answer.get("code")

    @property
    def pool(self):
        """The digest of its pool, or 0."""
        return self.event.get("pool", 0)

    @property
    def slot(self):
        """The lowest of its grant, or None."""
        return self.answer and self.answer.get("slot")

    @property
    def slots(self):
        return [] if self.slot is None else self.answer.get("slots", [self.slot])

    @property
    def count(self):
        return self.event.get("count", 1)

    @property
    def successors(self):
        """The later attempts and the abandons that end it, in the order sent."""
        return self.claim.successors(self) if self.claim else []


class Abandon:
    """A Z: outcome Z, F or None."""

    def __init__(self, event, conn):
        self.event, self.conn, self.answer = event, conn, None
        self.key, self.owner, self.claim, self.attempt = event["key"], event["owner"], None, event["attempt"]
        self.sent, self.answered, self.outcome = event["t"], None, None


class Check:
    """An H: outcome H, F or None."""

    def __init__(self, event, conn):
        self.event, self.conn, self.answer = event, conn, None
        self.key, self.owner, self.token = event["key"], event["owner"], event["token"]
        self.sent, self.answered, self.outcome = event["t"], None, None


class Change:
    """An operator's request to reserve or unreserve. `is_confirmed` is False if it had no effect, and None if that is unknown."""

    def __init__(self, event):
        self.event, self.answer = event, None
        self.key, self.item, self.is_lift = event["key"], event.get("item"), event["e"] == "unreserve"
        self.sent, self.answered, self.is_confirmed = event["t"], None, None


class Claim:
    """The attempts and abandons of one acquisition."""

    def __init__(self):
        self.requests = []  # in the order sent

    def add(self, request):
        """Returns False for an attempt whose number is not above all that the claim has used."""
        if isinstance(request, Acquire) and any(each.attempt >= request.attempt for each in self.requests):
            return False
        request.claim = self
        self.requests.append(request)
        return True

    def successors(self, acquire):
        return [each for each in self.requests if each.attempt >= acquire.attempt and each is not acquire]

    def predecessor(self, acquire):
        """The attempt before this one, or None if there is none or it was abandoned."""
        earlier = self.requests[: self.requests.index(acquire)]
        return earlier[-1] if earlier and isinstance(earlier[-1], Acquire) else None


class Touch:
    """A release (op R) or a renewal (op K, for L too): outcome R, K, N, F or None. A renewal without a lease of its own, an L
    with 0, has one between `lease` and `longest`, which the case finds out."""

    __slots__ = ("event", "answer", "conn", "op", "key", "token", "lease", "longest", "sent", "answered", "outcome", "place")

    def __init__(self, event, conn):
        self.event, self.conn, self.answer = event, conn, None
        self.place = len(conn.operations)
        self.op, self.key, self.token = "R" if event["op"] == "R" else "K", event["key"], event["token"]
        self.lease = 0 if self.op == "R" else _span(event, "lease")
        self.longest = longest(self.lease)
        self.sent, self.answered, self.outcome = event["t"], None, None


class Look:
    """A question (W) with its answer, if it has one."""

    __slots__ = ("event", "answer", "conn", "key", "index", "sent", "answered", "outcome")

    def __init__(self, event, conn):
        self.event, self.conn, self.answer = event, conn, None
        self.key, self.index = event["key"], event["index"]
        self.sent, self.answered, self.outcome = event["t"], None, None


class Watch:
    """A watch (O) and its events. The watch of a client library is everything that one of its observers reports."""

    def __init__(self, event, conn):
        self.event, self.conn = event, conn
        self.key, self.mode, self.sent = event["key"], event["mode"], event["t"]
        self.events = []
        self.failure = None  # the F that ended it
        self.unwatched = None  # when U was sent

    def end(self, history):
        """Returns the time from which the server owes it no further events."""
        ends = (self.failure and self.failure["t"], self.unwatched, self.conn.shut, self.conn.closed, history.end)
        return min(end for end in ends if end is not None)


class Fault:
    def __init__(self, event):
        self.event = event
        self.begin, self.end = event["t"], None
        self.nodes = set(event["nodes"])
        self.is_slow, self.is_quiet = bool(event.get("slow")), bool(event.get("quiet"))
        self.is_down = bool(event.get("down"))
