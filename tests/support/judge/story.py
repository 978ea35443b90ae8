"""Short histories by hand. A line is a time in seconds, a connection and what happens on it:

    0.0 a  opens 2          client a, at node 2; a connection that is not opened is one of node 1
    0.0 a  > A k 1 0 10     sends an acquire: key, owner, wait, lease
    0.1 a  < A k 1 5        is told: key, owner, token     T, B: key, owner     A, K: ... until=3 s it says it is certain
    0.2 a  > K k 5 10       renewal: key, token, lease     > R k 5: release      > C k 1: cancel      > P 7: ping
    0.3 a  < K k 5          R, N, K: key, token            < E 6: error          < P 7: pong
    0.1 a  > S k 1 0 10 3   key, owner, wait, lease, limit; answered like A      > I bob: its name
    0.2 a  > L k 5 0        key, token, lease; answered like K
    0.3 a  > W k 0          key, index     < W k 0 1 3 0 200 9800 bob: index, holders, limit, waiters, held, left, name
    0.3 a  < F k 1          an acquire was not done        < FR k 5: a release or renewal was not
    0.1 a  > V k 1 0 10 1 x like S, with a value; ... campaign=1
    0.1 a  > Q k 1 9 30 1 c 2   like S, with a claim and an attempt; ... persistent=1
    0.2 a  > Z k 3 c 2      key, owner, claim, attempt     < Z k 3     < FS k 1 14: an acquire failed for that reason
    0.1 a  > Q ... pool=7   < A k 1 5 slot=0
    0.1 a  > Q ... items=x,y count=2   a J; items=- is a pool that is a size     < A k 1 5 slots=0,1
    0.1 -  reserve 1 k      number, key; for an item also its slot and the list: reserve 1 k 0 x,y
    0.3 -  unreserve 2 k    number, key, and perhaps an item     - decided 1 yes: yes, no or unknown
    0.3 a  > H k 4 5        key, owner, token     < H k 4 1 9800 0: key, owner, held, left, slot     < FH k 4 6
    0.4 a  > O k 1 0        key, ID, mode     > U k 1     < FO k 1 4: key, ID, reason
    0.5 a  < O k 1 9 1 b x  key, ID, revision, holders, the holder's own name and its value (- is empty); ... instance=7
    1.0 a  shut             half-close
    1.0 a  closes eof       why; own: by the client itself
    2.0 -  fault 1 2,3      number, nodes; slow, quiet, down     - healed 1
    2.0 -  store k 5 yes    the fenced store: key, token, taken or not; shared: not a writer's
    3.0 -  calm 2           everybody makes progress within 2 s
    9.0 -  end
"""

import unittest

from tests.support.judge import judge
from tests.support.judge.case import Limits
from tests.support.judge.history import NS
from tests.support.judge.pool_workloads import pool_terms

LIMITS = Limits(late_ms=300, grace_ms=500, answer_s=5)

SENDS = {"A": ("key", "owner", "wait", "lease"), "R": ("key", "token"), "K": ("key", "token", "lease"),
         "C": ("key", "owner"), "P": ("nonce",), "S": ("key", "owner", "wait", "lease", "limit"),
         "L": ("key", "token", "lease"), "W": ("key", "index"), "I": ("name",),
         "V": ("key", "owner", "wait", "lease", "limit", "value"), "O": ("key", "watch", "mode"), "U": ("key", "watch"),
         "Q": ("key", "owner", "wait", "lease", "limit", "claim", "attempt"), "Z": ("key", "owner", "claim", "attempt"),
         "H": ("key", "owner", "token")}  # fmt: skip
ANSWERS = {"A": ("key", "owner", "token"), "T": ("key", "owner"), "B": ("key", "owner"), "R": ("key", "token"),
           "N": ("key", "token"), "K": ("key", "token"), "E": ("code",), "P": ("nonce",),
           "F": ("key", "owner"), "FR": ("key", "token"), "FS": ("key", "owner", "code"), "Z": ("key", "owner"),
           "H": ("key", "owner", "held", "left", "slot"), "FH": ("key", "owner", "code"),
           "O": ("key", "watch", "revision", "holders", "name", "value"), "FO": ("key", "watch", "code"),
           "W": ("key", "index", "holders", "limit", "waiters", "held", "left", "name")}  # fmt: skip


def _fields(names, words):
    if words and words[-1].startswith("until="):
        return {"until": round(float(words[-1][6:]) * NS), **_fields(names, words[:-1])}
    if words and words[-1].startswith("slots="):
        slots = [int(slot) for slot in words[-1][6:].split(",")]
        return {**_fields(names, words[:-1]), "slot": slots[0], "slots": slots}
    if words and words[-1].startswith("items="):
        fields = _fields(names, words[:-1])
        return fields | pool_terms(fields["limit"] if words[-1] == "items=-" else words[-1][6:].split(","))
    if words and words[-1].startswith(("count=", "with_list=", "instance=", "campaign=", "persistent=", "pool=", "slot=")):
        name, _, number = words[-1].partition("=")
        return {**_fields(names, words[:-1]), name: int(number)}
    fields = {name: word if name in ("key", "name", "value", "claim") else int(word) for name, word in zip(names, words, strict=True)}
    if "revision" in fields:
        name = "127.0.0.1 " + fields["name"] if fields["holders"] else ""
        fields.update(instance=7, name=name, value=fields["value"].strip("-"))
    return fields


def _world_event(what, words):
    if what == "fault":
        nodes = [int(node) for node in words[1].split(",")]
        return "fault", {"id": words[0], "what": "kill", "nodes": nodes, **{word: True for word in words[2:]}}
    if what == "healed":
        return "healed", {"id": words[0]}
    if what == "store":
        return "store", {"key": words[0], "token": int(words[1]), "ok": words[2] == "yes", "shared": words[3:] == ["shared"]}
    if what == "reserve" and words[2:]:
        slot, items = int(words[2]), words[3].split(",")
        return what, {"id": words[0], "key": words[1], "slot": slot, "item": items[slot], **pool_terms(items)}
    if what in ("reserve", "unreserve"):
        return what, dict(zip(("id", "key", "item"), words))
    if what == "decided":
        return what, {"id": words[0], "confirmed": {"yes": True, "no": False, "unknown": None}[words[1]]}
    if what == "lead":
        return "lead", {"node": int(words[0]), "term": int(words[1])}
    if what == "calm":
        return "calm", {"within_s": float(words[0])}
    return "end", {}


def events_of(text):
    events, opened = [], set()
    for line in filter(str.strip, text.splitlines()):
        time, conn, what, *words = line.split()
        t = round(float(time) * NS)
        if conn == "-":
            kind, fields = _world_event(what, words)
            events.append({"t": t, "e": kind, **fields})
            continue
        if conn not in opened:
            opened.add(conn)
            node = int(words[0]) if what == "opens" else 1
            events.append({"t": t, "e": "open", "conn": conn, "client": conn, "node": node})
        if what in "<>":
            names = (SENDS if what == ">" else ANSWERS)[words[0]]
            kind = "send" if what == ">" else "recv"
            events.append({"t": t, "e": kind, "conn": conn, "op": words[0][0], **_fields(names, words[1:])})
            if words[0] == "FH":
                events[-1]["failed"] = "H"
        elif what == "closes":
            events.append({"t": t, "e": "close", "conn": conn, "why": words[0]})
        elif what in ("shut", "stall"):
            events.append({"t": t, "e": what, "conn": conn})
    return sorted(events, key=lambda event: event["t"])


class StoryCase(unittest.TestCase):
    def found(self, text, of=None, **limits):
        """`of`: {connection: client}, of those whose client has another name than they."""
        events = events_of(text)
        for event in events:
            if event["e"] == "open" and event["conn"] in (of or {}):
                event["client"] = of[event["conn"]]
        return judge.judge(events, LIMITS._replace(**limits)).violations

    def good(self, text, **limits):
        self.assertEqual(self.found(text, **limits), [])

    def bad(self, rule, text, **limits):
        """The rule finds it, and shows events of it."""
        found = self.found(text, **limits)
        self.assertIn(rule, {violation.rule for violation in found}, found)
        for violation in found:
            self.assertTrue(violation.events)
