"""Follows the manual to move a cluster and to change its members. No job may lose its lock."""

from tests.deploy.packages.packagecase import Procedure, add_nodes, check_nodes
from tests.deploy.packages.procedurecase import ProcedureCase

NEW_HOSTS = ["10.0.0.11", "10.0.0.12", "10.0.0.13"]
NAMES = ["n1.example.org", "n2.example.org", "n3.example.org"]


def remove_nodes(machine, hosts):
    """`hosts` maps the members' IDs to their hosts."""
    Procedure(machine, "Remove nodes", {
        "in 4 5": "in " + " ".join(map(str, hosts)),
        "done: node 4 is not a member\ndone: node 5 is not a member": "\n".join(f"done: node {node} is not a member" for node in hosts),
        "--remove 10.0.0.4 --remove 10.0.0.5": " ".join("--remove " + host for host in hosts.values())}).finish()


class Moving(ProcedureCase):
    def test_to_new_addresses(self):
        self.begin()
        self.create()
        self.start_monitor()
        self.start_holder("earlier")
        self.start_program()
        old = self.keep_certificates(self.nodes)
        self.servers(11, 12, 13)
        self.assertIn("node 4 on 10.0.0.11 started", add_nodes(self.desk, *NEW_HOSTS))
        self.hand_out()
        self.assertScraped(6)
        self.assertFinishes("program")
        self.endpoints = ",".join(NEW_HOSTS)
        self.start_jobs()
        steps = Procedure(self.desk, "Move to new machines")
        self.assertIn("nightly-earlier", steps.step())
        self.assertFinishes("earlier")
        remove_nodes(self.desk, {node.number: node.host for node in self.nodes})
        self.hand_out()
        for node in self.nodes:
            node.lose_power()
        steps.finish()
        self.assertVoters(NEW_HOSTS)
        self.assertScraped(3)
        self.assertNoLockWasLost()
        self.assertRefused(old, NEW_HOSTS)

    def point(self, name, host):
        for machine in self.network.machines:
            if machine.init:
                machine.sh("sed -i '/ %s$/c %s %s' /etc/hosts" % (name, host, name))

    def test_with_the_same_names(self):
        self.begin()
        self.servers(11, 12, 13)
        for machine in self.network.machines:
            machine.sh("printf '%s' >>/etc/hosts" % "".join("%s %s\\n" % (node.host, name) for node, name in zip(self.nodes, NAMES)))
        self.create(" ".join(NAMES))
        self.start_jobs()
        self.desk.sh("cp -r loquet-cluster/certificates old")
        for node, name, host in zip(self.nodes, NAMES, NEW_HOSTS):
            filled = {NAMES[0]: name, "replace 1": "replace %d" % node.number}
            steps = Procedure(self.desk, "Keep the host names", filled)
            steps.run_to("loquet-setup --revoke")
            self.point(name, host)
            steps.run_to("loquet-setup --ssh")
            check_nodes(self.desk)
            node.lose_power()
            self.assertProgress()
        steps.finish()
        self.assertVoters(NAMES)
        self.assertNoLockWasLost()
        self.assertRefused(["old/node%d%s" % (number, kind) for number in (1, 2, 3) for kind in ("", "-maintenance")], NAMES)


class Members(ProcedureCase):
    def test_grow_shrink_and_repair(self):
        self.begin()
        self.create()
        self.start_jobs()
        self.servers(4, 5)
        Procedure(self.desk, "Add nodes").finish()
        self.assertVoters(["10.0.0.%d" % number for number in range(1, 6)])
        Procedure(self.desk, "Remove nodes").finish()
        hosts = [node.host for node in self.nodes]
        self.assertVoters(hosts)

        self.nodes[1].sh("systemctl stop loquetd && rm -r /var/lib/loquet/* /etc/loquet/*")
        Procedure(self.desk, "If the node has lost its data").finish()
        self.assertVoters(hosts)

        old = self.keep_certificates(self.nodes[1:2])
        self.servers(6)
        self.assertIn(" on 10.0.0.6 started", add_nodes(self.desk, "10.0.0.6"))
        remove_nodes(self.desk, {6: "10.0.0.2"})
        hosts[1] = "10.0.0.6"
        self.assertVoters(hosts)
        self.assertRefused(old, hosts)
        self.assertNoLockWasLost()
