"""Tests that the server reports an error or falls back, instead of aborting, when the system denies it a resource."""

import os
import signal
import tempfile

from tests.support import lqpki
from tests.support.lqcase import LoquetCase
from tests.support.lqserver import Server, ServerTrouble


class Refused(LoquetCase):
    starts_server = False

    def assertRefused(self, server, words):
        self.addCleanup(server.kill)
        self.assertRaises(ServerTrouble, server.start)
        server.check_log()
        self.assertRegex(server.story(), "level=error .*" + words)

    def without(self, call, error, *options):
        prefix = ["env", "ASAN_OPTIONS=detect_leaks=0",  # LeakSanitizer does not work under ptrace
                  "strace", "-D", "-qq", "-o", os.devnull, f"--trace={call}", f"--inject={call}:error={error}"]
        return Server("--admin=127.0.0.1:0", *options, prefix=prefix)

    def test_no_descriptor_for_the_event_loop(self):
        self.assertRefused(self.without("epoll_create1", "ENFILE"), "cannot create the event loop")

    def test_no_thread_for_a_reload(self):
        files = lqpki.Authority(self.enterContext(tempfile.TemporaryDirectory())).node()
        # Thread creation fails from the third thread on. The first two are the TLS handshake threads, one per port.
        with self.without("clone,clone3", "EAGAIN:when=3+", *files.flags()) as server:
            server.send_signal(signal.SIGHUP)
            self.assertTrue(server.wait_for_log(lambda pairs: "were reloaded" in pairs["msg"], 20), server.story())
            server.stop()

    def test_no_disk_thread(self):
        for first_failure in (1, 2, 3):
            folder = self.enterContext(tempfile.TemporaryDirectory())
            server = self.without("clone,clone3", f"EAGAIN:when={first_failure}+", "--node-id=1", f"--data-dir={folder}",
                                  "--peer=127.0.0.1:1", "--initial-cluster=1=127.0.0.1:1")
            self.assertRefused(server, "cannot start a disk thread")
