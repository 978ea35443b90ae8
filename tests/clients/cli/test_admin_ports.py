"""Tests which admin ports the commands choose. Proxies put real servers at the default ports of made-up machines."""

import contextlib
import itertools
import json
import pathlib
import shutil
import socket
import threading
from typing import NamedTuple

from tests.clients.cli.clicase import CliCase
from tests.support import lqadmin, lqcluster, lqnamespaces, lqpki
from tests.support.lqproxy import Proxy

HOSTS = {"here": "127.0.0.1", "a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4", "lb": "127.0.0.5"}
OTHER_SERVER, UNAVAILABLE, DENIED = 78, 69, 79


class Row(NamedTuple):
    """`client` and `admin` say who is at ports 7311 and 7313: n1 to n3 are the cluster, x1 is in another, and the rest are alone.

    `endpoints` goes into the environment and `configured` into the file. `chosen` is a list of hosts, or an exit code.
    """

    name: str
    endpoints: str
    client: dict
    admin: dict
    chosen: object
    configured: str = ""
    is_unchecked: bool = False
    status: int = 0


NODES = {"a": "n1", "b": "n2", "c": "n3"}
ROWS = [
    # Shown to belong to the endpoints.
    Row("the endpoints' hosts", "a,b,c", NODES, {**NODES, "here": "memory"}, "a,b,c"),
    Row("a node that is down is reported", "a,b", {"a": "n1"}, {"a": "n1", "here": "n1"}, "a,b", status=77),
    Row("a closed client port", "a,b,c", {"b": "n2", "c": "n3"}, NODES, "a,b,c"),
    Row("admin ports on loopback", "a,b,c", NODES, {"a": "n1", "here": "n2"}, "a,here"),
    Row("another server is left out", "a,b,c", {**NODES, "c": "silent"}, {**NODES, "a": "memory"}, "b,c"),
    Row("a balancer picks this node", "lb", {"lb": "n1"}, {"here": "n1"}, "here"),
    Row("a balancer picks another node", "lb", {"lb": "n2"}, {"here": "n1"}, "here"),
    Row("one of two balancers is down", "c,lb", {"lb": "n2"}, {"here": "n1"}, "here"),
    Row("a balancer for both ports", "lb", {"lb": "n2"}, {"lb": "n3", "here": "x1"}, "lb"),
    Row("a balancer and a configured node", "lb", {"lb": "n2"}, NODES, "a", configured="a"),
    # Shown to be another.
    Row("another cluster here", "lb", {"lb": "n1"}, {"here": "x1"}, UNAVAILABLE),
    Row("an in-memory server here", "lb", {"lb": "n1"}, {"here": "memory"}, UNAVAILABLE),
    Row("a durable server on the endpoint's host", "a", {"a": "n1"}, {"a": "durable"}, OTHER_SERVER),
    Row("the endpoint is standalone", "here", {"here": "memory"}, {"here": "n1"}, OTHER_SERVER),
    Row("another cluster is configured", "lb", {"lb": "n1"}, {"a": "x1"}, OTHER_SERVER, configured="a"),
    Row("another cluster among the configured", "lb", {"lb": "n1"}, {"a": "x1", "b": "n2"}, "a,b", configured="a,b", status=77),
    Row("the original of a clone here", "a", {"a": "clone"}, {"here": "durable"}, UNAVAILABLE),
    Row("the original of a clone is configured", "a", {"a": "clone"}, {"b": "durable"}, OTHER_SERVER, configured="b"),
    Row("the original of a clone at a dead endpoint", "a:9311,b", {"b": "clone"}, {"a": "durable"}, OTHER_SERVER),
    # Undecided.
    Row("configured", "lb", {}, NODES, "a,b", configured="a,b", is_unchecked=True),
    Row("the host of a full server", "a", {"a": "silent"}, {"a": "n1", "here": "x1"}, "a", is_unchecked=True),
    Row("a member here", "lb", {}, {"here": "n1"}, "here", is_unchecked=True),
    Row("the host of an unusual port", "a:9311", {}, {"a": "n1"}, UNAVAILABLE),
    Row("only a durable server here", "lb", {}, {"here": "durable"}, UNAVAILABLE),
    Row("only an in-memory server here", "lb", {}, {"here": "memory"}, UNAVAILABLE),
]


def addresses(hosts):
    return ",".join(HOSTS[host] + colon + port for host, colon, port in (one.partition(":") for one in hosts.split(",")))


@lqnamespaces.inside
class AdminPorts(CliCase):
    serverless = True

    def start_servers(self):
        """They accept both plaintext and TLS."""
        self.ca = lqpki.Authority(self.folder)
        options = [*self.ca.node(hosts=list(HOSTS.values())).flags(), "--plain"]
        ours, other = (self.enterContext(lqcluster.Cluster(n, [*options, "--election-ms=1000"])) for n in (3, 2))
        durable = self.enterContext(lqcluster.Node(1, self.folder + "/durable", options).configure_durable()).wait_ready()
        memory = self.enterContext(lqadmin.Single(*options))
        nodes = {"n1": ours[1], "n2": ours[2], "n3": ours[3], "x1": other[1], "durable": durable}
        nodes["clone"] = self.start_clone(durable)
        self.cluster_id = ours[1].status()["cluster_id"]
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.ports = {name: {7311: node.client, 7313: node.admin} for name, node in nodes.items()}
        self.ports |= {"memory": {7311: memory.address, 7313: memory.admin}, "silent": {7311: silent.getsockname()}}

    def start_clone(self, original):
        clone = lqcluster.Node(1, self.folder + "/clone", original.extra)
        original.stop()
        shutil.copytree(original.data_dir, clone.data_dir)
        original.start().wait_ready()
        return self.enterContext(clone.configure_durable()).wait_ready()

    @contextlib.contextmanager
    def set_up(self, endpoints, client, admin, configured=""):
        with contextlib.ExitStack() as proxies:
            for port, servers in (7311, client), (7313, admin):
                for host, name in servers.items():
                    proxies.enter_context(Proxy(self.ports[name][port], (HOSTS[host], port)))
            file = pathlib.Path(self.folder, "loquet.conf")
            file.write_text(f'admin = "{addresses(configured)}";' if configured else "")
            self.environment.update(LOQUET_CONFIG=str(file), LOQUET_ADMIN="", LOQUET_ENDPOINTS=addresses(endpoints))
            yield

    def test_choice(self):
        self.start_servers()
        for check in (self.check_clone_in_list, self.check_clone_of_cluster, self.check_two_addresses, self.check_preference,
                      self.check_rejected_certificate):
            with self.subTest(check.__name__):
                check()
        for tls, row in itertools.product(({}, self.ca.client().environment()), ROWS):
            self.environment.update(tls)
            with self.subTest(row.name, tls=bool(tls)), self.set_up(row.endpoints, row.client, row.admin, row.configured):
                self.check_status(row)
                if "silent" not in row.client.values():  # each command would wait for it
                    self.check_other_commands(row)
                    self.check_warning(row)

    def check_clone_in_list(self):
        with self.set_up("b", {"b": "clone"}, {"a": "durable", "b": "clone"}, "a,b"):
            for words in ("locks",), ("snapshot", "save", self.folder + "/backup"):
                self.assertEqual(json.loads(self.loquet(*words, "--json")[1])["admin"], addresses("b:7313"))
            self.assertIn("may be another cluster", self.loquet("member", "promote", 1)[2])

    def check_clone_of_cluster(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.ports["copy"] = {7311: listener.getsockname()}

        def answer():
            """Echoes the nonce itself, and asks a node only for the instance ID."""
            with listener.accept()[0] as client, socket.create_connection(self.ports["n1"][7311]) as node:
                pings = client.recv(30, socket.MSG_WAITALL)
                node.sendall(pings[10:20])
                client.sendall(pings[:10] + node.recv(10, socket.MSG_WAITALL))
                client.recv(1)

        for configured, code in ("a,b,c", OTHER_SERVER), ("a,b", 0):
            threading.Thread(target=answer, daemon=True).start()
            with self.set_up("lb", {"lb": "copy"}, NODES, configured):
                self.assertEqual(self.loquet("locks")[0], code)

    def check_two_addresses(self):
        """A single server that answers at another of its addresses is no clone."""
        with self.set_up("a,b", {"b": "durable"}, {"a": "durable"}):
            self.assertEqual(self.ask("locks")["admin"], addresses("a:7313"))

    def check_preference(self):
        """The nodes that missed the ping could be of a copy of the whole cluster."""
        for host, node in NODES.items():
            with self.set_up("lb", {"lb": node}, NODES, "a,b,c"):
                self.assertEqual(self.ask("locks")["admin"], addresses(host + ":7313"))

    def check_rejected_certificate(self):
        stranger = self.enterContext(lqadmin.Single(*lqpki.Authority(self.folder, "other CA").node().flags()))
        self.ports["stranger"] = {7311: stranger.address}
        for configured, tls in itertools.product(("", "a"), ([], self.ca.client().flags())):
            with self.set_up("a", {"a": "stranger"}, {"a": "n1"}, configured):
                for words in ("status",), ("member", "list"), ("snapshot", "save", self.folder + "/backup"):
                    self.assertSays(self.loquet(*words, *tls), DENIED, "pass --admin")
                self.assertEqual(self.loquet("status", "--admin", HOSTS["a"], *tls)[0], 0)

    def check_status(self, row):
        code, out, err = self.loquet("status", "--json")
        self.assertEqual(code, row.chosen if isinstance(row.chosen, int) else row.status, out + err)
        self.assertEqual(("unchecked" in err, "unchecked" in str(json.loads(out)["notes"])), (row.is_unchecked,) * 2)
        if isinstance(row.chosen, str):
            self.assertEqual(",".join(node["admin"].removesuffix(":7313") for node in json.loads(out)["nodes"]), addresses(row.chosen))

    def check_other_commands(self, row):
        code = row.chosen if isinstance(row.chosen, int) else 0
        is_mixed = bool(row.configured) and "x1" in row.admin.values() and code == 0
        for words in ("member", "list"), ("snapshot", "save", self.folder + "/backup"):
            outcome = self.loquet(*words, "--json", "--endpoints", addresses(row.endpoints))
            self.assertEqual((outcome[0], "unchecked" in outcome[2]), (code, row.is_unchecked), outcome)
            self.assertEqual("skipping the admin address " + HOSTS["a"] in outcome[2], is_mixed, outcome)
            if code == 0:
                self.assertEqual(json.loads(outcome[1])["cluster_id"], self.cluster_id)
        outcome = self.loquet("unreserve", "key")  # a command that changes locks
        self.assertEqual(outcome[0], UNAVAILABLE if row.is_unchecked else code, outcome)

    def check_warning(self, row):
        """A command that changes the cluster goes to the configured or default address in any case."""
        target = row.admin.get(row.configured.split(",")[-1] or "here")
        is_confirmed = target in NODES.values() and any(name in NODES.values() for name in row.client.values())
        others = [("transfer",), ("cluster", "init"), ("revoke", "somebody")] if target == "memory" else []
        for words in [("member", "promote", 1), *others] if target else []:
            self.assertEqual("may be another cluster" in self.loquet(*words)[2], not is_confirmed, words)
