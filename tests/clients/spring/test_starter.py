"""Checks the starter's beans in real applications."""

import http.client
import json

from tests.clients.spring.springcase import TIMEOUT, Instance, Loquet
from tests.support import lqcase
from tests.support.lqports import free_port
from tests.support.lqwait import wait_until


class Boot3(lqcase.LoquetCase):
    boot, starts_server, seconds = 3, False, 300

    def get(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
        self.addCleanup(connection.close)
        connection.request("GET", "/actuator/" + path)
        return json.load(connection.getresponse())

    def health(self):
        return self.get("health")["components"]["loquet"]["status"]

    def test_locks_health_metrics_and_shutdown(self):
        backend, self.port = self.enterContext(Loquet(self.boot)), free_port()
        backend.open()
        app = backend.start(f"--server.port={self.port}", "--spring.lifecycle.timeout-per-shutdown-phase=1s", web=True)
        self.assertTrue(app.runs("registered"))
        app.begin("first", 200)
        self.assertFalse(app.runs("first"))
        self.assertEqual(self.get("metrics/loquet.client.locks")["measurements"][0]["value"], 1)
        with backend.outage(0):
            self.assertEqual(self.health(), "DOWN")
        wait_until("the application is healthy", lambda: self.health() == "UP", TIMEOUT)
        app.stop()
        with lqcase.lqwire.Connection(backend.cluster.wait_for_leader().client) as observer:
            self.assertEqual(observer.acquire(b"shedlock/first", self.owner()).op, "A")

    def test_a_bad_setting_is_reported_without_a_stack_trace(self):
        app = Instance(self.enterContext(Loquet(self.boot)), "--loquet.endpoints=127.0.0.1:0", "--spring.main.web-application-type=none")
        self.assertEqual(app.process.wait(TIMEOUT), 1)
        self.assertIn("Description:\n\nInvalid loquet.endpoints: ", app.log.read_text())
        self.assertNotIn("\tat ", app.log.read_text())


class Boot4(Boot3):
    boot = 4
