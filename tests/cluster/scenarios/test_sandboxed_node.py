"""On an old kernel or in a sandbox, a node either works or says at its start what it lacks."""

import subprocess

from tests.support import lqnamespaces, lqprograms
from tests.support.clustercase import ClusterCase
from tests.support.lqcluster import Cluster
from tests.support.lqsandbox import ERRORS, OPTIONAL, THREADS, without


class SandboxCase(ClusterCase):
    n_nodes = 1

    def start_cluster(self):
        pass

    def assertWorks(self, prefix):
        """A lock survives a crash, and a backup can be taken in the same sandbox."""
        with Cluster(1, prepare=lambda node: node.prefix.extend(prefix)) as cluster:
            node = cluster[1]
            self.grant(self.to(node), b"k", lease=120)
            node.kill()
            node.start().wait_ready()
            self.assertTrue(self.held(node, b"k"))
            self.assertEqual(node.ask("GET", "/metrics")[0], 200)
            save = [*prefix, lqprograms.find("LOQUET"), "snapshot", "save", "--admin", "%s:%d" % node.admin, "-"]
            done = subprocess.run(save, capture_output=True, timeout=60, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            node.stop()


class SystemCalls(SandboxCase):
    def test_optional_calls(self):
        """glibc does without clone3 only after ENOSYS."""
        cases = [(calls, error) for calls in (OPTIONAL, "io_uring_enter") for error in ERRORS]
        for calls, error in (*cases, ("clone3", "ENOSYS"), ("prlimit64", "EPERM")):
            with self.subTest(calls=calls, error=error):
                self.assertWorks(without(calls, error))

    def test_required_calls(self):
        node = self.cluster[1]
        for calls, words in (("getrandom", "getrandom"), (THREADS, "clone3"), ("eventfd2", "cannot create the event loop")):
            for error in ERRORS:
                with self.subTest(calls=calls, error=error):
                    node.prefix = without(calls, error)
                    node.spawn()
                    self.assertEqual(node.wait(), 1, node.story())
                    self.assertIn(words, "".join(node.lines))


@lqnamespaces.inside
class Proc(SandboxCase):
    def test_empty(self):
        self.assertWorks(["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /proc; exec "$@"', "-"])
