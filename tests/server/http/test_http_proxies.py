"""Waiting, disconnecting and watching behind each proxy with its file in deploy/proxies, and with nginx's defaults."""
from tests.server.http.httpcase import acquire, bearer, query, request
from tests.server.http.proxycase import NGINX_DEFAULTS, HaproxyCase, NginxCase, TraefikCase
from tests.support import lqwire
from tests.support.lqwait import wait_until


class Proxied:
    def check_fifo(self):
        token, waiters = self.http().hold("fifo"), []
        for n in range(6):
            waiters.append(self.binary(self.nodes[1 + n // 2]) if n % 2 else self.http())
            waiters[-1].send(lqwire.share_frame(b"fifo", 1, wait_ms=50000) if n % 2 else acquire("fifo", 50000, bearer("worker")))
            self.await_waiters(n + 1)
        for n, waiter in enumerate(waiters):
            self.assertEqual(self.http().post("release", key="fifo", token=str(token)).status, 200)
            token = waiter.receive().token if n % 2 else waiter.receive().body["token"]
        self.assertEqual(self.http().acquire("fifo", wait_ms=50).error, (409, "held"))

    def check_disconnects(self):
        c = self.http()
        token = c.hold("gone")
        for how in ("close", "reset") * 3:  # each on every node
            waiter = self.http()
            waiter.send(acquire("gone", 50000, waiter.headers))
            self.await_waiters(1)
            getattr(waiter, how)()
            self.await_waiters(0)
        self.assertEqual(c.post("release", key="gone", token=token).status, 200)
        self.assertEqual(c.get("holders", "gone").body["holders"], 0)

    def check_events(self):
        c, watcher = self.http(), self.http()
        self.assertEqual(watcher.get("watch", "seen").headers["Content-Type"], "text/event-stream")
        self.assertIsNone(watcher.event()["data"]["holder"])
        for value in "abc":  # a buffered event would never arrive
            token = c.hold("seen", value=value)
            self.assertEqual(watcher.event()["data"]["holder"]["value"], value)
            c.post("release", key="seen", token=token)
            self.assertIsNone(watcher.event()["data"]["holder"])
        watcher.close()
        wait_until("the watch has ended", lambda: self.total("watches") == 0)

    def check_killed_node(self):
        """The waits on the killed node must fail. A resent one would keep waiting."""
        c = self.http()
        tokens = {f"k{n}": c.hold(f"k{n}", lease_ms=600000) for n in range(6)}
        waiters = {key: self.http() for key in tokens}
        for n, (key, waiter) in enumerate(waiters.items()):
            waiter.send(acquire(key, 50000, waiter.headers))
            self.await_waiters(n + 1)
        nodes = [self.server.see("lock", key=key)["queue"][0]["node"] for key in waiters]
        self.assertEqual(set(nodes), {1, 2, 3})
        killed = self.random.choice(nodes)
        self.nodes[killed].kill()
        for key, token in tokens.items():
            self.assertIn(self.when_available(lambda c: c.post("release", key=key, token=token)).status, (200, 409))
        responses = [waiter.receive() for waiter in waiters.values()]
        self.assertEqual([response.status for response in responses], [502 if node == killed else 200 for node in nodes])
        self.assertEqual([response.body for response in responses if response.status == 502], [{}] * nodes.count(killed))
        self.assertEqual([self.http().acquire(f"after{n}").status for n in range(3)], [200] * 3)

    def check_identities(self):
        c = self.http()
        for headers, status in ((bearer("worker"), 200), (bearer("viewer"), 403), ({}, 401), (bearer("other"), 401)) * 3:
            self.assertEqual(c.ask(acquire("shared", headers=headers, limit=3)).status, status, headers)
        self.assertEqual(c.ask(request("GET", query("watch", "k"), Accept="text/event-stream")).status, 401)

    def test_waits_and_watches(self):
        if self.tls:
            self.check_identities()
        self.check_fifo()
        self.check_disconnects()
        self.check_events()
        self.check_killed_node()


class Haproxy(Proxied, HaproxyCase):
    pass


class Traefik(Proxied, TraefikCase):
    pass


class Nginx(Proxied, NginxCase):
    def test_one_upstream_connection_carries_several_identities(self):
        c = self.http()
        for n, (headers, status) in enumerate(((bearer("worker"), 200), (bearer("viewer"), 403), ({}, 401), (bearer("other"), 401)) * 3):
            self.assertEqual(c.ask(acquire(f"k{n}", headers=headers)).status, status, headers)
        for node in self.nodes.running():
            status = node.status()["http"]
            self.assertEqual(status["connections"], 1)
            self.assertEqual({code: n for code, n in status["responses"].items() if n}, {"ok": 1, "denied": 1, "unauthenticated": 2})


class NginxDefaults(Proxied, NginxCase):
    site = NGINX_DEFAULTS


class Idle(NginxCase):
    site = NGINX_DEFAULTS

    def test_a_silent_watch_has_heartbeats_and_a_wait_outlasts_them(self):
        c, waiter, watcher = self.http(), self.http(), self.http()
        token = c.hold("k", lease_ms=600000)
        waiter.send(acquire("k", 50000, value="next"))
        watcher.get("watch", "k")
        watcher.event()
        watcher.socket.settimeout(50)  # nginx would close after 60 s
        self.assertEqual(watcher.chunk(), b": heartbeat\n")
        c.post("release", key="k", token=token)
        self.assertEqual((waiter.receive().status, watcher.event()["data"]["holder"]["value"]), (200, "next"))


class UnknownHost(NginxCase):
    site, options = NGINX_DEFAULTS, ()

    def test_the_error_says_what_to_configure(self):
        response = self.http().ask(request("GET", query("holders", "k")))
        self.assertEqual(response.error, (403, "host"))
        self.assertRegex(response.body["message"], "'loquet'.*--http-hosts")
