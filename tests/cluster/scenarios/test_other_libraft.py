"""Nodes on other revisions of libraft, imitated by tests/support/faults/libraft_preload.c, either work or refuse to start."""

import os
import pathlib
import subprocess

from tests.support import lqprograms
from tests.support.clustercase import ClusterCase


def other_libraft(mode):
    folder = os.path.dirname(os.path.abspath(lqprograms.find("LQ_FAULTS_LIB")))
    return {"LD_PRELOAD": os.path.join(folder, "liblqlibraft.so"), "LQ_LIBRAFT": mode}


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in pathlib.Path(folder).rglob("*")}


class OtherLibraft(ClusterCase):
    options = ("--segment-bytes=1M", "--snapshot-entries=100", "--trailing-entries=10")

    def start_cluster(self):
        """Each test starts the nodes itself."""

    def start_with(self, environment):
        for node in self.cluster.nodes.values():
            node.environment = environment
        self.cluster.start()

    def check_works(self, mode):
        self.start_with(other_libraft(mode))
        key, lagging = self.key(), self.cluster.followers()[0]
        self.assertIn("liblqlibraft.so", pathlib.Path("/proc/%d/maps" % lagging.pid).read_text())
        self.cluster.stop()
        self.start_with({})  # reads the cluster's first entries from the log
        self.cluster.stop()
        self.start_with(other_libraft(mode))
        lagging.stop()
        leader = self.cluster.wait_for_leader()
        leader.wait_ready()
        connection = self.to(leader)
        for i in range(300):
            self.assertEqual(connection.acquire(b"%s-%d" % (key, i), self.owner()).op, "A")
        lagging.start().wait_ready()
        self.assertGreater(lagging.status()["log"]["snapshot_index"], 0)
        self.assertTrue(self.held(lagging, key + b"-299"))

    def test_a_library_that_copies_works(self):
        self.check_works("copies")

    def test_a_library_that_lends_its_array_works(self):
        self.check_works("lends")

    def check_refused(self, node):
        for mode, reason in (("misplaces", "does not return the entries"), ("frees", "frees memory"), ("layout", "struct layout")):
            for extra in ([], ["--check-config"]):
                done = subprocess.run(
                    [lqprograms.find("LOQUETD"), *node.options, *extra],
                    env={**node.variables(), **other_libraft(mode)}, capture_output=True, text=True, timeout=20,
                )  # fmt: skip
                self.assertEqual(done.returncode, 1, done.stderr)
                self.assertRegex(done.stderr, "libraft is incompatible: .*" + reason)

    def test_an_incompatible_library_is_refused_before_anything_is_written(self):
        node = self.cluster[1]
        self.check_refused(node)
        self.assertFalse(os.path.exists(node.data_dir))
        self.start_with({})
        node.stop()
        before = contents(node.data_dir)
        self.check_refused(node)
        self.assertEqual(contents(node.data_dir), before)
        node.start().wait_ready()
