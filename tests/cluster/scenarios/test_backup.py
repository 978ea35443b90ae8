"""What docs/operate/backup.md says: a snapshot of a cluster that serves, or a copy of a data directory, becomes a new cluster."""

import concurrent.futures
import glob
import http.client
import os
import socket
import subprocess
import time

from tests.cluster.scenarios.operatorcase import OperatorCase
from tests.support import lqwire
from tests.support.lqcluster import Node
from tests.support.lqwait import wait_until

LONG = bool(os.environ.get("LQ_LONG"))


class Copy(OperatorCase):
    # Segments and snapshots come and go all the time.
    options = ("--segment-bytes=65536", "--snapshot-entries=100", "--trailing-entries=50")

    def copy(self, node, path):
        """As the manual says: again, if files came or went meanwhile."""
        for _ in range(10):
            subprocess.run(["rm", "-rf", path], check=True)
            copied = subprocess.run(["cp", "-a", node.data_dir, path], capture_output=True)
            if copied.returncode == 0 and self.run_offline("--inspect", path)[0] == 0:
                return
        self.fail("no copy is whole: %s" % self.run_offline("--inspect", path)[1])

    def test_copy_of_a_running_node(self):
        node, key = self.cluster[1], self.key()
        copy, new_dir = (os.path.join(self.cluster.folder, name) for name in ("copy", "new"))
        token = self.grant(self.to(node), key, lease=200)
        with self.to(self.cluster[2]) as c:
            for _ in range(300):
                self.assertReleased(c, other := self.key(), self.grant(c, other))
        self.copy(node, copy)
        self.cluster.stop()
        new = Node(1, new_dir)
        self.addCleanup(new.kill)
        status, said = self.run_offline("--recover", copy, "--to", new_dir, "--node-id=1", "--peer=" + new.peer_text)
        self.assertEqual(status, 0, said)
        self.end_quarantine(new.configure().start())
        self.assertTrue(self.held(new, key))
        self.assertReleased(self.to(new), key, token)
        self.assertGreater(self.grant(self.to(new), self.key()), token)


class Restore(OperatorCase):
    def test_from_beginning_to_end(self):
        leader, (follower, dead) = self.cluster.wait_for_leader(), self.cluster.followers()
        c, kept, later = self.to(leader), self.key(), self.key()
        dead.kill()
        token = self.grant(c, kept, lease=200)
        c.send(lqwire.acquire_frame(kept, self.owner(), wait=200))
        wait_until("it waits", lambda: leader.status()["table"]["waiters"] == 1)
        saved = self.save(dead, follower, leader)
        self.assertEqual((saved["locks"], saved["token"]), (1, token))
        last = self.grant(c, later, lease=200)
        follower.kill()
        wait_until("the leader knows that it is alone", lambda: not leader.is_ready())
        self.assertEqual(leader.ask("GET", "/v1/snapshot")[1]["error"], "unavailable")
        leader.kill()

        first, said = self.restore(saved, 4)
        self.assertIn("renew locks for 3636 s", said)
        self.assertIn("1 locks held, 1 waiters dropped", said)
        cluster_id = first.start().status()["cluster_id"]
        self.assertNotEqual(cluster_id, saved["cluster_id"])
        for node_id in (5, 6):
            node = self.cluster.add_node(node_id).configure("--cluster-id=" + cluster_id)
            self.loquet(self.cluster.running(), "member", "add", str(node_id), node.peer_text)
            self.wait_for_quarantine(node.start())
            self.loquet(self.cluster.running(), "member", "promote", str(node_id))
        first.kill()
        self.assertUnavailable(self.cluster.wait_for_leader(), later)
        c = self.to(self.end_quarantine(self.cluster.wait_for_leader()))
        self.assertEqual(c.renew(later, last), lqwire.not_held(later, last))
        self.assertReleased(c, kept, token)
        self.assertGreater(newer := self.grant(c, kept), last)

        self.cluster.stop()
        again, _ = self.restore(saved, 7)  # the same backup repeats no token
        self.assertGreater(self.grant(self.to(self.end_quarantine(again.start())), later), newer)


class Damaged(OperatorCase):
    n_nodes = 1

    def test_a_failed_backup_repairs_the_snapshot_of_an_idle_node(self):
        node = self.cluster.wait_for_leader()
        first = self.save(node)
        os.truncate(max(glob.glob(os.path.join(node.data_dir, "snapshot-*"))), 50)
        self.loquet([node], "snapshot", "save", first["file"], code=65)
        node.wait_for_log(lambda pairs: pairs["msg"] == "has taken a snapshot" and int(pairs["index"]) > first["index"], lqwire.PATIENCE)
        self.assertGreater(self.save(node)["index"], first["index"])


class Large(OperatorCase):
    n_nodes = 1
    n_locks = 1_000_000 if LONG else 30_000
    seconds = 600 if LONG else 120
    options = ("--turn-stats", "--max-keys=2000000")

    def test_the_node_serves_meanwhile_and_each_file_is_of_one_moment(self):
        node = self.cluster[1]
        c = self.to(node)
        for first in range(1, self.n_locks, 1000):
            c.send(b"".join(lqwire.acquire_frame(os.urandom(16).hex().encode(), i, lease=255) for i in range(first, first + 1000)))
            last = max(answer.token for answer in c.receive_many(1000))
        before_us, began, n_granted = node.status()["longest_turn_us"], time.monotonic(), 0
        with concurrent.futures.ThreadPoolExecutor(6) as pool:  # more than are sent at once
            runs = [pool.submit(self.save, node, name="backup%d" % i) for i in range(6)]
            while not all(run.done() for run in runs):
                self.grant(c, self.key(), lease=255)
                n_granted += 1
        after_us, seconds = node.status()["longest_turn_us"], time.monotonic() - began
        for saved in (run.result() for run in runs):
            self.assertEqual(saved["locks"] - self.n_locks, saved["token"] - last)
        if LONG:
            print(f"6 times {saved['bytes']} bytes and {n_granted} grants in {seconds:.1f} s; longest turn {before_us}, then {after_us} us")
            self.assertLessEqual(after_us, max(before_us, 20_000))
        self.assertIn(" %d locks held" % saved["locks"], self.restore(saved, 2)[1])

        # A file that has to come from the disk, and a client that wants only the head.
        self.save(node)
        for path in glob.glob(node.data_dir + "/snapshot-*[0-9]"):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.assertEqual(self.save(node)["locks"], self.n_locks + n_granted)
        for _ in range(5):
            self.assertEqual(node.ask("HEAD", "/v1/snapshot?index=1", timeout=20), (200, ""))
        self.assertEqual(node.ask("GET", "/v1/snapshot?index=x")[0], 400)
        if not os.environ.get("LQ_TLS"):
            self.check_slow_readers(node)
        node.stop()

    def begin_download(self, node):
        sock = self.enterContext(socket.socket())
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        sock.settimeout(30)
        sock.connect(node.admin)
        sock.sendall(b"GET /v1/snapshot?index=1 HTTP/1.0\r\n\r\n")
        response = http.client.HTTPResponse(sock)
        sock.close()  # it is the response's now
        response.begin()
        self.assertEqual(response.status, 200)
        return self.enterContext(response)

    def check_slow_readers(self, node):
        """Those that leave free their places. One that stays gets all, though the node has replaced the file."""
        for _ in range(5):
            self.begin_download(node).close()
        response, path = self.begin_download(node), os.path.join(self.cluster.folder, "slow")
        with open(path, "wb") as file, concurrent.futures.ThreadPoolExecutor(1) as pool:
            for _ in range(3):
                self.grant(self.to(node), self.key())
                file.write(response.read(response.length // 4))
                backup = pool.submit(self.save, node)
                while concurrent.futures.wait([backup], 3).not_done:
                    file.write(response.read(2 << 20))  # the node disconnects a reader that is idle for 10 s
                backup.result()
                time.sleep(3 if LONG else 0)  # in all, longer than an idle connection may live
            file.write(response.read())
        self.loquet([node], "snapshot", "inspect", path)
        self.begin_download(node)  # which must not keep the node from stopping
