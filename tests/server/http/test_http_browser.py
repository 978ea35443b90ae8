"""Chromium's EventSource follows a key through each proxy while nodes fail."""

from tests.server.http.httpcase import bearer
from tests.server.http.proxycase import HaproxyCase, NginxCase, TraefikCase
from tests.server.page.pagecase import start_browser
from tests.support.lqwait import wait_until

WATCH = """
window.states = [];
window.failures = 0;
window.source = new EventSource("/v1/watch?key=k");
source.onmessage = (event) => states.push(JSON.parse(event.data));
source.onerror = () => failures++;
"""


class EventSource:
    def setUp(self):
        super().setUp()
        self.browser = start_browser(str(self.folder))
        self.addCleanup(self.browser.quit)
        self.browser.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        self.browser.execute_cdp_cmd("Network.enable", {})
        self.browser.execute_cdp_cmd("Network.setExtraHTTPHeaders", {"headers": bearer("viewer")})
        self.browser.get("https://%s:%d/readyz" % self.address)

    def read(self, expression):
        self.assertFalse(self.browser.execute_script("return source.readyState === EventSource.CLOSED"), "EventSource gave up")
        return self.browser.execute_script(f"return {expression}")

    def add_holder(self):
        """An acquire with an unknown outcome may add a holder too, so the count is read afterward."""
        self.assertEqual(self.when_available(lambda c: c.acquire("k", limit=1000, lease_ms=600000)).status, 200)
        holders = self.when_available(lambda c: c.get("holders", "k")).body["holders"]
        wait_until(f"the browser sees {holders} holders", lambda: self.read("states.at(-1)?.holders ?? 0") >= holders)

    def await_leaderless(self, node):
        wait_until("the node fails a health check", lambda: node.status()["http"]["responses"]["unavailable"])

    def test_it_resumes_and_never_goes_backwards(self):
        self.browser.execute_script(WATCH)
        self.add_holder()
        serving, = (node for node in self.nodes.running() if node.status()["http"]["watches"])
        serving.kill()
        self.add_holder()

        failures = self.read("failures")
        self.assertGreater(failures, 0)
        for node in self.nodes.running():
            node.kill()
        wait_until("the proxy has no node for a reconnect", lambda: self.read("failures") >= failures + 3)
        serving.start()
        self.await_leaderless(serving)
        for node in self.nodes.nodes.values():
            if node is not serving:
                node.start()
        self.add_holder()

        states = self.read("states")
        revisions, holders = [int(state["revision"]) for state in states], [state["holders"] for state in states]
        self.assertEqual((revisions, holders), (sorted(set(revisions)), sorted(holders)))
        self.assertEqual({(state["instance"], state["reset"]) for state in states}, {(states[0]["instance"], False)})


class Nginx(EventSource, NginxCase):
    def await_leaderless(self, node):
        """nginx has no health checks, so it passes the watch on."""
        wait_until("a node without a leader ends the watch", lambda: node.status()["http"]["responses"]["ok"])


class Haproxy(EventSource, HaproxyCase):
    pass


class Traefik(EventSource, TraefikCase):
    pass
