"""Forces a snapshot installation under observers, and checks that a run has exercised elections, claims and HTTP at all.

A snapshot replaces a node's state without applying the entries in between, so watches need a path of their own. The
first phase of a run therefore freezes a follower, changes the leader of a key that nobody else acquires, and lets the
cluster compact that change out of its log. The follower's observers must then report the new leader.
"""

import collections
import itertools
import json

from tests.cluster.jepsen.clients import KEY_PREFIX, Trouble
from tests.cluster.jepsen.nemeses import restart
from tests.support import lqwire
from tests.support.judge.driver import QUIET_KEY, encode
from tests.support.judge.history import EVERY_CHANGE
from tests.support.lqwait import wait_until

KEY = KEY_PREFIX + QUIET_KEY
# With the longer election timeout, the follower usually stays ready, so its watches last through the installation.
FIRST_OPTIONS = ("--snapshot-entries=64", "--trailing-entries=0", "--election-ms=1000")
ATTEMPTS = 3
LEASE_MS = 3_600_000
RESIDENTS = ("resident", "httpresident")  # the workloads whose observers stay with one node
# What the workloads must achieve in a run.
MINIMUMS = {
    "candidate": {"grants": 20, "handovers across protocols": 1},
    "observer": {"first events": 20, "events": 50},
    "resident": {"events": 50},
    "httpcandidate": {"grants": 10, "grants without a wait": 1, "renewals": 1, "handovers across protocols": 1},
    "httphot": {"grants": 5, "timeouts": 3, "releases": 5, "handovers across protocols": 3},
    "httplong": {"renewals": 5},
    "worker": {"grants": 10},
    "fickle": {"grants": 10, "later attempts": 3, "abandons": 3},
    "pooler": {"slots": 10, "later attempts": 1},
    "grower": {"slots": 10, "grants of several slots": 3, "grants after a reservation": 3},
    "resource": {"tokens held": 3, "tokens not held": 10},
    "httpobserver": {"first events": 3, "events": 20},
}


def workload_of(conn):
    return str(conn.client).rpartition("-")[0]


class QuietLeader:
    """The run's own client, which is the only one to acquire KEY. It records its requests in the history."""

    def __init__(self, record):
        self.record, self.owners, self.token = record, itertools.count(1), None

    def take_over(self, place):
        """Releases the key and acquires it again. Returns the new value."""
        owner = next(self.owners)
        conn, value = f"quiet{owner}", f"quiet leader {owner}"
        with lqwire.Connection(place.client) as connection:
            self.record("open", conn=conn, client="quiet", node=place.number)
            if self.token:
                self._ask(connection, conn, "R", token=self.token)
            self.token = self._ask(connection, conn, "V", owner=owner, wait_ms=5000, lease_ms=LEASE_MS, limit=1, value=value).token
            self.record("close", conn=conn, why="own")
        return value

    def _ask(self, connection, conn, op, **fields):
        self.record("send", conn=conn, op=op, key=KEY, **fields)
        connection.send(encode(op, KEY, fields))
        answer = connection.match(lambda answer: answer.op != "I")
        if answer.op not in "AR":
            raise Trouble(f"{op} for {KEY} got {answer}")
        self.record("recv", conn=conn, op=answer.op, key=KEY, token=answer.token, **({"owner": answer.owner} if op == "V" else {}))
        return answer


class Sightings:
    """Follows the history that the driver is writing."""

    def __init__(self, path):
        self.path, self.offset, self.opens, self.seen = path, 0, {}, collections.defaultdict(set)

    def watches(self, place, value):
        """Returns (workload, watch ID) for each watch that has seen `value` as the leader of KEY at this place."""
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = [line for line in file if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        for event in (json.loads(line) for line in lines if b'"open"' in line or KEY.encode() in line):
            if event["e"] == "open":
                self.opens[event["conn"]] = event["client"].rpartition("-")[0], event["node"]
            elif event["e"] == "recv" and event["op"] == "O":
                workload, node = self.opens[event["conn"]]
                self.seen[node, event["value"]].add((workload, event["watch"]))
        return self.seen[place.number, value]


class ForcedSnapshot:
    """The first phase of a run, on nodes that were started with FIRST_OPTIONS."""

    def __init__(self, world, strike, record, history_path, mix):
        self.world, self.strike = world, strike
        self.leader, self.sightings = QuietLeader(record), Sightings(history_path)
        self.residents = {name for name in RESIDENTS if mix.get(name, 0) >= len(world.voters())}

    def run(self):
        if not any(self._attempt() for _ in range(ATTEMPTS)):
            raise Trouble(f"no watch lasted through the installation of a snapshot in {ATTEMPTS} attempts")
        for place in self.world.voters():
            fault = self.strike.hurt("rolling", [place])
            place.stop()
            place.options = [option for option in place.options if option not in FIRST_OPTIONS] + self.world.options
            restart(self.strike, [place])
            self.strike.healed(fault)

    def _attempt(self):
        """Returns whether the follower installed a snapshot, and one watch saw the leaders before and after that."""
        leader = wait_until("there is a leader", self.world.leader)
        follower = self.strike.random.choice([place for place in self.world.voters() if place is not leader])
        before = self._wait_seen(follower, self.leader.take_over(leader), "before the snapshot")
        installed = follower.snapshots
        fault = self.strike.hurt("SIGSTOP until a snapshot", [follower], quiet=True)
        follower.freeze()
        # Entries that the leader sends before it drops the link would reach the follower through the socket's buffer.
        wait_until("the link is down", lambda: not all(peer["up"] for peer in leader.see("status")["peers"]))
        value = self.leader.take_over(leader)
        missed = leader.see("status")["log"]["applied_index"]
        wait_until("the log is compacted", lambda: leader.see("status")["log"]["first_index"] > missed)
        follower.thaw()
        self.strike.wait_ready([follower])
        self.strike.healed(fault)
        after = self._wait_seen(follower, value, "after the snapshot")
        return follower.snapshots > installed and bool(before & after)

    def _wait_seen(self, place, value, when):
        def seen_by_all():
            watches = self.sightings.watches(place, value)
            return self.residents <= {workload for workload, _ in watches} and watches

        return wait_until(f"the observers at place {place.number} converge {when}", seen_by_all)


def watches_across_snapshots(history):
    """Returns how many watches had events both before and after their node installed a snapshot."""
    return sum(watch.conn.node == snapshot["node"] and watch.events[0]["t"] < snapshot["t"] < watch.end(history)
               for watch in history.watches if watch.events and watch.mode == EVERY_CHANGE for snapshot in history.snapshots)


def achievements(history):
    """Counts what each workload did: {(workload, achievement): count}."""
    counts = collections.Counter((workload_of(each.conn), "grants") for each in history.acquires if each.outcome == "A")
    counts.update((workload_of(each.conn), "grants without a wait") for each in history.acquires if each.outcome == "A" and not each.wait)
    counts.update((workload_of(each.conn), "timeouts") for each in history.acquires if each.outcome == "T")
    counts.update((workload_of(each.conn), {"K": "renewals", "R": "releases"}.get(each.outcome)) for each in history.touches)
    counts.update((workload_of(each.conn), "later attempts") for each in history.acquires if each.attempt > 1)
    counts.update((workload_of(each.conn), "abandons") for each in history.abandons if each.outcome == "Z")
    counts.update((workload_of(each.conn), "slots") for each in history.acquires if each.slot is not None)
    counts.update((workload_of(each.conn), "grants of several slots") for each in history.acquires if len(each.slots) > 1)
    reserved = min((each.answered for each in history.changes.values() if each.is_confirmed and not each.is_lift), default=history.end)
    counts.update((workload_of(each.conn), "grants after a reservation")
                  for each in history.acquires if each.slots and each.sent > reserved)
    counts.update((workload_of(each.conn), "tokens held" if each.answer["held"] else "tokens not held")
                  for each in history.checks if each.outcome == "H")
    counts.update((workload_of(watch.conn), "events") for watch in history.watches for _ in watch.events[1:])
    counts.update((workload_of(watch.conn), "first events") for watch in history.watches if watch.events)
    # A grant to one protocol that was requested before the previous holder, of the other protocol, began to release.
    released = {each.token: each.sent for each in history.touches if each.outcome == "R"}
    grants = sorted((each for each in history.acquires if each.outcome == "A"), key=lambda each: (each.key, each.token))
    for before, after in zip(grants, grants[1:]):
        is_mixed = workload_of(before.conn).startswith("http") != workload_of(after.conn).startswith("http")
        if is_mixed and before.key == after.key and after.sent < released.get(before.token, 0):
            counts[workload_of(after.conn), "handovers across protocols"] += 1
    return counts


def summary(history):
    counts = achievements(history)
    lines = [f"{name}: " + ", ".join(f"{counts[name, what]} {what}" for what in needed) for name, needed in MINIMUMS.items()]
    return "\n".join([*lines, f"watches across a snapshot installation: {watches_across_snapshots(history)}"])


def shortfalls(history):
    """Returns a message for each thing that the default mix did too rarely for the verdict to say anything about it."""
    counts = achievements(history)
    return [f"the workload {name} had {counts[name, what]} {what}, fewer than {least}"
            for name, needed in MINIMUMS.items() for what, least in needed.items() if counts[name, what] < least]
