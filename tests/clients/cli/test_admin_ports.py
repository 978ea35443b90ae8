"""Tests which admin ports the commands choose. Proxies put real servers at the default ports of made-up machines."""

import contextlib
import itertools
import json
import pathlib
import socket
from typing import NamedTuple

from tests.clients.cli.clicase import CliCase
from tests.support import lqadmin, lqcluster, lqnamespaces, lqpki
from tests.support.lqproxy import Proxy

HOSTS = {"here": "127.0.0.1", "a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4", "lb": "127.0.0.5"}
OTHER_SERVER, UNAVAILABLE = 78, 69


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
    Row("a standalone server here", "lb", {"lb": "n1"}, {"here": "memory"}, UNAVAILABLE),
    Row("a durable server on the endpoint's host", "a", {"a": "n1"}, {"a": "durable"}, OTHER_SERVER),
    Row("the endpoint is standalone", "here", {"here": "memory"}, {"here": "n1"}, OTHER_SERVER),
    Row("another cluster is configured", "lb", {"lb": "n1"}, {"a": "x1"}, OTHER_SERVER, configured="a"),
    Row("another cluster among the configured", "lb", {"lb": "n1"}, {"a": "x1", "b": "n2"}, "a,b", configured="a,b", status=77),
    # Undecided.
    Row("configured", "lb", {}, NODES, "a,b", configured="a,b", is_unchecked=True),
    Row("the host of a full server", "a", {"a": "silent"}, {"a": "n1", "here": "x1"}, "a", is_unchecked=True),
    Row("a member here", "lb", {}, {"here": "n1"}, "here", is_unchecked=True),
    Row("the host of an unusual port", "a:9311", {}, {"a": "n1"}, UNAVAILABLE),
    Row("only a durable server here", "lb", {}, {"here": "durable"}, UNAVAILABLE),
    Row("only a standalone server here", "lb", {}, {"here": "memory"}, UNAVAILABLE),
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
        ours, other, durable = (self.enterContext(lqcluster.Cluster(n, [*options, "--election-ms=1000"])) for n in (3, 2, 1))
        memory = self.enterContext(lqadmin.Single(*options))
        nodes = {"n1": ours[1], "n2": ours[2], "n3": ours[3], "x1": other[1], "durable": durable[1]}
        self.cluster_id = ours[1].status()["cluster_id"]
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.ports = {name: {7311: node.client, 7313: node.admin} for name, node in nodes.items()}
        self.ports |= {"memory": {7311: memory.address, 7313: memory.admin}, "silent": {7311: silent.getsockname()}}

    def test_choice(self):
        self.start_servers()
        for tls, row in itertools.product(({}, self.ca.client().environment()), ROWS):
            self.environment.update(tls)
            with self.subTest(row.name, tls=bool(tls)), contextlib.ExitStack() as proxies:
                for port, servers in (7311, row.client), (7313, row.admin):
                    for host, name in servers.items():
                        proxies.enter_context(Proxy(self.ports[name][port], (HOSTS[host], port)))
                file = pathlib.Path(self.folder, "loquet.conf")
                file.write_text(f'admin = "{addresses(row.configured)}";' if row.configured else "")
                self.environment.update(LOQUET_CONFIG=str(file), LOQUET_ADMIN="", LOQUET_ENDPOINTS=addresses(row.endpoints))
                self.check_status(row)
                if "silent" not in row.client.values():  # each command would wait for it
                    self.check_other_commands(row)
                    self.check_warning(row)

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
