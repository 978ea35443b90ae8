"""Forces a snapshot installation under observers, and checks that a run has exercised elections at all.

A snapshot replaces a node's state without applying the entries in between, so watches need a path of their own. The
first phase of a run therefore freezes a follower, changes the leader of a key that nobody else acquires, and lets the
cluster compact that change out of its log. The follower's observers must then report the new leader.
"""

import collections
import itertools
import json
import time

from clients import KEY_PREFIX, Trouble
from nemeses import restart
import lqwire
from driver import QUIET_KEY, encode
from history import EVERY_CHANGE
from lqcluster import wait_until

KEY = KEY_PREFIX + QUIET_KEY
# With the longer election timeout, the follower usually stays ready, so its watches last through the installation.
FIRST_OPTIONS = ("--snapshot-entries=64", "--trailing-entries=0", "--election-ms=1000")
ATTEMPTS = 3
LEASE_MS = 3_600_000
RESIDENTS = ("resident",)  # the workloads whose observers stay with one node
# What each workload must achieve in a run.
MIN_GRANTS = {"candidate": 20}
MIN_EVENTS = {"observer": 50, "resident": 50}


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
        self.path, self.offset, self.opens, self.seen = path, 0, {}, set()

    def workloads(self, place, value):
        """Returns the workloads that have seen `value` as the leader of KEY at this place."""
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = [line for line in file if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        for event in (json.loads(line) for line in lines if b'"open"' in line or KEY.encode() in line):
            if event["e"] == "open":
                self.opens[event["conn"]] = event["client"].rpartition("-")[0], event["node"]
            elif event["e"] == "recv" and event["op"] == "O":
                self.seen.add((*self.opens[event["conn"]], event["value"]))
        return {workload for workload, *rest in self.seen if rest == [place.number, value]}


class ForcedSnapshot:
    """The first phase of a run, on nodes that were started with FIRST_OPTIONS."""

    def __init__(self, world, strike, record, history_path, mix):
        self.world, self.strike = world, strike
        self.leader, self.sightings = QuietLeader(record), Sightings(history_path)
        self.residents = {name for name in RESIDENTS if mix.get(name, 0) >= len(world.voters())}

    def run(self):
        if not any(self._attempt() for _ in range(ATTEMPTS)):
            raise Trouble(f"no follower installed a snapshot in {ATTEMPTS} attempts")
        for place in self.world.voters():
            fault = self.strike.hurt("rolling", [place])
            place.stop()
            place.options = [option for option in place.options if option not in FIRST_OPTIONS] + self.world.options
            restart(self.strike, [place])
            self.strike.healed(fault)

    def _attempt(self):
        leader = wait_until("there is a leader", self.world.leader)
        follower = self.strike.random.choice([place for place in self.world.voters() if place is not leader])
        self._wait_seen(follower, self.leader.take_over(leader), "before the snapshot")
        installed = follower.snapshots
        fault = self.strike.hurt("SIGSTOP until a snapshot", [follower], quiet=True)
        follower.freeze()
        # Entries that the leader sends before it drops the link would reach the follower through the socket's buffer.
        wait_until("the link is down", lambda: not all(peer["up"] for peer in leader.see("status")["peers"]))
        value = self.leader.take_over(leader)
        missed = leader.see("status")["log"]["applied_index"]
        wait_until("the log is compacted", lambda: time.sleep(0.05) or leader.see("status")["log"]["first_index"] > missed)
        follower.thaw()
        self._wait_seen(follower, value, "after the snapshot")
        self.strike.healed(fault)
        return follower.snapshots > installed

    def _wait_seen(self, place, value, when):
        wait_until(f"the observers at place {place.number} converge {when}",
                   lambda: time.sleep(0.02) or self.residents <= self.sightings.workloads(place, value))


def watches_across_snapshots(history):
    """Returns how many watches had events both before and after their node installed a snapshot."""
    return sum(watch.conn.node == snapshot["node"] and watch.events[0]["t"] < snapshot["t"] < watch.end(history)
               for watch in history.watches if watch.events and watch.mode == EVERY_CHANGE for snapshot in history.snapshots)


def shortfalls(history, mix):
    """Returns a message for each workload in `mix` that did too little for the verdict to say anything about it."""
    grants = collections.Counter(workload_of(each.conn) for each in history.acquires if each.outcome == "A")
    events = collections.Counter(workload_of(watch.conn) for watch in history.watches for event in watch.events if event["holders"])
    minimums = [("grants", grants, MIN_GRANTS)] + ([("events with a leader", events, MIN_EVENTS)] if mix.get("candidate") else [])
    return [f"the workload {name} got {counts[name]} {what}, fewer than {least}"
            for what, counts, needed in minimums for name, least in needed.items() if mix.get(name) and counts[name] < least]
