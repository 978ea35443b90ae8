"""The lock commands, with a name server that never responds."""

import pathlib
import socket
import subprocess

from tests.clients.cli.clicase import SLACK, CliCase
from tests.support import lqnamespaces
from tests.support.lqports import free_endpoint


@lqnamespaces.inside
class SilentNameServer(CliCase):
    def silence(self, seconds):
        """Each lookup takes this long. The hosts file then resolves known.example, as a second name server would."""
        self.enterContext(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", 53))
        files = {"resolv.conf": f"nameserver 127.0.0.1\noptions timeout:{seconds} attempts:1\n",
                 "nsswitch.conf": "hosts: dns files\n", "hosts": "127.0.0.1 known.example\n"}  # fmt: skip
        for name, text in files.items():
            path = pathlib.Path(self.folder, name)
            path.write_text(text)
            subprocess.run(["mount", "--bind", path, "/etc/" + name], check=True)

    def test_a_slow_name_is_awaited_only_if_the_known_addresses_fail(self):
        self.use_node()
        self.silence(4)
        named = "known.example:%d" % self.server.address[1]
        self.assertEqual(self.loquet("ping", "--endpoints", "%s,%s:%d" % (named, *self.server.address), timeout=SLACK)[0], 0)
        status, _, err = self.loquet("acquire", "job", "--endpoints", f"{free_endpoint()},{named}")
        self.assertEqual(status, 0, err)

    def test_a_signal_ends_the_wait_for_a_name(self):
        self.silence(20)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            run = self.start("acquire", "--json", "job", "--endpoints", "host.example,%s:%d" % silent.getsockname())
            with silent.accept()[0]:
                run.terminate()
                self.assertIn('"interrupted"', run.end(timeout=1 + SLACK)[1])

    def test_a_wait_outlasts_a_failing_name_server(self):
        self.use_node()
        self.silence(1)
        services, named = pathlib.Path("/etc/nsswitch.conf"), "known.example:%d" % self.server.address[1]
        services.write_text("hosts: dns\n")
        runs = [self.start("run", "--wait=30", "--endpoints", each, "job", "true") for each in (named, f"{named},host.example")]
        self.assertSays(self.loquet("run", "--wait=1", "--endpoints", named, "job", "true"), 69, "known.example", "DNS lookup timed out")
        services.write_text("hosts: files\n")
        self.assertEqual([run.end()[0] for run in runs], [0, 0])
        self.assertSays(self.loquet("run", "--wait=1h", "--endpoints", "typo.example", "job", "true"), 69, "Check the name")

    def test_the_error_names_the_lookup(self):
        self.silence(1)
        pathlib.Path("/etc/nsswitch.conf").write_text("hosts: dns\n")
        for endpoints in ("host.example", f"{free_endpoint()},host.example"):
            status, _, err = self.loquet("who", "job", "--endpoints", endpoints)
            self.assertEqual(status, 69, err)
            self.assertRegex(err, "host.example[^;]*: the DNS lookup timed out")
