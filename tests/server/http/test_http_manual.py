"""The shell examples of docs/http-api.md do their work only while they hold the lock."""
import http.server
import os
import re
import signal
import socket
import subprocess
import textwrap
import threading

from tests.server.http.httpcase import ROOT, HttpCase, http_address

BLOCKS = re.findall(r"\n\n((?:    .*\n)+)", (ROOT / "docs/http-api.md").read_text())
START, LOCKS, POOL, CHECK, CLAIMS, READS = map(textwrap.dedent, BLOCKS)
README = re.search(r"curl .*/v1/acquire.*", (ROOT / "README.md").read_text())[0]
EXAMPLES = {"locks": LOCKS, "curl --json": LOCKS.replace(" -d ", " --json "), "claims": CLAIMS}
SHELLS = (["bash", "-c"], ["bash", "-ec"], ["bash", "-euo", "pipefail", "-c"])


class BadGateway(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(502)

    def log_message(self, *_):
        pass


class Manual(HttpCase):
    def setUp(self):
        super().setUp()
        self.node = "%s:%d" % http_address(self.server)
        down = self.enterContext(socket.socket())
        down.bind(("127.0.0.1", 0))
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), BadGateway))
        threading.Thread(target=proxy.serve_forever, args=(0.01,)).start()
        self.addCleanup(proxy.shutdown)
        self.down, self.bad_gateway = "%s:%d" % down.getsockname(), "%s:%d" % proxy.server_address

    def shell(self, script, nodes, shell=SHELLS[1]):
        script = script.replace("127.0.0.1:7314", nodes).replace('"wait_ms": 10000', '"wait_ms": 10').replace("sleep 0.5", "sleep 0.01")
        return subprocess.run([*shell, script], env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, timeout=60, check=False)

    def runs(self, nodes, examples=EXAMPLES):
        return [self.shell(script, nodes, shell) for script in examples.values() for shell in SHELLS]

    def assertWorked(self, runs):
        for done in runs:
            self.assertEqual((done.returncode, len(re.findall(r"(?m)^working with token \d+$", done.stdout))), (0, 1), done)
        self.assertEqual(self.http().get("holders", "job").body["holders"], 0)

    def assertStopped(self, runs, why):
        for done in runs:
            self.assertEqual((done.returncode != 0, "working" in done.stdout, why in done.stderr), (True, False, True), done)

    def test_a_free_key(self):
        start, wait = START.splitlines()
        self.assertEqual((start, self.shell(wait, self.node).returncode), ("loquetd --http 127.0.0.1:7314 &", 0))
        self.assertWorked(self.runs(self.node))
        self.assertEqual(self.shell(READS, self.node).stdout.count('"holder":null'), 2)

    def test_a_held_key(self):
        c = self.http()
        token = c.hold("job", value="other", lease_ms=600000)
        self.assertStopped(self.runs(self.node), '"error":"held"')
        self.assertEqual(self.shell(READS, self.node).stdout.count('"value":"other"'), 2)
        self.assertEqual(c.post("release", key="job", token=token).status, 200)
        self.assertEqual([self.shell(README, self.node).returncode for _ in range(2)], [0, 22])

    def test_a_pool(self):
        c = self.http()
        for item in ("gpu0", "gpu1"):
            for done in self.runs(self.node, {"pool": POOL}):
                self.assertEqual((done.returncode, done.stdout.splitlines()[0]), (0, f"working on {item}"), done)
            c.hold("gpus", pool=["gpu0", "gpu1"], lease_ms=600000)
        self.assertStopped(self.runs(self.node, {"pool": POOL}), '"error":"held"')

    def test_a_check(self):
        token = self.http().hold("job", lease_ms=600000)
        held = {"check": f"token={token}\n{CHECK}"}
        for done in self.runs(self.node, held):
            self.assertRegex(done.stdout, r"^working for at most \d{6} ms\n$")
        self.assertStopped(self.runs(self.bad_gateway, held), "not confirmed")
        self.http().post("release", key="job", token=token)
        self.assertStopped(self.runs(self.node, held), '"error":"not_held"')

    def test_no_node_responds(self):
        for node in (self.down, self.bad_gateway):
            self.assertStopped(self.runs(node), "not acquired")

    def test_a_lock_that_is_lost_before_the_work(self):
        """This curl releases the lock just before it sends a renewal."""
        curl = 'curl() { [[ $* != */renew* ]] || command curl "${@/renew/release}" >/dev/null; command curl "$@"; }\n'
        self.assertStopped(self.runs(self.node, {name: curl + script for name, script in EXAMPLES.items()}), "409")

    def test_work_that_never_began_is_no_success(self):
        curl = 'curl() { command curl "${@/*renew/%s}"; }\n' % self.bad_gateway
        self.assertStopped(self.runs(self.node, {name: curl + script for name, script in EXAMPLES.items()}), "502")

    def test_work_that_is_killed_is_no_success(self):
        work = "sh -c 'echo began >&2; kill -KILL $$'"
        examples = {name: re.sub(r'echo "working.*"', work, script) for name, script in {**EXAMPLES, "pool": POOL}.items()}
        self.assertStopped(self.runs(self.node, examples), "began")

    def test_a_claim_moves_on_to_a_node_that_responds(self):
        nodes, claims = f"{self.bad_gateway} {self.down} {self.bad_gateway} {self.node}", {"claims": CLAIMS}
        self.assertWorked(self.runs(nodes, claims))
        self.http().hold("job", lease_ms=600000)
        self.assertStopped(self.runs(nodes, claims), '"error":"held"')

    def begin(self, script):
        """Starts an example whose work lasts until its standard input ends."""
        script = re.sub(r'echo "working.*', "sh -c 'echo working; exec cat'", script.replace("127.0.0.1:7314", self.node))
        return subprocess.Popen(["bash", "-c", script], env={"PATH": os.environ["PATH"]}, text=True, start_new_session=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def test_a_script_that_is_canceled_while_it_waits_does_not_work(self):
        """Ctrl-C signals the process group, and GitHub Actions only the shell."""
        c = self.http()
        for name, script in {"locks": LOCKS.replace('"wait_ms": 0', '"wait_ms": 10000'), "claims": CLAIMS}.items():
            for kill in (os.killpg, os.kill):
                key = name + kill.__name__
                token = c.hold(key, lease_ms=600000)
                with self.begin(script.replace('"job"', f'"{key}"')) as shell:
                    self.await_waiters(1)
                    kill(shell.pid, signal.SIGINT)
                    self.await_waiters(0 if kill is os.killpg else 1)
                    c.post("release", key=key, token=token)
                    self.assertNotIn("working", shell.communicate(timeout=60)[0], key)

    def test_a_script_that_is_killed_while_it_works_keeps_the_lock(self):
        for key, script in {"job": LOCKS, "gpus": POOL, "other": CLAIMS.replace('"job"', '"other"')}.items():
            with self.begin(script) as shell:
                self.assertIn("working\n", shell.stdout)
                shell.terminate()
                shell.wait(60)
                self.assertEqual(self.http().get("holders", key).body["holders"], 1)
