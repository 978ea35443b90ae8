"""server/admin/openapi.yaml describes every route of the admin API, and exactly the fields that real servers send."""

import re
import unittest

import yaml

from tests.server.integration.admin_openapi import API, OPERATIONS, ask, validate
from tests.server.security.securecase import SecureCase
from tests.support import lqadmin, lqpki, lqruns, lqwire
from tests.support.lqcluster import NO_CREATE_DELAY
from tests.support.lqprograms import ROOT
from tests.support.lqwait import wait_until

PERMISSIONS = {
    "OPEN": "none", "BACKUP": "`backup`, or `admin` on `*`", "SEE_ANY_KEY": "`see` on any key",
    **{f"{right.upper()}_{scope}": f"`{right}` on {text}" for right in ("see", "admin")
       for scope, text in (("KEY", "the key"), ("PREFIX", "the prefix"), ("ALL", "`*`"))},
}
GPUS = [b"gpu0", b"gpu1"]


def values_in(node):
    children = node.values() if isinstance(node, dict) else node if isinstance(node, list) else ()
    return [node, *(value for child in children for value in values_in(child))]


class Description(unittest.TestCase):
    maxDiff = None

    def test_it_has_the_servers_routes(self):
        table = re.search(r"routes\[\] = \{(.*?)\n\};", (ROOT / "server/admin/lq_admin_route.c").read_text(), re.S)[1]
        routes = re.findall(r'\{"(\w+)",\s+"(\S+)",\s+\w+,\s+(\w+),\s+LQ_ACCESS_(\w+)\}', table)
        self.assertEqual(len(routes), table.count("{"))
        self.assertEqual(
            {route: (each["x-permission"], each["tags"][0] in ("Backups", "Cluster")) for route, each in OPERATIONS.items()},
            {(method, path.replace("#", "{node}")): (PERMISSIONS[access], where == "CLUSTER") for method, path, where, access in routes})

    def test_no_unquoted_comma_has_split_a_description(self):
        self.assertNotIn(None, values_in(API))

    def test_a_client_can_be_generated(self):
        events = list(yaml.parse((ROOT / "server/admin/openapi.yaml").read_text(encoding="utf-8")))
        collections = {event.anchor for event in events if isinstance(event, yaml.CollectionStartEvent)}
        self.assertLessEqual(sum(isinstance(event, yaml.AliasEvent) and event.anchor in collections for event in events), 50)
        self.assertEqual([path for (method, path), each in OPERATIONS.items() if method == "POST" and "requestBody" not in each], [])

    def test_a_generated_client_loses_no_data(self):
        """The file's first lines say what a generated client would do otherwise."""
        nodes = [each for each in values_in(API) if isinstance(each, dict)]
        self.assertEqual([each for each in nodes if "integer" in each.get("type", ()) and each.get("format") != "int64"], [])
        self.assertEqual([each for each in nodes if any("schema" not in body for body in each.get("content", {}).values())], [])
        self.assertEqual([each["summary"] for each in nodes if "requestBody" in each and not each["requestBody"].get("required")], [])
        status = OPERATIONS["GET", "/v1/status"]["responses"]["200"]["content"]["application/json"]["schema"]
        self.assertEqual(status["anyOf"][0], {"$ref": "#/components/schemas/NodeStatus"})

    def test_a_wrong_field_is_noticed(self):
        for body in ({}, {"seen": 1}, {"seen": True, "new": 1}):
            with self.assertRaises(AssertionError):
                validate(body, OPERATIONS["GET", "/v1/ping"]["responses"]["200"])


class Responses(SecureCase):
    def get(self, server, route, **parameters):
        status, body = ask(server, "GET", f"/v1/{route}", **parameters)
        self.assertEqual(status, 200, body)
        return body

    def post(self, server, route, expected, body=None, **parameters):
        status, answer = ask(server, "POST", f"/v1/{route}", body, **parameters)
        self.assertEqual(answer.get("result", answer.get("error")), expected, (status, answer))
        return answer

    def check_locks(self, server, client):
        token = str(client.acquire_with(b"job", 1, b"text").token)
        client.send(lqwire.value_frame(b"job", 2, b"\xff", wait_ms=60000))
        client.take(b"gpus", 3, b"3" * 16, GPUS)
        self.post(server, "lock/reserve", "reserved", {"item": "gpu1", "reason": "fan", "by": "ann", "pool": ["gpu0", "gpu1"]}, key="gpus")
        self.assertTrue(self.post(server, "lock/reserve", "reserved", {"reason": "all"}, key="gpus")["holding"])
        self.post(server, "lock/reserve", "no_item", {"item": "gpu9", "reason": "fan"}, key="gpus")
        self.post(server, "lock/reserve", "reserved", {"reason": "freeze"}, key="deploy")
        client.send(lqwire.share_frame(b"deploy", 4, wait_ms=60000))
        wait_until("both wait", lambda: self.get(server, "activity")["waiters"] == 2)

        self.assertTrue(self.get(server, "locks", sort="age", waiting="true")["unheld"])
        after = self.get(server, "locks", limit=1)["next"]
        self.assertTrue(self.get(server, "locks", after=after, prefix="", holder="127.0.0.1")["locks"])
        self.assertTrue(self.get(server, "lock", key="job", token=token, limit=250, offset=0)["queue"])
        self.assertTrue(self.get(server, "lock", key="gpus")["pool"])
        self.assertEqual(len(self.get(server, "pool", key="gpus", limit=2, offset=0)["slots"]), 2)
        self.assertEqual(self.get(server, "reservations", prefix="", limit=9, offset=0)["total"], 3)
        with lqruns.Host(server.address, tls=server.tls) as host:
            host.run("done")
            host.run("lost", None)
        self.assertEqual(len(self.get(server, "runs", prefix="", after="a", limit=2)["runs"]), 2)
        self.assertEqual(self.get(server, "runs", sort="attention", offset=1)["attention"], 1)
        self.post(server, "lock/unreserve", "changed", {"expected": {}}, key="deploy")
        self.post(server, "lock/reserve", "changed", {"reason": "new", "expected": {"reason": "old", "by": "ann", "at_ms": 1}}, key="free")
        self.assertTrue(self.get(server, "lock", key="done")["run"])
        self.get(server, "ping", nonce=1)
        self.get(server, "status")

        self.post(server, "lock/release", "released", {"token": token, "reason": "hangs", "by": "ann"}, key="job")
        self.post(server, "lock/release", "not_held", {"token": token}, key="job")
        client.send(lqwire.renew_frame(b"job", int(token)))
        wait_until("two losses", lambda: len(self.get(server, "history", key="job", token=token, lost="true", limit=9)["events"]) == 2)
        self.post(server, "lock/unreserve", "unreserved", {"item": "gpu1", "by": "ann"}, key="gpus")
        preview = self.get(server, "grants", prefix="g", holder="127.0.0.1")
        self.assertTrue(preview["locks"])
        scope = {"up_to": preview["up_to"], "table_id": preview["table_id"], "after": "0-0"}
        self.get(server, "grants", **scope)
        self.post(server, "grants/release", "other_table", all="true", **scope | {"table_id": "0"})
        self.post(server, "grants/release", "released", {"reason": "all", "by": "ann"}, all="true", **scope)
        for key in ("job", "gpus"):
            self.assertGreater(len(self.get(server, "history", key=key)["events"]), 3)
        for path in ("/", "/livez", "/readyz", "/metrics"):
            self.assertEqual(ask(server, "GET", path)[0], 200)
        self.assertEqual(ask(server, "GET", "/v1/lock")[0], 400)

    def test_a_standalone_server(self):
        server = self.enterContext(lqadmin.Single("--http=127.0.0.1:0", "--lock-quota=9", "--connection-quota=9"))
        self.check_locks(server, self.to(server, None))
        self.post(server, "cluster/raise", "single")

    def test_a_cluster_with_tls(self):
        cluster = self.cluster(flags=[*self.flags, "--election-ms=1500"])
        cluster[3].options.append("--max-waiters=999")
        leader, follower = cluster.start().wait_for_leader(), cluster.followers()[0]
        self.check_locks(follower, self.to(follower, self.ca.client("worker", valid=(-300 * lqpki.DAY, lqpki.DAY))))
        status = self.get(follower, "status")
        self.assertTrue(status["drift"] and status["warnings"] and status["security"]["expiring_clients"], status)
        self.assertEqual(len(self.get(leader, "members")["members"]), 3)

        for route in ("revocations", "revocations/lift"):
            wait_until("it is done", lambda: ask(leader, "POST", f"/v1/{route}", {"subject": "ann", "reason": "left"})[0] == 200)
            self.assertEqual(len(self.get(leader, "revocations")["revocations"]), route == "revocations")
        for route in ("snapshot/failed", "snapshot/saved", "cluster/raise"):
            self.post(leader, route, "done")
        self.post(leader, "cluster/end-quarantine", "done", {"force": True})
        self.post(follower, "leader/transfer", "not_leader", {"node": follower.id})
        member = {"node": 4, "address": cluster.add_node(4).peer_text}
        self.post(follower, "members", "not_leader", member)
        for verb, body in (("promote", None), ("demote", None), ("replace", member), ("update", {"address": member["address"]})):
            self.post(leader, "members/{node}/" + verb, "invalid", body, node=9)
        follower.tls = self.ca.client("nobody").context()
        self.assertEqual(ask(follower, "GET", "/v1/snapshot", index=1, counts="when_saved")[0], 403)

    def test_a_node_before_init(self):
        cluster = self.cluster()
        node = cluster[1].configure("--initial-cluster=" + ",".join(f"{n}={cluster[n].peer_text}" for n in (1, 2, 3)), NO_CREATE_DELAY)
        self.assertTrue(self.get(node.start(), "status")["creation"])
        self.assertEqual([ask(node, "GET", path)[0] for path in ("/readyz", "/v1/snapshot")], [503, 503])
        self.post(node, "lock/release", "unavailable", {"token": "1"}, key="job")
        self.post(node, "cluster/init", "done", {"cluster_id": "1" * 16, "quarantine_ms": 0})
        self.assertTrue(self.get(node, "status")["forming"])
        self.post(node, "cluster/init", "exists", {"cluster_id": "2" * 16})
        self.post(node, "cluster/join", "invalid", {"cluster_id": "2" * 16})
        self.post(node, "cluster/rejoin", "invalid", {"cluster_id": "2" * 16, "node": 1, "replaces": 2})
