"""The base class for tests with a real nginx in front of three nodes."""
import os
import re
import shutil
import socket
import ssl
import subprocess

from httpcase import ROOT, Client, Clients, SecureCase, bearer, token_line, wait_until

from lqcluster import Cluster, free_port

MANUAL = re.search(r"```nginx\n(.*?)```", (ROOT / "docs/http-api.md").read_text(), re.S)[1]
DEFAULTS = """
upstream loquet { server 10.0.0.1:7314; server 10.0.0.2:7314; server 10.0.0.3:7314; }
server { listen 443; location / { proxy_pass http://loquet; } }
"""
TEMP_PATHS = "".join(f"{kind}_temp_path temp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


class NginxCase(Clients, SecureCase):
    """`site` is nginx's configuration. Only its addresses and paths are replaced."""

    site = MANUAL
    options = ("--http-hosts=loquet",)

    def setUp(self):
        super().setUp()
        self.tls = ssl.create_default_context(cafile=self.ca.path) if "ssl" in self.site else None
        self.write(tokens=token_line("worker") + token_line("viewer"), rights="admin ops *\nlock worker *\nsee viewer *\n")
        flags = [*self.flags, f"--http-tokens={self.folder / 'tokens'}"] if self.tls else []
        self.nodes = Cluster(3, [*self.options, *flags], self.prepare)
        self.addCleanup(self.nodes.kill)
        for node in self.nodes.nodes.values():
            self.addCleanup(node.check_log)
        self.server = self.nodes.start().wait_for_leader()
        self.start_nginx()

    def prepare(self, node):
        node.http = f"127.0.0.1:{free_port()}"
        node.extra.append(f"--http={node.http}")
        node.tls = self.tls and self.ops.context()

    def start_nginx(self):
        self.address = ("127.0.0.1", free_port())
        site = re.sub(r"10\.0\.0\.(\d):7314", lambda match: self.nodes[int(match[1])].http, self.site)
        site = site.replace("listen 443", "listen %s:%d" % self.address)
        site = re.sub(r"/etc/nginx/loquet/(\w+)\.pem", lambda match: str(self.folder / match[1]), site)
        self.assertEqual(re.findall(r"(?:server|listen) +([^\s:;{]+)", site), ["127.0.0.1"] * 4, site)
        self.write(nginx=f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {TEMP_PATHS} {site} }}")
        program = shutil.which("nginx", path=os.environ["PATH"] + ":/usr/sbin")
        self.assertTrue(program, "nginx is missing: run deploy/install-deps.sh admin")
        nginx = self.enterContext(subprocess.Popen([program, "-e", "log", "-p", self.folder, "-c", "nginx"]))
        self.addCleanup(nginx.kill)

        def listens():
            self.assertIsNone(nginx.poll(), "nginx has exited")
            with socket.socket() as probe:
                return probe.connect_ex(self.address) == 0

        wait_until("nginx listens", listens)

    def http(self, **headers):
        client = Client(self.address, self.tls, **bearer("worker"), **headers)
        self.addCleanup(client.close)
        return client

    def binary(self, node):
        return self.to(node, self.tls and self.worker)

    def total(self, field):
        return sum(node.status()["http"][field] for node in self.nodes.running())

    def when_available(self, ask):
        """Calls `ask` with a new client until the status is below 500, and returns that response."""
        return wait_until("the cluster responds", lambda: (response := ask(self.http())).status < 500 and response)
