"""The examples of docs/programs/http.md, and scripts for the requests that it lists, do their work only while they hold the lock."""
import http.client
import http.server
import json
import os
import re
import signal
import socket
import subprocess
import threading

from tests.server.http import examples
from tests.server.http.httpcase import HttpCase, http_address
from tests.support import lqmanual

PAGE = "docs/programs/http.md"
START = lqmanual.block(PAGE, "HTTP API").text
LOCKS = lqmanual.block(PAGE, "Acquire, renew and release").text
POOL = """\
if grant=$(curl -sS --fail-with-body 127.0.0.1:7314/v1/acquire -d '{"key": "gpus", "pool": ["gpu0", "gpu1"], "lease_ms": 30000}') &&
  [[ $grant == '{'*'"token"'* ]]; then
  failed=
  echo "working on $(jq -r .item <<<"$grant")" || failed=1
  curl -sS --fail-with-body 127.0.0.1:7314/v1/release -d "$grant" && [[ ! $failed ]]
else
  echo "not acquired: $grant" >&2; false
fi
"""
CHECK = """\
if check=$(curl -sS --fail-with-body 127.0.0.1:7314/v1/check -d "$(jq -n --arg token "$token" '{key: "job", $token}')") &&
  [[ $check == '{'*'"left_ms"'* ]]; then
  echo "working for at most $(jq .left_ms <<<"$check") ms"
else
  echo "not confirmed: $check" >&2; false
fi
"""
CLAIMS = examples.SHELL
READS = """\
curl -sS --fail-with-body '127.0.0.1:7314/v1/holders?key=job'
curl -sSN --max-time 1 '127.0.0.1:7314/v1/watch?key=job' || true
"""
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
        # The script's clock advances by a second whenever it pauses.
        script = "sleep() { ((++SECONDS)); }\n" + script.replace("127.0.0.1:7314", nodes).replace('" 60 &&', '" 0 &&')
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
        self.assertEqual((start, self.shell(wait, self.node).returncode), ("loquetd --in-memory --http 127.0.0.1:7314 &", 0))
        self.assertWorked(self.runs(self.node))
        self.assertEqual(self.shell(READS, self.node).stdout.count('"holder":null'), 2)

    def test_a_held_key(self):
        c = self.http()
        token = c.hold("job", value="other", lease_ms=600000)
        self.assertStopped(self.runs(self.node), '"error":"held"')
        self.assertEqual(self.shell(READS, self.node).stdout.count('"value":"other"'), 2)
        self.assertEqual(c.post("release", key="job", token=token).status, 200)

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

    def test_the_work_may_use_common_variable_names(self):
        script = re.sub(r'echo "working.*"', "node=a.example timeout=x failed=1 grant= && echo working", CLAIMS)
        self.assertEqual([(run.returncode, run.stderr) for run in self.runs(self.node, {"claims": script})], [(0, "")] * len(SHELLS))
        self.assertEqual(self.http().get("holders", "job").body["holders"], 0)

    def test_a_page_of_a_proxy_is_no_grant(self):
        for page in ('<html>Please sign in: <input name="token"></html>', "{}"):
            proxy = f"curl() {{ printf %s '{page}'; [[ $* != *http_code* ]] || printf 'HTTP 200'; }}\n"
            examples = {name: proxy + script for name, script in {**EXAMPLES, "pool": POOL}.items()}
            self.assertStopped(self.runs(self.node, examples), "not acquired")

    def begin(self, script):
        """Starts an example whose work lasts until its standard input ends."""
        script = re.sub(r'echo "working.*', "sh -c 'echo working; exec cat'", script.replace("127.0.0.1:7314", self.node))
        return subprocess.Popen(["bash", "-c", script], env={"PATH": os.environ["PATH"]}, text=True, start_new_session=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def test_a_script_that_is_canceled_while_it_waits_does_not_work(self):
        """Ctrl-C signals the process group, and GitHub Actions only the shell."""
        c = self.http()
        claims = CLAIMS.replace("timeout=2 ", "timeout=20 ")
        for name, script in {"locks": LOCKS.replace('"wait_ms": 0', '"wait_ms": 10000'), "claims": claims}.items():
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

    def test_a_read_lock(self):
        field = lqmanual.span(PAGE, "Acquire, renew and release", '"limit"')
        self.http().hold("job", **json.loads("{%s}" % field))
        self.assertEqual([self.shell(script, self.node).returncode for script in (LOCKS.replace('"wait_ms": 0', field), LOCKS)], [0, 1])


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes requests to `server.node`. For each request, `server.faults` may list what happens instead."""

    def do_POST(self):
        name, body = self.path.removeprefix("/v1/"), self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append((name, json.loads(body)))
        fault = (self.server.faults.get(name) or [None]).pop(0)
        if fault in ("refuse", "limit"):
            return self.send_error(503 if fault == "refuse" else 429)
        node = http.client.HTTPConnection(self.server.node)
        node.request("POST", "/v1/release" if fault == "release" else self.path, body, {"Content-Type": "application/json"})
        response = node.getresponse()
        data = response.read()
        node.close()
        if fault is None or fault == "truncate":
            self.send_response(response.status)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data[:-5] if fault else data)

    def log_message(self, *_):
        pass


class ShellForClusters(HttpCase):
    """test_http_examples_under_faults.py runs the same examples against a real cluster."""

    example = examples.SHELL

    def setUp(self):
        super().setUp()
        self.relay = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Relay))
        self.relay.node = "%s:%d" % http_address(self.server)
        threading.Thread(target=self.relay.serve_forever, args=(0.01,)).start()
        self.addCleanup(self.relay.shutdown)

    def job(self, before=(), work="echo worked", wait=None, **faults):
        """Returns whether the job succeeded, its output, and the number of holders afterward."""
        self.relay.faults, self.relay.requests = faults, []
        self.done = examples.run(self.example, [*before, self.relay.server_address], work, wait=wait)
        return self.done.returncode == 0, self.done.stdout, self.http().get("holders", "job").body["holders"]

    def test_a_frozen_or_dead_node_is_tried_once(self):
        frozen, dead = self.enterContext(socket.create_server(("127.0.0.1", 0))), self.enterContext(socket.socket())
        dead.bind(("127.0.0.1", 0))
        self.assertEqual(self.job([frozen.getsockname(), dead.getsockname()]), (True, "worked\n", 0), self.done)
        acquire = self.relay.requests[0][1]
        self.assertEqual((acquire["attempt"], 50000 < acquire["wait_ms"] <= 58000, self.done.stderr), (3, True, ""), acquire)
        frozen.setblocking(False)
        frozen.accept()[0].close()
        self.assertRaises(BlockingIOError, frozen.accept)

    def test_lost_responses_are_no_failure(self):
        faults = {name: ["drop", "truncate"] for name in ("acquire", "renew", "release")}
        self.assertEqual((self.job(**faults), self.done.stderr), ((True, "worked\n", 0), ""), self.done)

    def test_it_outlasts_an_election(self):
        self.assertEqual(self.job(wait=0, acquire=["refuse"] * 4, renew=["refuse"] * 4, release=["refuse"] * 4), (True, "worked\n", 0))

    def test_a_rate_limit_ends_only_an_acquire(self):
        self.assertEqual(self.job(renew=["limit"], release=["limit"]), (True, "worked\n", 0))
        self.assertEqual(self.job(acquire=["limit"]), (False, "", 0))

    def test_a_held_key_is_abandoned(self):
        self.http().hold("job")
        self.assertEqual(self.job(wait=0, acquire=["drop"], abandon=["refuse"]), (False, "", 1))
        self.assertIn('"error":"held"', self.done.stderr)
        self.assertEqual([(name, body["attempt"]) for name, body in self.relay.requests[1:]], [("acquire", 2), *[("abandon", 2)] * 2])

    def test_a_lock_that_is_lost_is_no_success(self):
        self.assertEqual(self.job(renew=["release"]), (False, "", 0))
        self.assertEqual(self.job(renew=[None, "release"]), (False, "worked\n", 0))
        self.assertIn('"error":"not_held"', self.done.stderr)

    def test_work_that_fails_releases_the_lock(self):
        self.assertEqual(self.job(work="false"), (False, "", 0))


class Php(ShellForClusters):
    example = examples.PHP

    def test_a_script_that_ends_during_the_work_releases_the_lock(self):
        forked = "if (pcntl_fork() === 0) exit; pcntl_wait($status); $renew(); echo 'still held';"
        fatal = "ini_set('memory_limit', '8M'); str_repeat('x', 1 << 30);"
        for work, said in (("echo 'left'; exit;", "left"), (fatal, ""), (forked, "still held")):
            text = examples.change(self.example.replace(examples.ADDRESS, self.relay.node), r'echo "working.*', work)
            done = subprocess.run(examples.PHP_COMMAND, input=text, env=examples.ENVIRONMENT, capture_output=True, text=True, check=False)
            self.assertEqual((done.stdout, self.http().get("holders", "job").body["holders"]), (said, 0), done)

    def test_the_example_as_it_is_printed(self):
        text = self.example.replace(examples.ADDRESS, self.relay.node)
        done = subprocess.run(examples.PHP_COMMAND, input=text, env=examples.ENVIRONMENT, capture_output=True, text=True, check=True)
        self.assertRegex(done.stdout + done.stderr, r"^working with token \d+\n$")
