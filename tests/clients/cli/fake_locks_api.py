"""Fake servers for the locks API (server/admin/openapi.yaml). Each has an admin port that returns whatever the test sets up,
and a client port that responds to pings.

    leader, follower = self.start_fakes("leader", "follower")     # in a FakeNodeCase; sets loquet's environment
    leader.locks["k"] = ([holder(7)], [waiter(1)])
    leader.routes["/v1/lock"] = lambda query: (503, {...})    # overrides the response; None closes the connection
"""

import http.server
import json
import socketserver
import threading
import urllib.parse

from tests.clients.cli.clicase import CliCase

NOW = 10_000_000
COUNTERS = ("acquires", "grants", "handovers", "releases", "expiries", "forced", "renewals", "late_renewals")
EVIL = "a\x1b[2J\x9b\u202e\r"
NOT_FOUND = (404, {"error": "not_found", "message": "there is no such path"})


def holder(token: int, **more: object) -> dict:
    return {"token": str(token), "name": "10.0.0.3 deploy", "node": 2, "held_ms": 720_000, "lease_ms": 30_000,
            "left_ms": 21_000, "renewed_ago_ms": 9000, "limit": 1, **more}  # fmt: skip


def waiter(position: int, **more: object) -> dict:
    return {"position": position, "name": "10.0.0.4 backup", "node": 3, "lease_ms": 60_000, "limit": 1,
            "waited_ms": 5000, "wait_left_ms": 55_000, **more}  # fmt: skip


def event(kind: str, token: int, ago_ms: int, **more: object) -> dict:
    nothing = dict.fromkeys(("by", "reason", "held_ms", "renewed_before_ms", "overdue_ms", "waited_ms"))
    return {"event": kind, "index": (NOW - ago_ms) // 10_000, "time_ms": NOW - ago_ms, "ago_ms": ago_ms, "node": 2,
            "token": str(token), "name": "10.0.0.3 deploy", "lease_ms": 30_000, **nothing, **more}  # fmt: skip


class Admin(http.server.BaseHTTPRequestHandler):
    def log_message(self, *unused: object) -> None:
        pass

    def do_GET(self) -> None:
        fake, url = self.server.fake, urllib.parse.urlsplit(self.path)
        query = dict(urllib.parse.parse_qsl(url.query))
        if self.command == "POST":
            query.update(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        fake.requests.append((url.path, query))
        fake.thawed.wait()
        answer = fake.routes.get(url.path, lambda _: NOT_FOUND)(query)
        if answer is not None:
            data = answer[1] if isinstance(answer[1], bytes) else json.dumps(answer[1]).encode()
            self.wfile.write(b"HTTP/1.0 %d X\r\nContent-Length: %d\r\n\r\n%s" % (answer[0], len(data), data))

    do_POST = do_GET


class Client(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        fake, ping = self.server.fake, self.rfile.read(10)
        nonce = str(int.from_bytes(ping[1:9], "big"))
        fake.thawed.wait()
        fake.nonces.add(nonce)
        self.wfile.write(ping)
        self.rfile.read()
        fake.nonces.discard(nonce)


class Port(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, fake: "FakeNode", handler: type) -> None:
        super().__init__(("127.0.0.1", 0), handler)
        self.fake = fake
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *unused: object) -> None:
        """Ignores errors, because clients may disconnect at any time."""


class FakeNode:
    def __init__(self, node: int, role: str) -> None:
        self.as_of = {"index": 4711, "time_ms": NOW, "wall_ms": 0, "node": None if role == "single" else node,
                      "role": role, "ready": True, "not_ready": ""}  # fmt: skip
        self.locks, self.events, self.requests, self.nonces = {}, [], [], set()
        self.seconds = 0  # simulated uptime, incremented by each /v1/activity request
        self.routes = {
            "/v1/locks": self.page, "/v1/lock": self.lock, "/v1/history": self.history, "/v1/activity": self.activity,
            "/v1/ping": lambda query: (200, {"seen": query["nonce"] in self.nonces}), "/v1/lock/release": self.release,
        }  # fmt: skip
        self.thawed = threading.Event()
        self.thawed.set()
        self.ports = [Port(self, Admin), Port(self, Client)]
        self.admin, self.endpoint = ("%s:%d" % port.server_address for port in self.ports)

    def end(self) -> None:
        self.thawed.set()
        for port in self.ports:
            port.shutdown()
            port.server_close()

    def cut_off(self, **more: object) -> None:
        self.as_of.update(ready=False, not_ready="no leader", **more)

    def asked(self, path: str) -> list:
        return [query for asked, query in self.requests if asked == path]

    def totals(self) -> dict:
        return {"as_of": self.as_of, "keys": len(self.locks), "waiters": sum(len(q) for _, q in self.locks.values())}

    def page(self, query: dict) -> tuple:
        locks = [
            {"key": key, "holders": len(holding), "limit": holding[0]["limit"], "waiters": len(queue), "holder": holding[0]}
            for key, (holding, queue) in self.locks.items()
            if key.startswith(query.get("prefix", "")) and (queue or query.get("sort") != "waiters")
        ]
        begin = int(query.get("after", 0))
        end = begin + int(query["limit"])
        return 200, {**self.totals(), "locks": locks[begin:end], "next": str(end) if end < len(locks) else None}

    def lock(self, query: dict) -> tuple:
        holding, queue = self.locks.get(query["key"], ([], []))
        begin = int(query.get("offset", 0))
        part = slice(begin, begin + int(query.get("limit", 50)))
        return 200, {
            "as_of": self.as_of, "key": query["key"], "holders": len(holding), "waiters": len(queue),
            "limit": holding[0]["limit"] if holding else None, "queue": queue[part],
            "holding": [one for one in holding if query.get("token") in (None, one["token"])][part],
        }  # fmt: skip

    def history(self, query: dict) -> tuple:
        events = [one for one in self.events if query.get("token") in (None, one["token"])]
        events = [one for one in events if "lost" not in query or one["event"] in ("expired", "forced", "late_renewal")]
        limit = int(query["limit"])
        return 200, {
            "as_of": self.as_of, "key": query["key"], "enabled": True, "more": len(events) > limit,
            "reach_ms": 600_000, "loss_reach_ms": 3_600_000, "gaps": [], "events": events[:limit],
        }  # fmt: skip

    def activity(self, query: dict) -> tuple:
        self.seconds += 1
        counts = {"counts": [90 * self.seconds, 10 * self.seconds, 0], "sum_us": 0}
        return 200, {
            **self.totals(), "uptime_ms": 1000 * self.seconds, "connections": 64, "leaders": [],
            "counters": {name: (800 - 100 * i) * self.seconds for i, name in enumerate(COUNTERS)},
            "latency": {"bounds_us": [1000, 2500], "wait": counts, "commit": None, "journal": None},
            "hot": {"window_ms": 5000, "exact": True, "keys": [{"key": k, "acquires": 60} for k in self.locks][:10]},
        }  # fmt: skip

    def release(self, query: dict) -> tuple:
        if self.lock(query)[1]["holding"]:
            return 200, {"result": "released"}
        return 409, {"error": "not_held", "message": "no"}


class FakeNodeCase(CliCase):
    serverless = True

    def start_fakes(self, *roles: str) -> list:
        """Starts one fake server per role. The servers share their locks, but each has its own history events."""
        made = [FakeNode(node, role) for node, role in enumerate(roles, 1)]
        for fake in made:
            fake.locks = made[0].locks
            self.addCleanup(fake.end)
        self.environment["LOQUET_ADMIN"] = ",".join(fake.admin for fake in made)
        self.environment["LOQUET_ENDPOINTS"] = ",".join(fake.endpoint for fake in made)
        return made

    def assertText(self, text: str) -> None:
        self.assertNotRegex(text, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")
