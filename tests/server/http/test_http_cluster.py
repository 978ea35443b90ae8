"""The HTTP lock API of a cluster."""
import signal

from tests.server.http.httpcase import HTTP, Clients, acquire, request
from tests.support.clustercase import ClusterCase
from tests.support.lqwait import wait_until


class ThreeNodes(Clients, ClusterCase):
    def prepare(self, node):
        node.extra.append(HTTP)

    def test_any_node_serves_and_a_wait_and_a_watch_survive_the_leader(self):
        leader = self.cluster.wait_for_leader()
        one, other = self.cluster.followers()
        token = self.http(leader).hold("k", value="first")
        self.assertEqual(self.http(one).get("holders", "k").body["holder"]["value"], "first")
        last = self.watching("k", leader).event()
        waiter = self.http(one)
        waiter.send(acquire("k", 60000, value="second"))
        self.await_waiters(1, leader)
        leader.kill()
        self.cluster.wait_for_leader(other_than=leader)
        wait_until("the lock is released", lambda: self.http(other).post("release", key="k", token=token).status in (200, 409))
        self.assertGreater(int(waiter.receive().body["token"]), int(token))
        state = self.watching("k", other, Last_Event_ID=last["id"]).event()["data"]
        self.assertEqual((state["holder"]["value"], state["reset"]), ("second", False))
        self.assertGreater(int(state["revision"]), int(last["data"]["revision"]))

    def test_without_a_quorum_an_outcome_is_unknown_and_then_unavailable(self):
        leader = self.cluster.wait_for_leader()
        c, watcher, renewers = self.http(leader), self.watching("k", leader), {True: self.http(leader), False: self.http(leader)}
        watcher.event()
        for node in self.cluster.followers():
            node.freeze()
            self.addCleanup(node.thaw)
        for shorten, renewer in renewers.items():
            renewer.send(request("POST", "/v1/renew", {"key": "k", "token": "1", "lease_ms": 1000, "shorten": shorten}))
        self.assertEqual((c.acquire("k").error, c.has_ended()), ((504, "unknown"), True))
        for shorten, renewer in renewers.items():
            self.assertIn("may still shorten" if shorten else "safe to send it again", renewer.receive().body["message"])
        self.assertEqual(watcher.event()["data"]["error"], "unavailable")
        c = self.http(leader)
        for response in (c.acquire("other"), c.post("release", key="k", token="1"), c.get("holders", "k")):
            self.assertEqual((response.error, response.body["reason"]), ((503, "unavailable"), "no_leader"))
        self.assertEqual(c.ask(request("GET", "/readyz")).status, 503)
        for node in self.cluster.running():
            node.thaw()
        wait_until("a late grant is released", lambda: c.acquire("k").status == 200, 20)

    def test_a_stopping_node_withdraws_its_waits(self):
        leader, node = self.cluster.wait_for_leader(), self.cluster.followers()[0]
        self.http(leader).hold("k")
        waiter = self.http(node)
        waiter.send(acquire("k", 60000))
        self.await_waiters(1, leader)
        node.send_signal(signal.SIGTERM)
        self.assertEqual(waiter.receive().body["reason"], "stopping")
        self.assertEqual(node.wait(), 0)
        self.await_waiters(0, leader)
