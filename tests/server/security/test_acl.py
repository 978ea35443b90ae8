"""Tests every combination of ACL permission and request."""
import re

from tests.server.security.securecase import DENIED, SecureCase
from tests.support import lqwire
from tests.support.lqprograms import ROOT
from tests.support.lqwait import wait_until

RANKS = {"see": 1, "lock": 2, "admin": 3}
RULES = "".join(f"{right} {right}-all *\n{right} {right}-jobs jobs/*\n{right} {right}-one jobs/a\n" for right in RANKS) + "admin ops *\n"
NAMES = [f"{right}-{scope}" for right in RANKS for scope in ("all", "jobs", "one")] + ["no-body"]
COVERED_BY = {"jobs/a": ("all", "jobs", "one"), "jobs/ab": ("all", "jobs"), "jobs": ("all",), "jobs/*": ("all", "jobs"),
              "jobs/a*": ("all", "jobs"), "*": ("all",), "any": ("all", "jobs", "one")}
KEYS = ("jobs/a", "jobs/ab", "jobs")

ROUTES = [("GET", path, "see", "any") for path in ("/", "/v1/status", "/metrics", "/v1/activity", "/v1/ping?nonce=1", "/v1/members")]
ROUTES += [("GET", f"/v1/{route}?prefix={prefix[:-1]}", "see", prefix) for prefix in ("*", "jobs/*", "jobs/a*")
           for route in ("locks", "reservations", "runs")]
ROUTES += [("GET", f"/v1/{route}?key={key}", "see", key) for route in ("lock", "pool", "history") for key in KEYS]
ROUTES += [("POST", f"/v1/lock/{verb}?key={key}", "admin", key) for verb in ("release", "reserve", "unreserve") for key in KEYS]
ROUTES += [(method, f"/v1/{path}?prefix={prefix[:-1]}", right, prefix) for prefix in ("*", "jobs/*", "jobs/a*")
           for method, path, right in (("GET", "grants", "see"), ("POST", "grants/release", "admin"))]
ROUTES += [("POST", f"/v1/members/9/{verb}", "admin", "*") for verb in ("promote", "demote", "replace", "update", "remove")]
ROUTES += [("POST", path, "admin", "*") for path in ("/v1/members", "/v1/leader/transfer", "/v1/cluster/raise")]
ROUTES += [("POST", "/v1/cluster/" + action, "admin", "*") for action in ("init", "join", "rejoin", "end-quarantine")]
ROUTES += [("POST", "/v1/snapshot/" + result, "admin", "*") for result in ("saved", "failed")]
ROUTES += [("GET", "/v1/revocations", "see", "*"), *(("POST", "/v1/revocations" + end, "admin", "*") for end in ("", "/lift"))]
ROUTES += [("DELETE", "/v1/members/9", "admin", "*"), ("HEAD", "/v1/snapshot", "admin", "*")]


def may(name, right, what):
    has, scope = name.split("-")
    return RANKS.get(has, 0) >= RANKS[right] and scope in COVERED_BY[what]


class Frames(SecureCase):
    def try_all(self, server):
        """Sends every request as every client. The key is held and its token is known, so only the ACL can cause a denial."""
        holder, denied = self.to(server, self.ops), {"see": 0, "lock": 0, "admin": 0}
        for name in NAMES:
            c = self.probed(server, self.ca.client(name))
            for text in KEYS:
                key = text.encode()
                token = self.grant(holder, key, wait=10)
                for frame, number, right, good in (
                    (lqwire.watch_frame(key, 6, lqwire.WATCH_ONCE), 6, "see", "O"),
                    (lqwire.look_frame(key), 0, "see", "W"), (lqwire.acquire_frame(key, 7), 7, "lock", "T"),
                    (lqwire.share_frame(key, 8), 8, "lock", "T"), (lqwire.renew_frame(key, token), token, "lock", "K"),
                    (lqwire.prolong_frame(key, token), token, "lock", "K"), (lqwire.value_frame(key, 9, b"v"), 9, "lock", "T"),
                    (b"X" + lqwire.prolong_frame(key, token, 600000)[1:], token, "lock", "K"),
                    (lqwire.release_frame(key, token), token, "lock", "R"),
                ):
                    c.send(lqwire.cancel_frame(key, 1) + lqwire.name_frame(b"ops") + frame)
                    answer = c.match(lambda a: a.op != "I")
                    if may(name, right, text):
                        self.assertEqual(answer.op, good, (name, frame))
                    else:
                        self.assertEqual(answer, lqwire.not_done(chr(frame[0]), lqwire.REASON_NO_RIGHT, number, key), name)
                        denied[right] += 1
                (self.assertNotHeld if may(name, "lock", text) else self.assertReleased)(holder, key, token)
        server.logged(DENIED, name="see-all", right="lock", key="jobs/a", address="127.0.0.1")
        samples = server.samples()
        self.assertEqual({right: samples[f'loquet_denied_requests_total{{right="{right}"}}'] for right in RANKS}, denied)
        self.assertEqual(samples["loquet_busy_total"], 0)

    def test_on_a_standalone_server(self):
        self.write(rights=RULES)
        self.try_all(self.single())

    def test_at_the_leader_and_relayed_by_a_follower(self):
        self.write(rights=RULES)
        cluster = self.cluster().start()
        for node in cluster.nodes.values():
            self.try_all(node)

    def test_a_client_without_support_for_failed_frames(self):
        self.write(rights="admin ops *\nlock worker mine\n")
        server = self.single()
        holder, c = self.to(server, self.ops), self.to(server, self.worker)
        token, mine = self.grant(holder, b"k"), self.grant(c, b"mine")
        c.send(lqwire.acquire_frame(b"free", 1) + lqwire.renew_frame(b"mine", mine) + lqwire.release_frame(b"k", token)
               + lqwire.release_frame(b"mine", mine))
        self.assertErrorEnd(c, lqwire.ERROR_NO_RIGHT, before=[lqwire.busy(b"free", 1), lqwire.renewed(b"mine", mine)])
        self.assertReleased(holder, b"k", token)
        self.assertReleased(holder, b"mine", mine)


class Routes(SecureCase):
    def test_the_table_has_every_route(self):
        served = set(re.findall(r'\{"([A-Z]+)", "(/[^"]*)"', (ROOT / "server/admin/lq_admin_route.c").read_text()))
        tried = {(method.replace("HEAD", "GET"), path.split("?")[0].replace("9", "#")) for method, path, _, _ in ROUTES}
        self.assertEqual(served, tried | {("GET", "/livez"), ("GET", "/readyz")})

    def test_every_route_at_a_follower(self):
        self.write(rights=RULES)
        node = self.cluster().start().followers()[0]
        for name, files in [(name, self.ca.client(name)) for name in NAMES] + [("no-certificate", self.ca.wrong("none")), ("no-tls", None)]:
            ask = self.asker(node, files)
            for method, path, right, what in ROUTES:
                status, body = ask(method, path, {"token": "1"} if method == "POST" else None)
                self.assertIn(status, (200, 400, 409) if may(name, right, what) else (403,), (name, path, body))
                if status == 403 and body and name in NAMES:
                    self.assertIn(f"{name} lacks the right '{right}' on " + ("any" if what == "any" else f"'{what}'"), body["message"])
            self.assertEqual(ask("GET", "/livez"), (200, "ok\n"))
            wait_until("it is ready", lambda: ask("GET", "/readyz")[0] == 200)

    def test_the_backup_permission_adds_only_backups_to_see(self):
        self.write(rights=RULES + "backup archive *\n")
        ask = self.asker(self.cluster().start().followers()[0], self.ca.client("archive"))
        for method, path, right, _ in ROUTES:
            status = ask(method, path, {"token": "1"} if method == "POST" else None)[0]
            self.assertEqual(status == 403, right != "see" and not path.startswith("/v1/snapshot"), path)

    def test_unauthorized_keys_are_hidden(self):
        self.write(rights=RULES)
        server, viewer = self.single(), self.ca.client("see-jobs")
        for key in (b"jobs/a", b"secret"):
            self.grant(self.to(server, self.ops), key)
        wait_until("it is a hot key", lambda: "secret" in str(server.see("activity")))
        self.assertEqual([hot["key"] for hot in self.ask(server, viewer, "GET", "/v1/activity")[1]["hot"]["keys"]], ["jobs/a"])
        for path in ("lock?key=jobs/a&key=secret", "lock?key=secret&key=jobs/a", "locks?prefix=jobs/&prefix=", "locks?key=jobs/a",
                     "locks?prefix=jobs/&sort=waiters", "lock?key=jobs/a&key%00=secret", "status"):
            self.assertNotIn("'key': 'secret'", str(self.ask(server, viewer, "GET", "/v1/" + path)), path)


class Names(SecureCase):
    def test_which_names_count_and_which_is_shown(self):
        self.write(rights="admin ops *\nlock spiffe://example/jobs/* *\nlock b.example *\nlock Night,%20Shift *\nlock Zoë *\n")
        server = self.single()
        for common, others, shown in (
            ("x", ("spiffe://example/jobs/1",), "spiffe://example/jobs/1"), ("x", ("a.example", "b.example"), "a.example"),
            ("ops", ("10.0.0.1",), "ops"), ("Night, Shift", (), "Night,%20Shift"), ("Zoë", (), "Zoë"),
            ("ops", ("a.example",), None), ("x ops", (), None), ("ops\0x", (), None), ("o\\ps", (), None), ("*", (), None),
        ):
            with self.subTest(common=common, others=others):
                c, key = self.probed(server, self.ca.client(common, names=others)), self.key()
                c.send(lqwire.name_frame(b"says so") + lqwire.acquire_frame(key, 1))
                answer = c.receive()
                self.assertEqual(answer.op, "A" if shown else "F")
                if shown:
                    self.assertEqual(server.see("lock", key=key)["holding"][0]["name"], shown + " says so")
                    self.assertEqual(server.force(key, answer.token), (200, "released"))
                    server.logged("a lock was released by force", key=key.decode(), by="ops")
