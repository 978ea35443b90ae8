"""Generated histories with values and watches. Extends simhistory.py with observers and with bugs that only they can see."""

from tests.support.judge import simhistory
from tests.support.judge.history import EVERY_CHANGE, NS, ONCE

INSTANCE = 77
BUGS = {  # name -> (the rule that must catch it, how often it strikes)
    "shows a waiter as the leader": ("observed leader", 0.05),
    "shows the name of another client": ("observed leader", 0.05),
    "shows the newest holder": ("observed leader", 1),
    "starts a watch from an old state": ("first event", 0.3),
    "repeats an old event": ("revisions", 0.05),
    "gives an old state a new revision": ("grant order", 0.05),
    "reports a state under the previous revision": ("equal revisions", 0.1),
    "forgets a watch": ("convergence", 0.02),
    "never starts a watch": ("in time", 0.1),
}


class Server(simhistory.Server):
    def __init__(self, world, bug):
        super().__init__(world, bug, BUGS[bug][1] if bug else 0)
        self.revision = 1
        self.grants = {}  # token -> the request
        self.watches = {}  # ID -> the request
        self.past = {}  # key -> its states so far

    def shown(self, request):
        return {"name": "127.0.0.1 " + request.conn.name, "value": request.event.get("value", "")}

    def state(self, name):
        key = self.key(name)
        state = {"revision": self.revision, "holders": len(key.holds), "name": "", "value": ""}
        if key.holds:
            state.update(self.shown(self.grants[(max if self.lies("shows the newest holder") else min)(key.holds)]))
        if key.queue and key.holds and self.lies("shows a waiter as the leader"):
            state.update(self.shown(key.queue[-1]))
        if key.holds and self.lies("shows the name of another client"):
            state["name"] += "0"
        return state

    def emit(self, watch, state):
        self.world.answer(watch.conn, "O", key=watch.key, watch=watch.event["watch"], instance=INSTANCE, **state)

    def changed(self, name):
        self.revision += 2
        state, past = self.state(name), self.past.setdefault(name, [])
        old = past[-3:][0] if past else state
        if self.lies("gives an old state a new revision"):
            state = {**old, "revision": self.revision}
        for number, watch in list(self.watches.items()):
            if watch.key != name or watch.conn.closed:
                continue
            if self.lies("forgets a watch"):
                del self.watches[number]
            elif past and self.lies("reports a state under the previous revision"):
                self.emit(watch, {**state, "revision": past[-1]["revision"]})
            else:
                self.emit(watch, old if self.lies("repeats an old event") else state)
        past.append(state)

    def grant(self, request, key):
        super().grant(request, key)
        self.grants[max(key.holds)] = request
        self.changed(request.key)

    def free(self, key, token):
        key.holds.pop(token)
        self.changed(self.grants[token].key)
        self.admit(key)

    def _V(self, request, key):
        self._A(request, key)

    def _O(self, request, key):
        if self.lies("never starts a watch"):
            return
        past = self.past.get(request.key)
        self.emit(request, past[-3:][0] if past and self.lies("starts a watch from an old state") else self.state(request.key))
        if request.event["mode"] == EVERY_CHANGE:
            self.watches[request.event["watch"]] = request

    def _U(self, request, key):
        self.watches.pop(request.event["watch"], None)


class World(simhistory.World):
    def __init__(self, seed, bug=None):
        super().__init__(seed, seconds=20, clients=8, shares=True)
        self.server = Server(self, bug)

    def send(self, conn, op, key, **fields):
        if op == "S" and self.random.random() < 0.8:
            op, fields["value"] = "V", f"value {fields['owner']}"
        super().send(conn, op, key, **fields)

    def act(self, conn):
        if not conn.closed and self.random.random() < 0.1:
            self.counter += 1
            number, key, mode = self.counter, self.random.choice(self.keys), self.random.choice((EVERY_CHANGE, ONCE))
            self.send(conn, "O", key, watch=number, mode=mode)
            self.after(self.random.randint(1, 10 * NS), lambda: conn.closed or self.send(conn, "U", key, watch=number))
        super().act(conn)
