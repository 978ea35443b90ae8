"""The shell script and the PHP client in deploy/examples/http, with a cluster whose nodes die, freeze or are slow."""
import pathlib
import threading
import time

from tests.cluster.scenarios.layers import lay
from tests.server.http import examples
from tests.support import lqmanual
from tests.support.clustercase import ClusterCase
from tests.support.lqcase import together
from tests.support.lqports import free_port

WORKERS = 4
DEAD_S = 5
FROZEN_S = 35  # longer than the examples' lease
MAX_GRANT_S = 10
# Two of these at once lose an update.
INCREMENT = 'date +%s.%N; cd {}; n=$(cat count); sleep 0.1; echo $((n + 1)) >count; echo "$1" >>tokens'


class ExampleCase(ClusterCase):
    spread = True
    seconds = 300

    def prepare(self, node):
        node.http = ("127.0.0.1", free_port())  # stays the same after a restart
        node.extra.append("--http=%s:%d" % node.http)

    def nodes(self, first=0):
        addresses = [node.http for node in self.cluster.nodes.values()]
        return addresses[first:] + addresses[:first]


class FailingNodes(ExampleCase):
    def kill(self, node):
        node.kill()
        time.sleep(DEAD_S)
        node.start()

    def freeze(self, node):
        node.freeze()
        time.sleep(FROZEN_S)
        node.thaw()

    def share_a_key(self, example):
        folder, over, waits, failures = pathlib.Path(self.cluster.folder), threading.Event(), [], []
        (folder / "count").write_text("0")

        def worker(number):
            while not over.is_set():
                began = time.time()
                done = examples.run(example, self.nodes(number % self.n_nodes), INCREMENT.format(folder))
                if done.returncode or done.stderr:
                    failures.append((time.ctime(began), done.returncode, done.stderr))
                else:
                    waits.append(float(done.stdout) - began)

        def faults():
            try:
                for fault in (self.kill, self.freeze):
                    leader = self.cluster.wait_for_leader()
                    for node in (*self.cluster.followers(), leader):
                        fault(node)
                        self.cluster.wait_ready()
                        time.sleep(2)  # the workers meet the node that has returned
            finally:
                over.set()

        together(faults, *(lambda number=number: worker(number) for number in range(WORKERS)))
        self.assertEqual(failures, [])
        self.note(f"{len(waits)} jobs, the slowest grant took {max(waits):.1f} s")
        tokens = [int(token) for token in (folder / "tokens").read_text().split()]
        self.assertEqual((int((folder / "count").read_text()), tokens), (len(waits), sorted(set(tokens))))
        self.assertLessEqual(max(waits), MAX_GRANT_S)

    def test_shell(self):
        self.share_a_key(examples.SHELL)

    def test_php(self):
        self.share_a_key(examples.PHP)


class SlowDisks(ExampleCase):
    def prepare(self, node):
        super().prepare(node)
        self.addCleanup(lay(node).close)

    def work_through_each_node(self, example):
        timeout = lqmanual.span("docs/programs/http.md", "Recover from a lost response", "lq_timeout=").removeprefix("lq_timeout=")
        rules = [node.layer.stall("sync", ms=1000) for node in self.cluster.nodes.values()]
        for first in range(self.n_nodes):
            done = examples.run(example, self.nodes(first), "echo worked", timeout=timeout)
            self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "worked\n", ""))
        self.assertTrue(all(rule.hits for rule in rules), "a node has not synced")

    def test_shell(self):
        self.work_through_each_node(examples.SHELL)

    def test_php(self):
        self.work_through_each_node(examples.PHP)
