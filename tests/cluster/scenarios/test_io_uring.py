"""Tests both journal write paths, io_uring and the disk thread: which path a node selects and logs, and that both
write the same data."""

import errno
import fcntl
import glob
import os
import threading
import unittest

from tests.cluster.scenarios.io_uring_detection import RING, THREAD, has_ring, honors_dsync
from tests.cluster.scenarios.layers import LayeredCase
from tests.support import lqcase, lqwire
from tests.support.lqcluster import Cluster

USUAL = RING if has_ring() else THREAD


class WritePaths(lqcase.LoquetCase):
    starts_server = False

    def test_batches_of_all_sizes_survive_a_kill_and_a_change_of_write_path(self):
        node, held = self.enterContext(Cluster(1, ["--segment-bytes=%d" % (200 * 1024 + 512)]))[1], {}
        options = node.options
        for more, way in (([], USUAL), (["--disk-thread"], THREAD), ([], USUAL)):
            node.kill()
            node.options = options + more
            with lqwire.Connection(node.start().wait_ready().client) as c:
                for _ in range(100):
                    keys = [self.key().ljust(self.random.randrange(1024), b".") for _ in range(self.random.choice((1, 1, 4, 20)))]
                    c.send(b"".join(lqwire.acquire_frame(key, 1, 10, 255) for key in keys))
                    held.update({answer.key: answer.token for answer in c.receive_many(len(keys))})
            node.logged(way)
        node.kill()
        with lqwire.Connection(node.start().wait_ready().client) as c:
            c.send(b"".join(lqwire.release_frame(*each) for each in held.items()))
            self.assertEqual({answer.op for answer in c.receive_many(len(held))}, {"R"})

    def test_where_io_uring_is_forbidden(self):
        for call in ("io_uring_setup", "io_uring_enter"):
            def forbid(node):
                node.prefix = ["strace", "-D", "-qq", "-o", os.devnull, f"--trace={call}", f"--inject={call}:error=EPERM"]

            with Cluster(1, prepare=forbid) as cluster, lqwire.Connection(cluster[1].client) as c:
                self.assertReleased(c, b"k", self.grant(c, b"k", wait=10))
                cluster[1].logged(THREAD, reason=os.strerror(errno.EPERM if honors_dsync() else errno.EOPNOTSUPP))

    def test_startup_waits_for_a_write_from_the_previous_boot(self):
        node = self.enterContext(Cluster(1))[1]
        node.logged(USUAL)
        with open(max(glob.glob(node.data_dir + "/segment-*")), "rb") as segment:
            if USUAL == RING:
                self.assertRaises(BlockingIOError, fcntl.flock, segment, fcntl.LOCK_SH | fcntl.LOCK_NB)
            node.kill()
            fcntl.flock(segment, fcntl.LOCK_EX)
            starter = threading.Thread(target=node.start)
            starter.start()
            starter.join(1)
            node.logged("waits for a write of an earlier process")
            self.assertTrue(starter.is_alive())
        starter.join()
        node.wait_ready()


class WithFaultInjection(LayeredCase):
    n_nodes = 1

    @unittest.skipUnless(honors_dsync(), "the kernel forbids io_uring, or the file system is not ext4 or XFS")
    def test_a_write_that_the_kernel_does_not_try_goes_to_the_thread(self):
        node = self.cluster[1]
        c = self.to(node)
        node.logged(USUAL)
        rule = node.layer.fail("write", errno.EOPNOTSUPP, "segment-*", times=1)
        token = self.grant(c, b"k", wait=10)
        self.grant(c, b"next")
        node.logged(THREAD)
        self.assertEqual(rule.hits, 1)
        node.kill()
        self.assertReleased(self.to(node.start().wait_ready()), b"k", token)
