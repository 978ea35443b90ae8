"""The base classes for tests with a real reverse proxy in front of three nodes."""
import contextlib
import os
import re
import shutil
import socket
import ssl
import subprocess
import unittest

from tests.server.http.httpcase import APPS, ROOT, Client, Clients, SecureCase, bearer, request, token_line
from tests.support.lqcluster import Cluster
from tests.support.lqports import free_port
from tests.support.lqwait import wait_until

PROXIES = ROOT / "deploy/proxies"
TRAEFIK = APPS.parent / "tools/traefik/bin/traefik"
NGINX_DEFAULTS = """
upstream loquet { server 10.0.0.1:7314; server 10.0.0.2:7314; server 10.0.0.3:7314; }
server { listen 443; location / { proxy_pass http://loquet; } }
"""
TEMP_PATHS = "".join(f"{kind}_temp_path temp; " for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


def installed(name):
    program = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    assert program, f"{name} is missing: run deploy/install-deps.sh admin"
    return program


class ProxyCase(Clients, SecureCase):
    """`site` is the proxy's configuration. Only its addresses and paths are replaced. `configure` returns the proxy's command."""

    options = ("--http-hosts=loquet",)

    def setUp(self):
        super().setUp()
        self.tls = ssl.create_default_context(cafile=self.ca.path) if "ca.pem" in self.site else None
        self.write(tokens=token_line("worker") + token_line("viewer"), rights="admin ops *\nlock worker *\nsee viewer *\n")
        flags = [*self.flags, f"--http-tokens={self.folder / 'tokens'}"] if self.tls else []
        self.nodes = Cluster(3, [*self.options, *flags], self.prepare)
        self.addCleanup(self.nodes.kill)
        for node in self.nodes.nodes.values():
            self.addCleanup(node.check_log)
        self.server = self.nodes.start().wait_for_leader()
        self.start_proxy()

    def prepare(self, node):
        node.http = f"127.0.0.1:{free_port()}"
        node.extra.append(f"--http={node.http}")
        node.tls = self.tls and self.ops.context()

    def start_proxy(self):
        self.address = ("127.0.0.1", free_port())
        site = re.sub(r"10\.0\.0\.(\d):7314", lambda match: self.nodes[int(match[1])].http, self.site)
        site = re.sub(r"(listen |bind ):?443", r"\g<1>%s:%d" % self.address, site)
        site = re.sub(r"/etc/\w+/loquet/(\w+)\.pem", lambda match: str(self.folder / match[1]), site)
        self.assertEqual(set(re.findall(r"(?:server \w+ |server |listen |bind |url: \w+://)([\w.]*):\d", site)), {"127.0.0.1"}, site)
        proxy = self.enterContext(subprocess.Popen(self.configure(site), cwd=self.folder))
        self.addCleanup(proxy.kill)

        def listens():
            self.assertIsNone(proxy.poll(), "the proxy has exited")
            with socket.socket() as probe:
                return probe.connect_ex(self.address) == 0

        wait_until("the proxy listens", listens)

    def await_all_nodes(self):
        """Waits until the proxy's health checks have found every running node."""
        def asked():
            return [node.status()["http"]["responses"]["not_found"] for node in self.nodes.running()]

        def reaches_all():
            with contextlib.suppress(ssl.SSLError):  # Traefik listens before it has loaded its certificate
                self.http().ask(request("GET", "/", **bearer("worker")))
            return all(now > earlier for now, earlier in zip(asked(), before))

        before = asked()
        wait_until("the proxy uses all nodes", reaches_all)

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


class NginxCase(ProxyCase):
    site = (PROXIES / "nginx.conf").read_text()

    def configure(self, site):
        self.write(nginx=f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {TEMP_PATHS} {site} }}")
        return [installed("nginx"), "-e", "log", "-p", self.folder, "-c", "nginx"]


class HaproxyCase(ProxyCase):
    site = (PROXIES / "haproxy.cfg").read_text()

    def configure(self, site):
        self.write(haproxy="global\n    maxconn 200\n    nbthread 1\n" + site,
                   site=(self.folder / "cert").read_text() + (self.folder / "key").read_text())
        return [installed("haproxy"), "-q", "-db", "-f", "haproxy"]


@unittest.skipUnless(shutil.which("micromamba"), "needs micromamba in PATH")
class TraefikCase(ProxyCase):
    site = (PROXIES / "traefik.yml").read_text()

    def setUp(self):
        super().setUp()
        self.await_all_nodes()

    def configure(self, site):
        self.assertTrue(TRAEFIK.exists(), "run tests/support/conda_tool.sh traefik")
        self.write(**{"site.yml": site})
        return [TRAEFIK, "--global.checknewversion=false", "--global.sendanonymoususage=false", "--log.filepath=log",
                "--entrypoints.websecure.address=%s:%d" % self.address, "--providers.file.filename=site.yml"]
